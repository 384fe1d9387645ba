package moves

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

// State is the metadata of a cluster, with the sizes of its replicas.
type State struct {
	ClusterID  string
	Controller int32
	Brokers    []*Broker        // the running brokers, sorted by id
	Partitions []plan.Partition // sorted by topic and number
	// Incomplete is the error of a topic whose partitions are missing from Partitions, or nil.
	Incomplete error
}

// Broker is a running broker. Its id, rack and free space (Free, MostFreeInOneDir) are in the embedded plan.Broker.
type Broker struct {
	plan.Broker
	Address string
	// Logs are sorted by partition. If the broker has not reported them, Err says why.
	Logs []Log
	Err  error
}

// unknownFreeBytes is the value of a broker's field Free if the free space on its disks is unknown.
const unknownFreeBytes = -1

// Log is the log of a replica.
type Log struct {
	plan.ID
	Bytes int64
}

// size returns the bytes of a log, and whether the broker has it.
func (b *Broker) size(id plan.ID) (bytes int64, has bool) {
	i, has := slices.BinarySearchFunc(b.Logs, id, func(l Log, id plan.ID) int { return l.Compare(id) })
	if !has {
		return 0, false
	}
	return b.Logs[i].Bytes, true
}

// Broker returns a broker, or nil if it does not run.
func (s *State) Broker(id int32) *Broker {
	if i, runs := slices.BinarySearchFunc(s.Brokers, id, func(b *Broker, id int32) int { return cmp.Compare(b.ID, id) }); runs {
		return s.Brokers[i]
	}
	return nil
}

// Topics returns the names of all topics.
func (s *State) Topics() []string {
	var names []string
	for _, p := range s.Partitions {
		if len(names) == 0 || names[len(names)-1] != p.Topic {
			names = append(names, p.Topic)
		}
	}
	return names
}

// partition returns a partition, or nil if it does not exist.
func (s *State) partition(id plan.ID) *plan.Partition {
	if i, ok := slices.BinarySearchFunc(s.Partitions, id, func(p plan.Partition, id plan.ID) int { return p.Compare(id) }); ok {
		return &s.Partitions[i]
	}
	return nil
}

// ForPlan returns the state as input for package plan. It fails unless all brokers have reported the sizes of their logs.
func (s *State) ForPlan() (plan.Cluster, error) {
	c := plan.Cluster{Partitions: s.Partitions}
	for _, b := range s.Brokers {
		if b.Err != nil {
			return c, fmt.Errorf("broker %d has not reported the sizes of its partitions: %w", b.ID, b.Err)
		}
		c.Brokers = append(c.Brokers, b.Broker)
	}
	return c, nil
}

func (s *State) ids() []int32 {
	var all []int32
	for _, b := range s.Brokers {
		all = append(all, b.ID)
	}
	return all
}
