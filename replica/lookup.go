package replica

import (
	"fmt"
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Partition finds a partition that this broker hosts. Errors wrap kerr.KafkaStorageError if its
// log directory has failed, NotLeaderForPartition if only other brokers host it, and
// UnknownTopicOrPartition if it does not exist.
func (r *Replicas) Partition(tp protocol.TopicPartition) (*Partition, error) {
	if p := r.table.get(tp); p != nil {
		if role := p.roleState.Load(); role.goneErr != nil {
			return nil, role.goneError(tp)
		}
		return p, nil
	}
	if _, exists := r.shared.view.Snapshot().Partition(tp); exists {
		return nil, fmt.Errorf("%v is on other brokers: %w", tp, kerr.NotLeaderForPartition)
	}
	return nil, fmt.Errorf("%v: %w", tp, kerr.UnknownTopicOrPartition)
}

// ByName is like Partition, but first checks the cluster's metadata, as Kafka does for some requests. A partition that is not
// in the metadata yet counts as unknown, even if it is hosted here already.
func (r *Replicas) ByName(tp protocol.TopicPartition) (*Partition, error) {
	if _, exists := r.shared.view.Snapshot().Partition(tp); !exists {
		return nil, fmt.Errorf("%v: %w", tp, kerr.UnknownTopicOrPartition)
	}
	return r.Partition(tp)
}

// ByTopicID finds a partition by its topic's id (KIP-516). It also returns the partition's
// name, as far as the cluster knows it. Errors are those of Partition, kerr.UnknownTopicID, and
// InconsistentTopicID if the replica here belongs to an earlier topic of the same name.
func (r *Replicas) ByTopicID(id protocol.TopicID, partition int32) (*Partition, protocol.TopicPartition, error) {
	topic, ok := r.shared.view.Snapshot().TopicByID(id)
	if !ok {
		return nil, protocol.TopicPartition{Partition: partition}, fmt.Errorf("topic id %v: %w", id, kerr.UnknownTopicID)
	}
	tp := protocol.TopicPartition{Topic: topic.Name, Partition: partition}
	p, err := r.Partition(tp)
	if err != nil {
		return nil, tp, err
	}
	if logID := p.TopicID(); !logID.IsZero() && logID != id {
		return nil, tp, fmt.Errorf("%v has topic id %v here and not %v: %w", tp, logID, id, kerr.InconsistentTopicID)
	}
	return p, tp, nil
}

// All iterates over the hosted partitions, in no order.
func (r *Replicas) All() iter.Seq[*Partition] {
	return func(yield func(*Partition) bool) {
		for p := range r.table.all() {
			if p.roleState.Load().goneErr == nil && !yield(p) {
				return
			}
		}
	}
}

// OfTopic yields the partitions of a topic, in no order. If the cluster's metadata has the topic, they come from there, and can
// include partitions of other brokers. Otherwise they are the partitions with a log here.
func (r *Replicas) OfTopic(topic string) iter.Seq[protocol.TopicPartition] {
	return func(yield func(protocol.TopicPartition) bool) {
		if t, ok := r.shared.view.Snapshot().Topic(topic); ok {
			for _, p := range t.Partitions {
				if !yield(protocol.TopicPartition{Topic: topic, Partition: p.ID}) {
					return
				}
			}
			return
		}
		for _, tp := range r.store.PartitionsOf(topic) { // the view lacks the topic, but roles can arrive before the metadata
			if !yield(tp) {
				return
			}
		}
	}
}

// LeadsForOthers reports whether this broker leads a partition that has other replicas.
func (r *Replicas) LeadsForOthers() bool {
	for p := range r.All() {
		if role := p.roleState.Load(); role.leads() && len(role.replicas) > 1 {
			return true
		}
	}
	return false
}

// Hangs reports whether the disk of a partition is known to hang. A caller that also writes to
// other partitions should not wait for it.
func (r *Replicas) Hangs(tp protocol.TopicPartition) bool {
	log := r.table.log(tp)
	return log != nil && log.Disk().Hangs()
}
