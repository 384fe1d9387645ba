package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// assignment says which brokers have the replicas while a plan is made.
type assignment struct {
	cluster    Cluster
	nodes      []*node // by id
	byID       map[int32]*node
	targets    []*node      // the brokers that can get replicas
	partitions []*partition // the partitions that the plan is about, the largest first
}

// node is a broker of an assignment.
type node struct {
	Broker
	alive      bool
	isTarget   bool    // it can get replicas
	weight     int64   // of all its replicas, also of those that the plan is not about
	incoming   int64   // bytes that it has to copy
	partitions []int32 // indexes of assignment.partitions, in order
	leaders    int     // the partitions that have it as their preferred leader
}

// partition is a partition of an assignment.
type partition struct {
	*Partition
	index int32
	// weight is the size, or 0 if the partition is too small to matter for the bytes of a broker. Such partitions
	// are spread by their number.
	weight   int64
	assigned []*node // its replicas, the preferred leader first
	pinned   bool    // it must stay as it is
}

// A partition has no weight if it is smallDivisor times smaller than the average.
const smallDivisor = 100

// newAssignment returns the assignment before any move. The named brokers must exist.
func newAssignment(c Cluster, named []int32, chosen func(ID) bool) (*assignment, error) {
	a := &assignment{cluster: c, byID: map[int32]*node{}}
	for _, b := range c.Brokers {
		if c.IgnoreRacks {
			b.Rack = ""
		} else if first := c.Brokers[0]; (b.Rack == "") != (first.Rack == "") {
			return nil, fmt.Errorf("only one of the brokers %d and %d has a rack: set broker.rack on all brokers, or add --ignore-racks", first.ID, b.ID)
		}
		a.byID[b.ID] = &node{Broker: b, alive: true}
	}
	var total int64
	for _, p := range c.Partitions {
		total += p.Bytes
	}
	for i := range c.Partitions {
		p := &partition{Partition: &c.Partitions[i], assigned: make([]*node, 0, len(c.Partitions[i].Replicas))}
		if p.Bytes >= total/int64(len(c.Partitions))/smallDivisor {
			p.weight = p.Bytes
		}
		for _, id := range p.Replicas {
			if a.byID[id] == nil {
				a.byID[id] = &node{Broker: Broker{ID: id}}
			}
			a.byID[id].weight += p.weight
			p.assigned = append(p.assigned, a.byID[id])
		}
		if len(p.assigned) > 0 && chosen(p.ID) {
			a.partitions = append(a.partitions, p)
		}
	}
	for _, id := range named {
		if a.byID[id] == nil {
			return nil, UnknownBroker(id)
		}
	}
	for _, n := range a.byID {
		a.nodes = append(a.nodes, n)
	}
	slices.SortFunc(a.nodes, func(x, y *node) int { return cmp.Compare(x.ID, y.ID) })
	slices.SortFunc(a.partitions, func(x, y *partition) int { return cmp.Or(cmp.Compare(y.Bytes, x.Bytes), x.Compare(y.ID)) })
	for i, p := range a.partitions {
		p.index = int32(i)
		p.assigned[0].leaders++
		for _, n := range p.assigned {
			n.partitions = append(n.partitions, p.index)
		}
	}
	return a, nil
}

// Compare orders partitions by topic and number.
func (id ID) Compare(other ID) int {
	return cmp.Or(strings.Compare(id.Topic, other.Topic), cmp.Compare(id.Partition, other.Partition))
}

// setTargets chooses the brokers that can get replicas: those that are alive and eligible.
func (a *assignment) setTargets(eligible func(id int32) bool) {
	for _, n := range a.nodes {
		n.isTarget = n.alive && eligible(n.ID)
		if n.isTarget {
			a.targets = append(a.targets, n)
		}
	}
}

// replace moves a replica. Without from it adds one, and without to it removes one.
func (a *assignment) replace(p *partition, from, to *node) {
	p.assigned[0].leaders--
	switch at := slices.Index(p.assigned, from); {
	case from == nil:
		p.assigned = append(p.assigned, to)
	case to == nil:
		p.assigned = slices.Delete(p.assigned, at, at+1)
	default:
		p.assigned[at] = to
	}
	p.assigned[0].leaders++
	if from != nil {
		at, _ := slices.BinarySearch(from.partitions, p.index)
		from.partitions = slices.Delete(from.partitions, at, at+1)
		from.weight -= p.weight
		from.incoming -= p.bytesFor(from)
	}
	if to != nil {
		at, _ := slices.BinarySearch(to.partitions, p.index)
		to.partitions = slices.Insert(to.partitions, at, p.index)
		to.weight += p.weight
		to.incoming += p.bytesFor(to)
	}
}

// setPreferredLeader makes a replica the preferred leader.
func (a *assignment) setPreferredLeader(p *partition, n *node) {
	p.assigned[0].leaders--
	n.leaders++
	at := slices.Index(p.assigned, n)
	copy(p.assigned[1:], p.assigned[:at])
	p.assigned[0] = n
}

// bytesFor returns what a broker must copy to have a replica.
func (p *partition) bytesFor(n *node) int64 {
	if slices.Contains(p.Replicas, n.ID) {
		return 0
	}
	return p.Bytes
}

func (p *partition) isOn(n *node) bool { return slices.Contains(p.assigned, n) }

func (p *partition) hasNewLeader() bool { return p.assigned[0].ID != p.Replicas[0] }

