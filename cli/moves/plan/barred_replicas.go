package plan

import (
	"slices"
)

// barredReplicas counts, for a broker and a rack, the broker's replicas that must not move to that rack, because their partitions
// would then be spread less evenly over the racks. It leaves out tiny partitions, whose weight is 0.
//
// The counts are a shortcut. With three racks and three replicas, for example, no replica can leave its rack. The count shows
// that without a loop over all replicas of the broker.
type barredReplicas map[brokerAndRack]int

type brokerAndRack struct {
	from *node
	rack string
}

func newBarredReplicas(partitions []*partition) barredReplicas {
	barred := barredReplicas{}
	for _, p := range partitions {
		if p.weight > 0 {
			barred.add(p)
		}
	}
	return barred
}

// allowsAnyMove reports whether the racks let any replica with a weight move between two brokers.
func (b barredReplicas) allowsAnyMove(from, to *node) bool {
	return b[brokerAndRack{from, to.Rack}] < from.weightedCount
}

// add counts the barred replicas of a partition.
func (b barredReplicas) add(p *partition) { b.adjust(p, 1) }

// remove undoes add. Call it before the partition's replicas change.
func (b barredReplicas) remove(p *partition) { b.adjust(p, -1) }

// adjust looks only at the racks in which the partition has a replica, because a move to any other rack cannot make the spread worse.
func (b barredReplicas) adjust(p *partition, delta int) {
	for i, inRack := range p.assigned {
		if slices.ContainsFunc(p.assigned[:i], func(n *node) bool { return n.Rack == inRack.Rack }) {
			continue // this rack was counted already
		}
		for _, from := range p.assigned {
			if !p.keepsRacks(from, inRack.Rack) {
				b[brokerAndRack{from, inRack.Rack}] += delta
			}
		}
	}
}
