// Package plan decides which replicas move to which brokers. It is pure: the same cluster always gives the same plan.
//
// The package uses these words:
//
//   - An [assignment] is the working state of a plan. A node is a broker in it. A partition has its present brokers in the field
//     before, and its planned ones in the field assigned, with the preferred leader first.
//   - The targets are the brokers that are allowed to get replicas.
//   - The weight of a replica is its partition's size, or 0 if that is tiny. The weight of a broker is the sum over its replicas.
//   - A partition is pinned if it has no leader, or a replica on a broker that does not run. The plan must not change it.
//
// The package is not a public API: it may change in any release.
package plan

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// Cluster is the state from which a plan starts. No partition of it is moving.
type Cluster struct {
	Brokers    []Broker // those that run
	Partitions []Partition
	// IgnoreRacks plans as if no broker had a rack.
	IgnoreRacks bool
}

// Broker is a broker that runs.
type Broker struct {
	ID   int32
	Rack string
	Free int64 // the free bytes on its disks, or -1 if that is unknown
	// MostFreeInOneDir is the free space of its emptiest log directory, or 0 if that is unknown. A replica must fit into one directory.
	MostFreeInOneDir int64
}

// ID names a partition.
type ID struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (id ID) String() string { return fmt.Sprintf("%s-%d", id.Topic, id.Partition) }

// Partition is a partition with its replicas.
type Partition struct {
	ID
	Replicas []int32 // the preferred leader first
	ISR      []int32
	Leader   int32 // -1 if there is none
	Bytes    int64 // the size of one replica
	MinISR   int   // only SetReplicationFactor needs it
}

// Move gives a partition other replicas, or another preferred leader. If From and To are equal, the partition only
// needs an election.
type Move struct {
	ID
	From  []int32 `json:"from"`
	To    []int32 `json:"to"`
	Bytes int64   `json:"bytes"` // the bytes to replicate, for all new replicas together
}

// Added returns the brokers that get a replica.
func (m Move) Added() []int32 { return lists.Without(m.To, m.From) }

// Load is what a broker holds.
type Load struct {
	Bytes    int64 `json:"bytes"`
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
}

// Change is the load of a broker before and after a plan.
type Change struct {
	ID     int32 `json:"id"`
	Before Load  `json:"before"`
	After  Load  `json:"after"`
}

// Plan is a set of moves that can all run at the same time.
type Plan struct {
	Moves   []Move   `json:"moves"`
	Bytes   int64    `json:"bytes"`
	Brokers []Change `json:"brokers"`
	// NoRoom has the brokers that Balance would give more bytes if they had room.
	NoRoom []int32 `json:"noRoom,omitempty"`
	// FewerRacks has the partitions that might end up in fewer racks than before, with several replicas in one rack.
	// That can happen with IgnoreRacks. It can also happen if a broker does not run, because its rack is then unknown.
	FewerRacks []ID `json:"fewerRacks,omitempty"`
	// MinISR has the changes that follow when the moves have ended. This package leaves it empty.
	MinISR []MinISRChange `json:"minInSyncReplicas,omitempty"`
}

// MinISRChange raises min.insync.replicas of a topic.
type MinISRChange struct {
	Topic string `json:"topic"`
	From  int    `json:"from"`
	To    int    `json:"to"`
}

// UnknownBroker is the error for an id that neither runs nor has replicas.
type UnknownBroker int32

func (id UnknownBroker) Error() string { return fmt.Sprintf("there is no broker %d", int32(id)) }

// The exported functions below work alike:
//
//   - newAssignment makes the working state, with all brokers and the chosen partitions. It also checks that the given broker
//     ids exist.
//   - setTargets chooses the targets.
//   - Further steps move replicas. Those that balance take a function that selects the partitions to work on.
//   - a.plan returns the difference between the assignment and the cluster.

// These are the arguments of assignment.plan. They say whether the plan includes partitions that need only an election.
const (
	withElections    = true
	withoutElections = false
)