// inRack counts the replicas in a rack, without the one on a broker.
func (p *partition) inRack(rack string, without *node) (count int) {
	for _, n := range p.assigned {
		if n != without && n.Rack == rack {
			count++
		}
	}
	return count
}

// hasRoom reports whether the broker keeps a tenth of its free space with this replica. Replicas that leave make no
// room, because they may leave last.
func (n *node) hasRoom(p *partition) bool {
	return n.Free < 0 || slices.Contains(p.Replicas, n.ID) || n.Free > 0 && n.incoming+p.Bytes <= n.Free-n.Free/10 && n.fitsOneDirectory(p)
}

func (n *node) fitsOneDirectory(p *partition) bool { return n.Largest == 0 || p.Bytes <= n.Largest }

// canMove reports whether a replica fits on another broker, and shares its rack with no more replicas than before.
func (p *partition) canMove(from, to *node) bool {
	return !p.pinned && !p.isOn(to) && p.keepsRacks(from, to.Rack) && to.hasRoom(p)
}

func (p *partition) keepsRacks(from *node, rack string) bool {
	return p.inRack(rack, from) <= p.inRack(from.Rack, from)
}

// plan returns the difference from the cluster, or says why the moves would not be safe or would not end. With
// elections, it includes partitions that only lack their preferred leader.
func (a *assignment) plan(elections bool) (Plan, error) {
	plan := Plan{Moves: []Move{}}
	after := map[ID][]int32{}
	for _, p := range a.partitions {
		m := Move{ID: p.ID, From: p.Replicas, To: ids(p.assigned)}
		if slices.Equal(m.From, m.To) && !(elections && !p.pinned && p.assigned[0].isTarget && p.Leader != m.To[0] && slices.Contains(p.ISR, m.To[0])) {
			continue
		}
		if err := a.check(p); err != nil {
			return Plan{}, err
		}
		m.Bytes = p.Bytes * int64(len(m.Added()))
		plan.Moves = append(plan.Moves, m)
		plan.Bytes += m.Bytes
		after[p.ID] = m.To
	}
	slices.SortFunc(plan.Moves, func(x, y Move) int { return x.Compare(y.ID) })
	plan.Brokers, plan.FewerRacks = a.changes(after), a.cluster.fewerRacks(plan.Moves)
	return plan, nil
}

func (a *assignment) check(p *partition) error {
	if p.Leader < 0 {
		return fmt.Errorf("partition %s has no leader to copy from: start one of its brokers (%s), or see gracchus topic elect --help", p.ID, List(p.Replicas))
	}
	for _, n := range p.assigned {
		if !n.alive {
			return fmt.Errorf("partition %s would keep its replica on broker %d, which does not run, so its move would not end: start or decommission that broker", p.ID, n.ID)
		}
	}
	before := make([]*node, len(p.Replicas))
	for i, id := range p.Replicas {
		before[i] = a.byID[id]
	}
	if had, has := racks(before), racks(p.assigned); has < min(had, len(p.assigned)) {
		return fmt.Errorf("too few racks: partition %s is in %d racks, and the brokers that can have it are in %d: add a broker in another rack, or add --ignore-racks", p.ID, had, has)
	}
	return nil
}

// fewerRacks returns the partitions that moves may leave in fewer racks than necessary. It assumes that each broker
// that does not run had a rack of its own.
func (c Cluster) fewerRacks(moves []Move) (partitions []ID) {
	if !slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Rack != "" }) {
		return nil
	}
	rackOf := map[int32]string{}
	for _, b := range c.Brokers {
		rackOf[b.ID] = b.Rack
	}
	count := func(ids []int32) int {
		known, unknown := map[string]bool{}, 0
		for _, id := range ids {
			if rack, runs := rackOf[id]; runs {
				known[rack] = true
			} else {
				unknown++
			}
		}
		return len(known) + unknown
	}
	for _, m := range moves {
		if count(m.To) < min(count(m.From), len(m.To)) {
			partitions = append(partitions, m.ID)
		}
	}
	return partitions
}

// changes returns the loads of all brokers. after has the replicas of the partitions that move.
func (a *assignment) changes(after map[ID][]int32) []Change {
	all := make([]Change, len(a.nodes))
	byID := map[int32]*Change{}
	for i, n := range a.nodes {
		all[i].ID, byID[n.ID] = n.ID, &all[i]
	}
	for _, p := range a.cluster.Partitions {
		to, leader := p.Replicas, p.Leader
		if moved, ok := after[p.ID]; ok {
			to, leader = moved, moved[0]
		}
		for _, id := range p.Replicas {
			byID[id].Before.Add(p.Bytes, id == p.Leader)
		}
		for _, id := range to {
			byID[id].After.Add(p.Bytes, id == leader)
		}
	}
	return all
}

// Add counts a replica.
func (l *Load) Add(bytes int64, leads bool) {
	l.Bytes += bytes
	l.Replicas++
	if leads {
		l.Leaders++
	}
}

// racks counts the racks of those brokers that run. The others have no known rack.
func racks(nodes []*node) (count int) {
	for i, n := range nodes {
		if n.alive && !slices.ContainsFunc(nodes[:i], func(o *node) bool { return o.alive && o.Rack == n.Rack }) {
			count++
		}
	}
	return count
}

func ids(nodes []*node) []int32 {
	all := make([]int32, len(nodes))
	for i, n := range nodes {
		all[i] = n.ID
	}
	return all
}
