package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// layout says where the replicas are while a plan is made.
type layout struct {
	cluster Cluster
	nodes   []*node // by id
	byID    map[int32]*node
	targets []*node // the open nodes
	parts   []*part // the partitions that the plan is about, the largest first
}

// node is a broker of a layout.
type node struct {
	Broker
	runs     bool
	open     bool    // it can get replicas
	weight   int64   // of all its replicas, also of those that the plan is not about
	incoming int64   // bytes that it has to copy
	parts    []int32 // indexes of layout.parts, in order
	has      []bool  // by the same index
	leads    int     // the parts that prefer it as their leader
}

// part is a partition of a layout.
type part struct {
	*Partition
	index int32
	// weight is the size, or 0 if the partition is too small to matter for the bytes of a broker. Such partitions
	// are spread by their number.
	weight int64
	to     []*node
	fixed  bool // it must stay as it is
}

// smallShare says which partitions have no weight: those that are this many times smaller than the average.
const smallShare = 100

// newLayout returns the layout before any move. named are brokers that must exist.
func newLayout(c Cluster, named []int32, chosen func(ID) bool) (*layout, error) {
	l := &layout{cluster: c, byID: map[int32]*node{}}
	for _, b := range c.Brokers {
		if c.IgnoreRacks {
			b.Rack = ""
		} else if first := c.Brokers[0]; (b.Rack == "") != (first.Rack == "") {
			return nil, fmt.Errorf("only one of the brokers %d and %d has a rack: set broker.rack on all brokers, or add --ignore-racks", first.ID, b.ID)
		}
		l.byID[b.ID] = &node{Broker: b, runs: true}
	}
	var total int64
	for _, p := range c.Partitions {
		total += p.Bytes
	}
	for i := range c.Partitions {
		p := &part{Partition: &c.Partitions[i]}
		if p.Bytes >= total/int64(len(c.Partitions))/smallShare {
			p.weight = p.Bytes
		}
		for _, id := range p.Replicas {
			if l.byID[id] == nil {
				l.byID[id] = &node{Broker: Broker{ID: id}}
			}
			l.byID[id].weight += p.weight
			p.to = append(p.to, l.byID[id])
		}
		if len(p.to) > 0 && chosen(p.ID) {
			l.parts = append(l.parts, p)
		}
	}
	for _, id := range named {
		if l.byID[id] == nil {
			return nil, UnknownBroker(id)
		}
	}
	for _, n := range l.byID {
		n.has = make([]bool, len(l.parts))
		l.nodes = append(l.nodes, n)
	}
	slices.SortFunc(l.nodes, func(a, b *node) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(l.parts, func(a, b *part) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), a.Compare(b.ID)) })
	for i, p := range l.parts {
		p.index = int32(i)
		p.to[0].leads++
		for _, n := range p.to {
			n.parts, n.has[i] = append(n.parts, p.index), true
		}
	}
	return l, nil
}

// Compare orders partitions by topic and number.
func (id ID) Compare(other ID) int {
	return cmp.Or(strings.Compare(id.Topic, other.Topic), cmp.Compare(id.Partition, other.Partition))
}

// open says which brokers can get replicas, if they run.
func (l *layout) open(may func(id int32) bool) {
	for _, n := range l.nodes {
		if n.open = n.runs && may(n.ID); n.open {
			l.targets = append(l.targets, n)
		}
	}
}

// replace moves a replica. Without from it adds one, and without to it removes one.
func (l *layout) replace(p *part, from, to *node) {
	p.to[0].leads--
	switch at := slices.Index(p.to, from); {
	case from == nil:
		p.to = append(p.to, to)
	case to == nil:
		p.to = slices.Delete(p.to, at, at+1)
	default:
		p.to[at] = to
	}
	p.to[0].leads++
	if from != nil {
		at, _ := slices.BinarySearch(from.parts, p.index)
		from.parts, from.has[p.index] = slices.Delete(from.parts, at, at+1), false
		from.weight -= p.weight
		from.incoming -= p.bytesFor(from)
	}
	if to != nil {
		at, _ := slices.BinarySearch(to.parts, p.index)
		to.parts, to.has[p.index] = slices.Insert(to.parts, at, p.index), true
		to.weight += p.weight
		to.incoming += p.bytesFor(to)
	}
}

