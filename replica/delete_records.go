package replica

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// HighWatermark is a special offset for DeleteRecords. It deletes all records below the partition's high watermark.
const HighWatermark int64 = -1

// SaveLogStarts makes the effect of DeleteRecords on these partitions durable. Call it before
// the client gets its response. It returns an error or nil for each partition. It costs one write for
// each log directory.
func (r *Replicas) SaveLogStarts(partitions []protocol.TopicPartition) []error {
	return r.store.SaveStartOffsets(partitions)
}

// DeleteRecords moves the log start offset, which deletes all records below it (KIP-107).
//
// target equals offset, with the constant HighWatermark replaced by the actual high watermark. lowWatermark is the lowest log
// start offset of all live replicas, which the client gets in its response. The request is complete when the low watermark has
// reached the target. With a single replica that is so at once. Otherwise call AwaitLowWatermark.
//
// DeleteRecords fails if this broker does not lead the partition, or if its disk fails or hangs. Other errors wrap one of these:
//   - kerr.InvalidTopicException for an internal topic;
//   - kerr.PolicyViolation if cleanup.policy does not include delete, for a relay topic, and for a mirror's copy;
//   - kerr.OffsetOutOfRange if the offset is above the high watermark.
func (p *Partition) DeleteRecords(offset int64) (target, lowWatermark int64, err error) {
	if p.internal {
		return -1, -1, fmt.Errorf("delete records of internal topic %s: %w", p.tp.Topic, kerr.InvalidTopicException)
	}
	return p.deleteRecords(offset, NoEpoch)
}

// deleteRecords moves the log start offset, for a client or for a coordinator inside this broker. A client's call has NoEpoch as
// ledSince. A coordinator passes the leader epoch in which it took over the partition, and the call fails unless this broker has
// led ever since. A coordinator's offset is lowered to the high watermark if it is above it.
func (p *Partition) deleteRecords(offset int64, ledSince int32) (target, lowWatermark int64, err error) {
	// Fail at once if the disk hangs. Otherwise this request would hang too, and hold up those for other partitions.
	if log := p.roleState.Load().log; log != nil {
		if err := p.roleState.checkDisk(log); err != nil {
			return -1, -1, err
		}
	}
	target, lowWatermark, err = p.advanceLogStart(offset, ledSince)
	if err != nil {
		return -1, -1, err
	}
	p.watchers.notify(allChanges, nil)
	return target, lowWatermark, nil
}

// advanceLogStart is the part of deleteRecords during which this broker must stay the leader.
func (p *Partition) advanceLogStart(offset int64, ledSince int32) (target, lowWatermark int64, err error) {
	p.roleState.logMu.RLock() // the role must not change while the log start offset moves
	defer p.roleState.logMu.RUnlock()
	r := p.roleState.Load()
	if err := r.checkLeader(p.tp, NoEpoch); err != nil {
		return -1, -1, err
	}
	fromClient := ledSince == NoEpoch
	// Clients must not delete records of a mirror's copy.
	if fromClient {
		if err := p.roleState.checkMirrorAllowsDeletion(r.log); err != nil {
			return -1, -1, err
		}
	}
	if !r.log.Config().Delete {
		return -1, -1, fmt.Errorf("delete records of %v: cleanup.policy has no delete: %w", p.tp, kerr.PolicyViolation)
	}
	if fromClient && r.log.Config().Relay != nil {
		return -1, -1, fmt.Errorf("delete records of %v: only the broker deletes records of a relay topic: %w",
			p.tp, kerr.PolicyViolation)
	}
	hw := r.log.HighWatermark()
	if !fromClient {
		if !r.hasLedSince(ledSince) {
			return -1, -1, fmt.Errorf("delete records of %v: the leadership that began in epoch %d has ended: %w",
				p.tp, ledSince, kerr.NotLeaderForPartition)
		}
		offset = min(offset, hw)
	}
	if offset == HighWatermark {
		offset = hw
	}
	if offset < 0 || offset > hw {
		return -1, -1, fmt.Errorf("delete records of %v below %d, the high watermark is %d: %w", p.tp, offset, hw, kerr.OffsetOutOfRange)
	}
	if fromClient {
		r.log.Retention.NoteRecordsEnd(offset) // for reports on what consumers have missed (log_start.go)
	}
	if err := r.log.Retention.AdvanceStartOffset(offset); err != nil {
		return -1, -1, p.roleState.translateLogError(err)
	}
	return offset, p.tracker.lowWatermark(r), nil
}

// lowWatermark is the lowest log start offset of the live replicas, as far as the leader knows.
func (t *followerTracker) lowWatermark(r *role) int64 {
	return r.followers.lowestStart(r.log.StartOffset(), t.shared.alive)
}

// AwaitLowWatermark waits until the low watermark has reached target, and returns the low watermark. It fails if this broker
// no longer leads the partition. If ctx ends first, the error wraps kerr.RequestTimedOut.
func (p *Partition) AwaitLowWatermark(ctx context.Context, target int64) (int64, error) {
	const (
		token     = 0 // tells a watcher's partitions apart, and there is only one
		noAppends = 0 // do not wake for appends and commits; a new log start offset or role wakes every watcher
	)
	moved := make(signal, 1)
	p.Watch(moved, token, noAppends)
	defer p.Unwatch(moved, token)
	for {
		r := p.roleState.Load()
		if err := r.checkLeader(p.tp, NoEpoch); err != nil {
			return -1, err
		}
		if low := p.tracker.lowWatermark(r); low >= target {
			return low, nil
		}
		if async.Wait(ctx, moved) != nil {
			return -1, fmt.Errorf("%v: some replicas have not deleted the records below %d yet: %w", p.tp, target, kerr.RequestTimedOut)
		}
	}
}

// signal is a Watcher that holds at most one pending signal.
type signal chan struct{}

// Changed implements Watcher. awaited is true for the kinds of changes that should wake the watcher. goOn is always nil, because
// only the watcher of a fetch has work to continue.
func (s signal) Changed(_ uint32, awaited bool) (goOn func()) {
	if awaited {
		async.Signal(s)
	}
	return nil
}
