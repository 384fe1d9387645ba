package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// assignment is the working state of a plan. It says which brokers have the replicas after the moves chosen so far. The methods
// replace and setPreferredLeader change it, and the method plan returns the result.
type assignment struct {
	cluster    Cluster
	nodes      []*node // sorted by id
	byID       map[int32]*node
	targets    []*node
	partitions []*partition // the partitions that the plan is about, the largest first
}

type node struct {
	Broker
	alive         bool // false for a broker that has replicas but does not run; only its id is known then
	isTarget      bool
	weight        int64    // the sum of the weights of its replicas, including those that the plan is not about
	incoming      int64    // the bytes that it has to fetch
	replicas      indexSet // the partitions of which it has a replica, as indexes into assignment.partitions
	weightedCount int      // the number of its replicas whose weight is not 0
	leaders       int      // the number of partitions that have it as their preferred leader
}

type partition struct {
	*Partition
	index         int32 // its index in assignment.partitions
	presentLeader int32 // a copy of Partition.Leader, which saves a cache miss in loops over all partitions
	// weight is the size, or 0 if the partition is too small to matter for the bytes of a broker. Such partitions
	// are balanced by count instead.
	weight   int64
	before   []*node // its replicas before the plan
	assigned []*node // its replicas, the preferred leader first
	pinned   bool
}

// A partition has the weight 0 if it is smaller than the average size divided by smallDivisor.
const smallDivisor = 100

// newAssignment returns the assignment before any move. The plan is about the chosen partitions. It fails if one of idsToValidate
// is unknown: no running broker has that id, and no partition has a replica there.
func newAssignment(c Cluster, idsToValidate []int32, chosen func(ID) bool) (*assignment, error) {
	a := &assignment{cluster: c, byID: map[int32]*node{}}
	if err := a.addRunningBrokers(); err != nil {
		return nil, err
	}
	averageBytes := averageSize(c.Partitions)
	a.weighBrokers(averageBytes)
	for _, id := range idsToValidate {
		if a.byID[id] == nil {
			return nil, UnknownBroker(id)
		}
	}
	for _, n := range a.byID {
		a.nodes = append(a.nodes, n)
	}
	slices.SortFunc(a.nodes, func(x, y *node) int { return cmp.Compare(x.ID, y.ID) })
	// The partitions are allocated in sorted order, so that a loop over them reads memory sequentially.
	sorted := largestFirst(c.Partitions, chosen)
	a.partitions = make([]*partition, 0, len(sorted))
	for _, sized := range sorted {
		a.add(sized.partition, weightOf(sized.bytes, averageBytes))
	}
	return a, nil
}

func (a *assignment) addRunningBrokers() error {
	for _, b := range a.cluster.Brokers {
		if a.cluster.IgnoreRacks {
			b.Rack = ""
		} else if first := a.cluster.Brokers[0]; (b.Rack == "") != (first.Rack == "") {
			return fmt.Errorf("only one of the brokers %d and %d has a rack: set broker.rack on all brokers, or add --ignore-racks",
				first.ID, b.ID)
		}
		a.byID[b.ID] = &node{Broker: b, alive: true}
	}
	return nil
}

// weighBrokers adds the weight of each replica in the cluster to its broker. It creates the nodes of the brokers that do not run.
func (a *assignment) weighBrokers(averageBytes int64) {
	for _, p := range a.cluster.Partitions {
		for _, id := range p.Replicas {
			if a.byID[id] == nil {
				a.byID[id] = &node{Broker: Broker{ID: id}}
			}
			a.byID[id].weight += weightOf(p.Bytes, averageBytes)
		}
	}
}

func averageSize(partitions []Partition) int64 {
	var total int64
	for _, p := range partitions {
		total += p.Bytes
	}
	return total / int64(max(len(partitions), 1))
}

func weightOf(bytes, averageBytes int64) int64 {
	if bytes < averageBytes/smallDivisor {
		return 0
	}
	return bytes
}

// sizedPartition has a copy of a partition's size, so that sorting need not follow the pointer.
type sizedPartition struct {
	bytes     int64
	partition *Partition
}

// largestFirst returns the chosen partitions that have replicas, sorted by falling size and then by name.
func largestFirst(all []Partition, chosen func(ID) bool) []sizedPartition {
	sorted := make([]sizedPartition, 0, len(all))
	for i := range all {
		if p := &all[i]; len(p.Replicas) > 0 && chosen(p.ID) {
			sorted = append(sorted, sizedPartition{p.Bytes, p})
		}
	}
	slices.SortFunc(sorted, func(x, y sizedPartition) int {
		if x.bytes != y.bytes {
			return cmp.Compare(y.bytes, x.bytes)
		}
		return x.partition.ID.Compare(y.partition.ID)
	})
	return sorted
}

