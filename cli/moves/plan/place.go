package plan

import (
	"cmp"
	"fmt"
	"slices"
)

// preference orders the brokers for a new replica, the best first.
type preference func(p *part, a, b *node) int

// lessLoaded evens out the cluster.
func lessLoaded(p *part, a, b *node) int {
	if p.weight == 0 {
		return fewerReplicas(p, a, b)
	}
	return cmp.Or(cmp.Compare(a.weight, b.weight), cmp.Compare(len(a.parts), len(b.parts)))
}

// fewerReplicas evens out the partitions that the plan is about.
func fewerReplicas(_ *part, a, b *node) int {
	return cmp.Or(cmp.Compare(len(a.parts), len(b.parts)), cmp.Compare(a.weight, b.weight))
}

// evacuate replaces all replicas on the brokers that they are to leave.
func (l *layout) evacuate(leaves func(*node) bool, better preference) error {
	for _, p := range l.parts {
		// Racks count only the replicas that stay.
		staying := &part{Partition: p.Partition, index: p.index, weight: p.weight, to: slices.DeleteFunc(slices.Clone(p.to), leaves)}
		for _, from := range p.to {
			if !leaves(from) {
				continue
			}
			to, err := l.choose(staying, nil, len(p.to), better)
			if err != nil {
				return err
			}
			l.replace(p, from, to)
			staying.to = append(staying.to, to)
		}
	}
	return nil
}

// choose returns the broker for a new replica, in one of the racks that have the fewest. The replica on replaced
// does not count. factor is the number of replicas that the partition needs.
func (l *layout) choose(p *part, replaced *node, factor int, better preference) (*node, error) {
	var best *node
	var bestCrowd int
	var bestFits bool
	for _, n := range l.targets {
		if n.has[p.index] {
			continue
		}
		crowd, fits := p.inRack(n.Rack, replaced), n.hasRoom(p)
		if best == nil || crowd < bestCrowd || crowd == bestCrowd && (fits && !bestFits || fits == bestFits && better(p, n, best) < 0) {
			best, bestCrowd, bestFits = n, crowd, fits
		}
	}
	switch {
	case best == nil:
		return nil, fmt.Errorf("too few brokers: partition %s needs %d, and only %d can have it: add a broker, or choose a lower replication factor", p.ID, factor, len(p.to))
	case !bestFits && p.Bytes <= best.Free && !best.fitsOneDirectory(p):
		return nil, fmt.Errorf("no room for partition %s (%s): no log directory of broker %d has more than %s free, and no other broker that suits has room: add disks or brokers, or delete records",
			p.ID, Size(p.Bytes), best.ID, Size(best.Largest))
	case !bestFits:
		return nil, fmt.Errorf("no room for partition %s (%s): broker %d has %s free, must keep a tenth of that, and already gets %s by this plan; no other broker that suits has room: add disks or brokers, or delete records",
			p.ID, Size(p.Bytes), best.ID, Size(best.Free), Size(best.incoming))
	}
	return best, nil
}

// spreadOverRacks moves replicas that share a rack to racks with fewer, where there is room.
func (l *layout) spreadOverRacks() {
	for _, p := range l.parts {
		for i := len(p.to) - 1; i >= 0 && !p.fixed; i-- {
			from := p.to[i]
			crowd := p.inRack(from.Rack, from)
			if crowd == 0 || from.Rack == "" || !from.open {
				continue
			}
			if to, err := l.choose(p, from, len(p.to), lessLoaded); err == nil && p.inRack(to.Rack, from) < crowd {
				l.replace(p, from, to)
			}
		}
	}
}

// leastNeeded returns the replica to remove first: one that does not run, shares a rack, is not in sync, is not the
// preferred leader, or is on a full broker, in this order.
func (p *part) leastNeeded() *node {
	one := func(is bool) int {
		if is {
			return 1
		}
		return 0
	}
	return slices.MaxFunc(p.to, func(a, b *node) int {
		return cmp.Or(
			one(b.runs)-one(a.runs),
			p.inRack(a.Rack, a)-p.inRack(b.Rack, b),
			one(slices.Contains(p.ISR, b.ID))-one(slices.Contains(p.ISR, a.ID)),
			one(b.ID == p.Replicas[0])-one(a.ID == p.Replicas[0]),
			fewerReplicas(p, a, b))
	})
}
