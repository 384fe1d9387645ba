package plan

import (
	"cmp"
	"fmt"
	"slices"
)

// preference compares two brokers for a new replica of p. It is negative if x is the better one.
type preference func(p *partition, x, y *node) int

// lessLoaded prefers the broker with fewer bytes. Very small partitions are spread by their number instead.
func lessLoaded(p *partition, x, y *node) int {
	if p.weight == 0 {
		return fewerReplicas(p, x, y)
	}
	return cmp.Or(cmp.Compare(x.weight, y.weight), cmp.Compare(x.replicas.count, y.replicas.count))
}

// fewerReplicas prefers the broker with fewer replicas of the partitions that the plan is about.
func fewerReplicas(_ *partition, x, y *node) int {
	return cmp.Or(cmp.Compare(x.replicas.count, y.replicas.count), cmp.Compare(x.weight, y.weight))
}

// drain moves all replicas away from the brokers for which isLeaving is true.
func (a *assignment) drain(isLeaving func(*node) bool, better preference) error {
	for _, p := range a.partitions {
		// staying is the partition without the replicas that leave, which must not count for the choice of racks.
		staying := &partition{Partition: p.Partition, weight: p.weight, before: p.before}
		staying.assigned = slices.DeleteFunc(slices.Clone(p.assigned), isLeaving)
		for _, from := range p.assigned {
			if !isLeaving(from) {
				continue
			}
			to, err := a.chooseAdditional(staying, len(p.assigned), better)
			if err != nil {
				return err
			}
			a.replace(p, from, to)
			staying.assigned = append(staying.assigned, to)
		}
	}
	return nil
}

// fill adds replicas to a partition until it has factor of them.
func (a *assignment) fill(p *partition, factor int) error {
	for len(p.assigned) < factor {
		n, err := a.chooseAdditional(p, factor, fewerReplicas)
		if err != nil {
			return err
		}
		a.addReplica(p, n)
	}
	return nil
}

// chooseAdditional is choose for a replica that replaces none of p.assigned.
func (a *assignment) chooseAdditional(p *partition, factor int, better preference) (*node, error) {
	return a.choose(p, nil, factor, better)
}

// choose returns the broker for a new replica. It prefers the racks with the fewest replicas of the partition, then the brokers
// with room on their disks. The function better breaks the remaining ties. choose fails if the best broker has no room.
//
// replaced is the broker that will lose its replica in exchange, or nil. That replica does not count for the racks. factor is the
// number of replicas that the partition needs, for the error message.
func (a *assignment) choose(p *partition, replaced *node, factor int, better preference) (*node, error) {
	var best brokerCandidate
	for _, n := range a.targets {
		if p.isOn(n) {
			continue
		}
		c := brokerCandidate{node: n, sameRack: p.countInRack(n.Rack, replaced), fits: n.hasRoom(p)}
		if best.node == nil || c.beats(best, p, better) {
			best = c
		}
	}
	switch {
	case best.node == nil:
		return nil, fmt.Errorf("too few brokers: partition %s needs %d, and only %d can have it: "+
			"add a broker, or choose a lower replication factor", p.ID, factor, len(p.assigned))
	case !best.fits && p.Bytes <= best.Free && !best.fitsOneDirectory(p): // there is enough space only in total
		return nil, fmt.Errorf("no room for partition %s (%s): no log directory of broker %d has more than %s free, "+
			"and no other broker that suits has room: add disks or brokers, or delete records",
			p.ID, Size(p.Bytes), best.ID, Size(best.MostFreeInOneDir))
	case !best.fits:
		return nil, fmt.Errorf("no room for partition %s (%s): broker %d has %s free, must keep a tenth of that, "+
			"and already gets %s by this plan; no other broker that suits has room: add disks or brokers, or delete records",
			p.ID, Size(p.Bytes), best.ID, Size(best.Free), Size(best.incoming))
	}
	return best.node, nil
}

// brokerCandidate is a broker that could get a new replica of a partition.
type brokerCandidate struct {
	*node
	sameRack int  // how many replicas of the partition its rack has already
	fits     bool // its disks have room
}

func (c brokerCandidate) beats(other brokerCandidate, p *partition, better preference) bool {
	switch {
	case c.sameRack != other.sameRack:
		return c.sameRack < other.sameRack
	case c.fits != other.fits:
		return c.fits
	default:
		return better(p, c.node, other.node) < 0
	}
}

// balanceRacks moves replicas that share a rack to racks with fewer replicas of their partition, if there is room.
func (a *assignment) balanceRacks() {
	for _, p := range a.partitions {
		if p.pinned {
			continue
		}
		for i := len(p.assigned) - 1; i >= 0; i-- { // backwards, so that the preferred leader is the last to move
			from := p.assigned[i]
			sameRack := p.countInRack(from.Rack, from)
			if sameRack == 0 || from.Rack == "" {
				continue // the replica shares no rack
			}
			if !from.isTarget {
				continue // only the targets are balanced
			}
			to, err := a.choose(p, from, len(p.assigned), lessLoaded)
			if err == nil && p.countInRack(to.Rack, from) < sameRack { // if no broker has room or a better rack, the replica stays
				a.replace(p, from, to)
			}
		}
	}
}

// replicaToRemove returns the replica that is needed least. The criteria are, in this order: its broker is down, it shares a
// rack, it is not in sync, it is not the preferred leader, and its broker has the most replicas.
func (p *partition) replicaToRemove() *node {
	return slices.MaxFunc(p.assigned, func(x, y *node) int {
		return cmp.Or(
			compareBools(!x.alive, !y.alive),
			cmp.Compare(p.countInRack(x.Rack, x), p.countInRack(y.Rack, y)),
			compareBools(!slices.Contains(p.ISR, x.ID), !slices.Contains(p.ISR, y.ID)),
			compareBools(x.ID != p.Replicas[0], y.ID != p.Replicas[0]),
			fewerReplicas(p, x, y)) // the maximum in this order is the broker with the most replicas
	})
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
