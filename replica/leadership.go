package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Leadership is a handle for the time in which this broker leads a partition without interruption, which can span several leader
// epochs. Its methods that use the log fail once that time has ended. So a user that keeps state in the log knows that no other
// leader has written in between. One such user is the relay.
type Leadership struct {
	partition *Partition
	since     int32 // the leader epoch in which the leadership began
}

// Leadership returns the current leadership. ok is false if this broker does not lead.
func (p *Partition) Leadership() (l Leadership, ok bool) {
	r := p.roleState.Load()
	return Leadership{p, r.leadingSince}, r.leads()
}

// Leading returns this broker's leadership of a partition, and the topic's configuration. The configuration is nil if
// this broker does not lead.
func (r *Replicas) Leading(tp protocol.TopicPartition) (Leadership, *config.Topic) {
	if p, err := r.Partition(tp); err == nil {
		if current := p.roleState.Load(); current.leads() {
			return Leadership{p, current.leadingSince}, current.log.Config()
		}
	}
	return Leadership{}, nil
}

// Partition returns the partition that is led.
func (l Leadership) Partition() *Partition { return l.partition }

// Log returns the partition's log. Two calls can return different logs if the partition has moved to another log directory.
// If the leadership has ended, the error wraps kerr.NotLeaderForPartition.
func (l Leadership) Log() (*commitlog.Log, error) {
	r := l.partition.roleState.Load()
	if !r.hasLedSince(l.since) {
		return nil, fmt.Errorf("%v: the leadership that began in epoch %d has ended: %w",
			l.partition.tp, l.since, kerr.NotLeaderForPartition)
	}
	return r.log, nil
}

// AppendControl appends the control batches in which the relay stores its state, and returns the base offset of the first.
// It waits neither for replicas nor for the disk. A batch may exceed max.message.bytes, but together they must fit into a segment.
// They do not count as a client's traffic.
func (l Leadership) AppendControl(batches []byte) (int64, error) {
	req := AppendRequest{Origin: record.Coordinator, Writer: relayStateWriter, Acks: AcksNone, LedSince: l.since}
	result, err := l.partition.append(batches, req)
	return result.BaseOffset, err
}

// MoveLogStart deletes the records below an offset. The caller may have appended newer records that replace them. The log is
// therefore synced first, so that a power failure cannot lose both the old records and the new ones.
func (l Leadership) MoveLogStart(offset int64) error {
	log, err := l.Log()
	if err != nil {
		return err
	}
	if err := log.Flusher.Sync(log.EndOffset()); err != nil {
		return l.partition.roleState.translateLogError(err) // if the log was closed meanwhile, this says what has happened to the partition
	}
	_, _, err = l.partition.deleteRecords(offset, l.since)
	return err
}