// Balance spreads the replicas of each partition over the racks, and balances bytes and leaders. The excluded
// brokers neither get nor lose replicas. Every other broker must be running.
func Balance(c Cluster, excluded []int32) (Plan, error) {
	a, err := newAssignment(c, excluded, everything)
	if err != nil {
		return Plan{}, err
	}
	for _, n := range a.nodes {
		if !n.alive && !slices.Contains(excluded, n.ID) {
			return Plan{}, fmt.Errorf("broker %d does not run: start it, decommission it, or leave its partitions alone with "+
				"--exclude %[1]d", n.ID)
		}
	}
	a.setTargets(func(id int32) bool { return !slices.Contains(excluded, id) })
	for _, p := range a.partitions {
		p.pinned = p.presentLeader < 0 || slices.ContainsFunc(p.assigned, func(n *node) bool { return !n.alive })
	}
	a.balanceRacks()
	a.balanceBytes()
	// Partitions that are too small to matter for the bytes have the weight 0. Spread them by their number.
	a.balanceReplicas(func(p *partition) bool { return p.weight == 0 })
	a.balanceLeaders(func(*partition) bool { return true })
	plan, err := a.plan(withElections)
	plan.NoRoom = a.brokersWithoutRoom()
	return plan, err
}

// Decommission moves all replicas away from the brokers in ids, even from those that are down. No other replica moves.
func Decommission(c Cluster, ids []int32) (Plan, error) {
	a, err := newAssignment(c, ids, everything)
	if err != nil {
		return Plan{}, err
	}
	a.setTargets(func(id int32) bool { return !slices.Contains(ids, id) })
	// drain empties these brokers. Its last argument chooses among the new places of a replica.
	if err := a.drain(func(n *node) bool { return slices.Contains(ids, n.ID) }, lessLoaded); err != nil {
		return Plan{}, err
	}
	a.balanceLeaders((*partition).hasNewLeader) // only among the partitions whose preferred leader changes anyway
	return a.plan(withoutElections)
}

// Relocate moves replicas of the chosen partitions from the brokers in from to the brokers in to. If to is empty, every broker
// that is not in from can get them. If from is empty, all replicas of the partitions end up on the brokers in to, spread evenly.
func Relocate(c Cluster, chosen func(ID) bool, from, to []int32) (Plan, error) {
	a, err := newAssignment(c, slices.Concat(from, to), chosen)
	if err != nil {
		return Plan{}, err
	}
	for _, id := range to {
		if !a.byID[id].alive {
			return Plan{}, fmt.Errorf("broker %d does not run, so it cannot get replicas", id)
		}
	}
	a.setTargets(func(id int32) bool {
		mayReceive := len(to) == 0 || slices.Contains(to, id)
		return mayReceive && !slices.Contains(from, id)
	})
	givesUpReplicas := func(n *node) bool {
		if len(from) == 0 {
			return !n.isTarget
		}
		return slices.Contains(from, n.ID)
	}
	if err := a.drain(givesUpReplicas, fewerReplicas); err != nil {
		return Plan{}, err
	}
	switch {
	case len(from) > 0: // as in Decommission, nothing else moves
		a.balanceLeaders((*partition).hasNewLeader)
	case len(a.partitions) == 1 && len(a.partitions[0].assigned) == len(to):
		// to lists all replicas of a single partition. As in any list of replicas, the first one is the preferred leader.
		a.setPreferredLeader(a.partitions[0], a.byID[to[0]])
	default:
		a.balanceReplicas(func(*partition) bool { return true })
		a.balanceLeaders(func(*partition) bool { return true })
	}
	return a.plan(withoutElections)
}

// SetReplicationFactor adds replicas to the chosen partitions, or removes some.
func SetReplicationFactor(c Cluster, chosen func(ID) bool, factor int) (Plan, error) {
	a, err := newAssignment(c, nil, chosen)
	if err != nil {
		return Plan{}, err
	}
	a.setTargets(func(int32) bool { return true })
	for _, p := range a.partitions {
		if factor < len(p.assigned) && factor < max(p.MinISR, 1) {
			return Plan{}, fmt.Errorf("topic %s has min.insync.replicas=%d, so it needs at least as many replicas: lower that setting first",
				p.Topic, max(p.MinISR, 1))
		}
		for len(p.assigned) > factor {
			a.removeReplica(p, p.replicaToRemove())
		}
		if err := a.fill(p, factor); err != nil {
			return Plan{}, err
		}
	}
	a.balanceLeaders((*partition).hasNewLeader)
	return a.plan(withoutElections)
}

// AddReplicas gives each partition of some topics at least a number of replicas, which factors has by topic. It removes none.
func AddReplicas(c Cluster, factors map[string]int) (Plan, error) {
	a, err := newAssignment(c, nil, func(id ID) bool { return factors[id.Topic] > 0 })
	if err != nil {
		return Plan{}, err
	}
	a.setTargets(func(int32) bool { return true })
	for _, p := range a.partitions {
		if err := a.fill(p, factors[p.Topic]); err != nil {
			return Plan{}, err
		}
	}
	return a.plan(withoutElections)
}

func everything(ID) bool { return true }
