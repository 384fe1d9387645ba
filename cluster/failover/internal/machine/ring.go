package machine

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// neighboursPerSide is the number of neighbours that a member has on each side.
const neighboursPerSide = 2

// ringFrom returns the other active members in the order of the ring, from the one after self to the one before it.
//
// The members of each rack are spread evenly over the ring. A broker's neighbours are therefore in other racks where that is
// possible, and survive a failure of its rack.
func ringFrom(self int32, zk *zkmeta.Membership) []zkmeta.Member {
	// self needs a place on the ring even if it is not an active member, so it is removed and added again.
	members := slices.DeleteFunc(zk.Active(), func(m zkmeta.Member) bool { return m.Broker == self })
	members = append(members, zkmeta.Member{MemberID: zkmeta.MemberID{Broker: self}})
	slices.SortFunc(members, func(a, b zkmeta.Member) int { return cmp.Compare(a.Broker, b.Broker) })

	rackOf := make(map[int32]string, len(zk.Brokers))
	for _, b := range zk.Brokers {
		rackOf[b.ID] = b.Rack
	}
	rackSize := map[string]int{}
	indexInRack := make(map[int32]int, len(members))
	for _, m := range members {
		rack := rackOf[m.Broker]
		indexInRack[m.Broker] = rackSize[rack]
		rackSize[rack]++
	}
	// position is a member's place on the ring, between 0 and 1. A rack of n members divides the ring into n equal parts, and each
	// member sits in the middle of its part. With racks a and b of two members each, both have the positions 0.25 and 0.75, and the
	// ring is a1 b1 a2 b2.
	position := func(m zkmeta.Member) float64 {
		return (float64(indexInRack[m.Broker]) + 0.5) / float64(rackSize[rackOf[m.Broker]])
	}
	slices.SortFunc(members, func(a, b zkmeta.Member) int {
		return cmp.Or(cmp.Compare(position(a), position(b)), cmp.Compare(rackOf[a.Broker], rackOf[b.Broker]))
	})
	i := slices.IndexFunc(members, func(m zkmeta.Member) bool { return m.Broker == self })
	return slices.Concat(members[i+1:], members[:i])
}
