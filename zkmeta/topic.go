package zkmeta

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
)

// TopicsPath is the parent of the topics' nodes.
const TopicsPath = "/brokers/topics"

// TopicPath returns the node with a topic's assignment. Topic names are not encoded,
// because all characters that Kafka allows in them are valid in a path.
func TopicPath(topic string) string { return TopicsPath + "/" + topic }

// TopicPartitionsPath returns the parent of a topic's partitions.
func TopicPartitionsPath(topic string) string { return TopicPath(topic) + "/partitions" }

// TopicAssignment is the content of /brokers/topics/T. A write replaces the whole node. So a change
// of one partition must write all other partitions again, and must keep the topic's ID.
type TopicAssignment struct {
	// ID is zero if the node was written before Kafka 2.8. The controller then generates an
	// id.
	ID         protocol.TopicID
	Partitions map[int32]ReplicaAssignment
}

// ReplicaAssignment is the list of brokers that hold a partition. During a reassignment,
// Replicas contains all of them: first the target replicas, then the original replicas that
// are not in the target.
type ReplicaAssignment struct {
	Replicas []int32
	Adding   []int32 // subset of Replicas; empty unless reassigning
	Removing []int32 // subset of Replicas; empty unless reassigning
}

// Reassigning reports whether a reassignment of the partition is in progress.
func (r ReplicaAssignment) Reassigning() bool { return len(r.Adding)+len(r.Removing) > 0 }

// Target returns the replicas after the reassignment: all but those being removed.
func (r ReplicaAssignment) Target() []int32 { return lists.Without(r.Replicas, r.Removing) }

// Origin returns the replicas before the reassignment: all but those being added.
func (r ReplicaAssignment) Origin() []int32 { return lists.Without(r.Replicas, r.Adding) }

// ReassignTo returns the assignment that the partition has while it moves to the target replicas.
// If a reassignment is already in progress, the result drops the old target, and starts from the
// same original replicas.
func (r ReplicaAssignment) ReassignTo(target []int32) ReplicaAssignment {
	origin := r.Origin()
	removing := lists.Without(origin, target)
	return ReplicaAssignment{
		Replicas: slices.Concat(target, removing),
		Adding:   lists.Without(target, origin),
		Removing: removing,
	}
}

// Equal reports whether two assignments have the same replicas in the same order, in each of
// the lists.
func (r ReplicaAssignment) Equal(other ReplicaAssignment) bool {
	return slices.Equal(r.Replicas, other.Replicas) && slices.Equal(r.Adding, other.Adding) && slices.Equal(r.Removing, other.Removing)
}

// NewTopicAssignment returns the assignment of a topic in which partition i has the
// replicas at index i.
func NewTopicAssignment(id protocol.TopicID, replicas [][]int32) TopicAssignment {
	t := TopicAssignment{ID: id, Partitions: make(map[int32]ReplicaAssignment, len(replicas))}
	for p, r := range replicas {
		t.Partitions[int32(p)] = ReplicaAssignment{Replicas: r}
	}
	return t
}

func (t TopicAssignment) validate() error {
	if len(t.Partitions) == 0 {
		return errors.New("no partitions")
	}
	for p, r := range t.Partitions {
		if p < 0 {
			return fmt.Errorf("partition number %d is negative", p)
		}
		if len(r.Replicas) == 0 {
			return fmt.Errorf("partition %d has no replicas", p)
		}
		for i, id := range r.Replicas {
			if id < 0 || slices.Contains(r.Replicas[:i], id) {
				return fmt.Errorf("partition %d: replicas %v are not distinct broker ids", p, r.Replicas)
			}
		}
		for _, id := range slices.Concat(r.Adding, r.Removing) {
			if !slices.Contains(r.Replicas, id) {
				return fmt.Errorf("partition %d: %d is being added or removed but is not in %v", p, id, r.Replicas)
			}
		}
	}
	return nil
}
