package replica

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file keeps replicas away from logs that this broker must not change: those of tiered topics, and those
// that a restored backup does not account for. To the controller they look like logs on a failed disk, so it
// elects other replicas.

// RestoreGuard protects logs after a restore. Its methods must return at once.
type RestoreGuard interface {
	// IsStray reports whether the log of a partition must be neither served nor deleted.
	IsStray(tp protocol.TopicPartition) bool
	// CheckTruncation returns an error if a follower in leaderEpoch must keep a record of recordEpoch.
	CheckTruncation(tp protocol.TopicPartition, recordEpoch, leaderEpoch int32) error
}

// guards decide which logs are withheld. Either field may be nil.
type guards struct {
	restore  RestoreGuard
	isTiered func(topic string) bool
}

func (g guards) isStray(tp protocol.TopicPartition) bool {
	return g.restore != nil && g.restore.IsStray(tp)
}

// checkRole returns an error if this broker must not take a role in the partition.
func (g guards) checkRole(tp protocol.TopicPartition) error {
	switch {
	case g.isTiered != nil && g.isTiered(tp.Topic):
		return fmt.Errorf("%v uses tiered storage, which Gracchus does not support; move it to a Kafka broker: %w", tp, kerr.KafkaStorageError)
	case g.isStray(tp):
		return fmt.Errorf("%v has a log here that the restored state does not account for; see gracchus restore --pending: %w", tp, kerr.KafkaStorageError)
	}
	return nil
}

// truncateTo truncates a follower's log, unless that would remove records that the guard protects.
func (p *Partition) truncateTo(log *commitlog.Log, leaderEpoch int32, offset int64) error {
	if guard, first := p.shared.guards.restore, max(offset, log.StartOffset()); guard != nil && first < log.EndOffset() {
		if err := guard.CheckTruncation(p.tp, log.Metadata.EpochAt(first), leaderEpoch); err != nil {
			return err
		}
	}
	return log.TruncateTo(offset)
}

// Withdraw stops serving and copying the partitions of a topic, and keeps their logs. Call it when
// Config.IsTiered begins to report the topic.
func (r *Replicas) Withdraw(topic string) {
	var partitions []protocol.TopicPartition
	defer r.events.deliver()
	r.changes.Lock()
	defer r.changes.Unlock()
	for p := range r.table.all() {
		if p.tp.Topic == topic {
			partitions = append(partitions, p.tp)
		}
	}
	r.remove(partitions)
}

// DeleteStrays deletes stray logs that the operator has given up.
func (r *Replicas) DeleteStrays(partitions []protocol.TopicPartition) error {
	r.changes.Lock()
	err := errors.Join(r.remove(partitions)...)
	r.changes.Unlock()
	r.events.deliver()
	if err != nil {
		return err
	}
	return r.store.Delete(partitions...)
}

// remove ends the roles of partitions, and leaves their logs in the store. The caller holds r.changes.
func (r *Replicas) remove(partitions []protocol.TopicPartition) []error {
	changes, indexes, errs := make([]StopChange, len(partitions)), make([]int, len(partitions)), make([]error, len(partitions))
	for i, tp := range partitions {
		changes[i], indexes[i] = StopChange{Partition: tp, LeaderEpoch: noStopEpoch, Delete: true}, i
	}
	r.stop(changes, indexes, errs)
	return errs
}
