package group

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// ShareAssignor is the name of the only assignor of share groups.
const ShareAssignor = "simple"

// ShareTopic is some partitions of a topic, in ascending order. A list of them is sorted by ID and
// never changed.
type ShareTopic struct {
	ID         protocol.TopicID
	Partitions []int32
}

func compareShareTopics(a, b ShareTopic) int { return bytes.Compare(a.ID[:], b.ID[:]) }

func equalShareTopics(a, b []ShareTopic) bool {
	return slices.EqualFunc(a, b, func(x, y ShareTopic) bool { return x.ID == y.ID && slices.Equal(x.Partitions, y.Partitions) })
}

// shareOffer is a topic whose partitions can be assigned.
type shareOffer struct {
	ShareTopic
	subscribers []int // the indexes of the members that subscribe to the topic, ascending
}

// partitionsIn returns the partitions that an assignment has of the offered topic.
func (o shareOffer) partitionsIn(assigned []ShareTopic) []int32 {
	if i, found := slices.BinarySearchFunc(assigned, o.ShareTopic, compareShareTopics); found {
		return assigned[i].Partitions
	}
	return nil
}

// assignShares implements the assignor "simple". It returns the target assignment of each member.
// previous has the members' previous targets, and offers is sorted by topic id. A member is identified by its index in
// previous, which is also its index in the result.
//
// Topics with the same subscribers form one pool. Each partition of a pool gets the same number of
// members: one, or as many as it takes for every member to have a partition. Within a pool, the
// members' numbers of partitions differ by at most one. Members keep their previous partitions
// where possible.
func assignShares(previous [][]ShareTopic, offers []shareOffer) [][]ShareTopic {
	offers = slices.Clone(offers)
	slices.SortStableFunc(offers, func(a, b shareOffer) int { return slices.Compare(a.subscribers, b.subscribers) })
	assigned := make([][]partitionID, len(previous))
	// The sort has put the topics of each pool next to each other. Each round takes the first pool off the list.
	for len(offers) > 0 {
		n := 1
		for n < len(offers) && slices.Equal(offers[n].subscribers, offers[0].subscribers) {
			n++
		}
		assignSharePool(assigned, previous, offers[:n])
		offers = offers[n:]
	}
	targets := make([][]ShareTopic, len(assigned))
	for i, partitions := range assigned {
		targets[i] = shareTopicsOf(partitions)
	}
	return targets
}

// assignSharePool adds the partitions of topics with the same subscribers to assigned.
func assignSharePool(assigned [][]partitionID, previous [][]ShareTopic, pool []shareOffer) {
	var partitions []partitionID
	for _, offer := range pool {
		for _, n := range offer.Partitions {
			partitions = append(partitions, partitionID{offer.ID, n})
		}
	}
	members := slices.Clone(pool[0].subscribers)
	if len(partitions) == 0 || len(members) == 0 {
		return
	}
	// Members with few partitions from other pools come first, so that they are the first to get an extra partition.
	slices.SortStableFunc(members, func(a, b int) int { return cmp.Compare(len(assigned[a]), len(assigned[b])) })
	p := newSharePool(pool, partitions, members, previous)
	p.keepPrevious()
	p.fillQuotas()
	p.giveOutRest()
	for rank, member := range members {
		assigned[member] = append(assigned[member], p.got[rank]...)
	}
}

// sharePool is the assignment of one pool while it is computed. A member's "rank" is its position in the field members.
type sharePool struct {
	topics   []shareOffer
	members  []int          // by rank: the member's index in the whole group
	previous [][]ShareTopic // the previous targets of the whole group

	// With 5 members and 3 partitions, for example, each partition gets 2 members. That makes 6 places: a quota of 1 for each
	// member, and 1 extra. Whenever partitions are shared, the quota is 1.
	membersPerPartition int
	quota               int // partitions per member
	extras              int // how many members get one partition more

	candidates []partitionID       // the partitions that may still have a free place
	freePlaces map[partitionID]int // how many more members each partition needs
	got        [][]partitionID     // by rank: the member's partitions so far
}

func newSharePool(topics []shareOffer, partitions []partitionID, members []int, previous [][]ShareTopic) sharePool {
	membersPerPartition := (len(members) + len(partitions) - 1) / len(partitions) // rounded up
	places := len(partitions) * membersPerPartition
	freePlaces := make(map[partitionID]int, len(partitions))
	for _, partition := range partitions {
		freePlaces[partition] = membersPerPartition
	}
	return sharePool{
		topics:              topics,
		members:             members,
		previous:            previous,
		membersPerPartition: membersPerPartition,
		quota:               places / len(members),
		extras:              places % len(members),
		candidates:          partitions,
		freePlaces:          freePlaces,
		got:                 make([][]partitionID, len(members)),
	}
}

// give gives a partition to a member, unless the partition is full or the member has it already.
func (p *sharePool) give(rank int, partition partitionID) bool {
	if p.freePlaces[partition] == 0 {
		return false
	}
	// isShared only saves the search: if a partition's single place is free, the member cannot have that partition.
	isShared := p.membersPerPartition > 1
	if isShared && slices.Contains(p.got[rank], partition) {
		return false
	}
	p.freePlaces[partition]--
	p.got[rank] = append(p.got[rank], partition)
	return true
}

// keepPrevious lets each member keep its previous partitions up to the quota. While extras are left, a member may keep one more.
func (p *sharePool) keepPrevious() {
	for rank := range p.members {
		p.keepUpTo(rank, p.quota)
	}
	extrasLeft := p.extras
	for rank := 0; rank < len(p.members) && extrasLeft > 0; rank++ {
		p.keepUpTo(rank, p.quota+1)
		if len(p.got[rank]) > p.quota {
			extrasLeft--
		}
	}
}

// keepUpTo gives a member its previous partitions, until it has limit partitions.
func (p *sharePool) keepUpTo(rank, limit int) {
	for _, topic := range p.topics {
		for _, n := range topic.partitionsIn(p.previous[p.members[rank]]) {
			if len(p.got[rank]) == limit {
				return
			}
			p.give(rank, partitionID{topic.ID, n})
		}
	}
}

// fillQuotas fills each member up to the quota. There are enough places for all quotas, so the candidates do not run out.
func (p *sharePool) fillQuotas() {
	for rank := range p.members {
		for len(p.got[rank]) < p.quota {
			// A refused candidate is full, and can be dropped. give also refuses a shared partition that the member has already, but not
			// here: with shared partitions the quota is 1, so this member has nothing yet.
			if given := p.give(rank, p.candidates[0]); !given {
				p.candidates = p.candidates[1:]
			}
		}
	}
}

// giveOutRest gives the remaining places to members that have no extra partition yet.
func (p *sharePool) giveOutRest() {
	for _, partition := range p.candidates {
		for rank := 0; rank < len(p.members) && p.freePlaces[partition] > 0; rank++ {
			if len(p.got[rank]) == p.quota {
				p.give(rank, partition)
			}
		}
	}
}

// shareTopicsOf groups partitions by topic. It sorts its argument in place.
func shareTopicsOf(partitions []partitionID) (topics []ShareTopic) {
	slices.SortFunc(partitions, partitionID.compare)
	for i, p := range partitions {
		if i == 0 || partitions[i-1].topic != p.topic {
			topics = append(topics, ShareTopic{ID: p.topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.index)
	}
	return topics
}