// lead makes a replica the preferred leader.
func (l *layout) lead(p *part, n *node) {
	p.to[0].leads--
	n.leads++
	at := slices.Index(p.to, n)
	copy(p.to[1:], p.to[:at])
	p.to[0] = n
}

// bytesFor returns what a broker must copy to have a replica.
func (p *part) bytesFor(n *node) int64 {
	if slices.Contains(p.Replicas, n.ID) {
		return 0
	}
	return p.Bytes
}

func (p *part) hasNewLeader() bool { return p.to[0].ID != p.Replicas[0] }

// inRack counts the replicas in a rack, without the one on a broker.
func (p *part) inRack(rack string, without *node) (count int) {
	for _, n := range p.to {
		if n != without && n.Rack == rack {
			count++
		}
	}
	return count
}

// hasRoom reports whether the broker keeps a tenth of its free space with this replica. Replicas that leave make no
// room, because they may leave last.
func (n *node) hasRoom(p *part) bool {
	return n.Free < 0 || slices.Contains(p.Replicas, n.ID) || n.Free > 0 && n.incoming+p.Bytes <= n.Free-n.Free/10 && n.fitsOneDirectory(p)
}

func (n *node) fitsOneDirectory(p *part) bool { return n.Largest == 0 || p.Bytes <= n.Largest }

// canMove reports whether a replica fits on another broker, and does not get closer to the other replicas there.
func (p *part) canMove(from, to *node) bool {
	return !p.fixed && !to.has[p.index] && p.inRack(to.Rack, from) <= p.inRack(from.Rack, from) && to.hasRoom(p)
}

// plan returns the difference from the cluster, or says why the moves would not be safe or would not end. With
// elections, it includes partitions that only lack their preferred leader.
func (l *layout) plan(elections bool) (Plan, error) {
	plan := Plan{Moves: []Move{}}
	after := map[ID][]int32{}
	for _, p := range l.parts {
		m := Move{ID: p.ID, From: p.Replicas, To: ids(p.to)}
		if slices.Equal(m.From, m.To) && !(elections && !p.fixed && p.to[0].open && p.Leader != m.To[0] && slices.Contains(p.ISR, m.To[0])) {
			continue
		}
		if err := l.check(p); err != nil {
			return Plan{}, err
		}
		m.Bytes = p.Bytes * int64(len(m.Added()))
		plan.Moves, plan.Bytes, after[p.ID] = append(plan.Moves, m), plan.Bytes+m.Bytes, m.To
	}
	slices.SortFunc(plan.Moves, func(a, b Move) int { return a.Compare(b.ID) })
	plan.Brokers, plan.FewerRacks = l.changes(after), l.cluster.fewerRacks(plan.Moves)
	return plan, nil
}

func (l *layout) check(p *part) error {
	if p.Leader < 0 {
		return fmt.Errorf("partition %s has no leader to copy from: start one of its brokers (%s), or see gracchus topic elect --help", p.ID, List(p.Replicas))
	}
	for _, n := range p.to {
		if !n.runs {
			return fmt.Errorf("partition %s would keep its replica on broker %d, which does not run, so its move would not end: start or decommission that broker", p.ID, n.ID)
		}
	}
	before := make([]*node, len(p.Replicas))
	for i, id := range p.Replicas {
		before[i] = l.byID[id]
	}
	if had, has := racks(before), racks(p.to); has < min(had, len(p.to)) {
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
func (l *layout) changes(after map[ID][]int32) []Change {
	all := make([]Change, len(l.nodes))
	byID := map[int32]*Change{}
	for i, n := range l.nodes {
		all[i].ID, byID[n.ID] = n.ID, &all[i]
	}
	for _, p := range l.cluster.Partitions {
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
		if n.runs && !slices.ContainsFunc(nodes[:i], func(o *node) bool { return o.runs && o.Rack == n.Rack }) {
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