// add appends a partition to those that the plan is about. newAssignment has already added its weight to its brokers.
func (a *assignment) add(given *Partition, weight int64) {
	p := &partition{Partition: given, index: int32(len(a.partitions)), presentLeader: given.Leader, weight: weight}
	p.before = make([]*node, len(p.Replicas))
	for i, id := range p.Replicas {
		p.before[i] = a.byID[id]
		p.before[i].add(p)
	}
	p.assigned = slices.Clone(p.before)
	p.assigned[0].leaders++
	a.partitions = append(a.partitions, p)
}

func (n *node) add(p *partition) {
	n.replicas.add(p.index)
	if p.weight > 0 {
		n.weightedCount++
	}
}

func (n *node) remove(p *partition) {
	n.replicas.remove(p.index)
	if p.weight > 0 {
		n.weightedCount--
	}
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

func (a *assignment) addReplica(p *partition, to *node) { a.replace(p, nil, to) }

func (a *assignment) removeReplica(p *partition, from *node) { a.replace(p, from, nil) }

// replace moves a replica. If from is nil it adds a replica, and if to is nil it removes one.
func (a *assignment) replace(p *partition, from, to *node) {
	p.assigned[0].leaders-- // the preferred leader may change, so it is counted again below
	at := slices.Index(p.assigned, from)
	switch {
	case from == nil:
		p.assigned = append(p.assigned, to)
	case to == nil:
		p.assigned = slices.Delete(p.assigned, at, at+1)
	default:
		p.assigned[at] = to
	}
	p.assigned[0].leaders++
	if from != nil {
		from.remove(p)
		from.weight -= p.weight
		from.incoming -= p.bytesFor(from)
	}
	if to != nil {
		to.add(p)
		to.weight += p.weight
		to.incoming += p.bytesFor(to)
	}
}

// setPreferredLeader makes a replica the preferred leader.
func (a *assignment) setPreferredLeader(p *partition, n *node) {
	p.assigned[0].leaders--
	n.leaders++
	at := slices.Index(p.assigned, n)
	copy(p.assigned[1:], p.assigned[:at]) // the replicas before n move back by one place: [a b n c] becomes [n a b c]
	p.assigned[0] = n
}

// bytesFor returns what a broker must fetch to have a replica.
func (p *partition) bytesFor(n *node) int64 {
	if slices.Contains(p.before, n) {
		return 0
	}
	return p.Bytes
}

func (p *partition) isOn(n *node) bool { return slices.Contains(p.assigned, n) }

func (p *partition) hasNewLeader() bool { return p.assigned[0] != p.before[0] }

func (p *partition) hasChanged() bool { return !slices.Equal(p.assigned, p.before) }

// countInRack counts the replicas in a rack. If except is not nil, the replica on that broker does not count.
func (p *partition) countInRack(rack string, except *node) (count int) {
	for _, n := range p.assigned {
		if n != except && n.Rack == rack {
			count++
		}
	}
	return count
}

// hasRoom reports whether the broker would keep a tenth of its free space after getting this replica. Replicas that leave the
// broker do not count as freed space, because their moves may end last.
func (n *node) hasRoom(p *partition) bool {
	if n.Free < 0 || slices.Contains(p.before, n) {
		return true // the free space is unknown, or the replica is there already
	}
	return n.Free > 0 && n.incoming+p.Bytes <= n.Free-n.Free/10 && n.fitsOneDirectory(p)
}

// fitsOneDirectory reports whether the replica fits into the broker's emptiest log directory. A MostFreeInOneDir of 0 means
// that the free space is unknown.
func (n *node) fitsOneDirectory(p *partition) bool {
	return n.MostFreeInOneDir == 0 || p.Bytes <= n.MostFreeInOneDir
}

// canMove reports whether the partition's replica is allowed to move between these two brokers.
func (p *partition) canMove(from, to *node) bool {
	return !p.pinned && !p.isOn(to) && p.keepsRacks(from, to.Rack) && to.hasRoom(p)
}

// keepsRacks reports whether the replicas stay spread over the racks if one of them moves from the broker from into rack.
// The new rack must not have more of the partition's other replicas than the present rack has.
func (p *partition) keepsRacks(from *node, rack string) bool {
	return p.countInRack(rack, from) <= p.countInRack(from.Rack, from)
}
