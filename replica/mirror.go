package replica

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// The leader of a mirror's copy appends the source's batches unchanged, as a follower does. The mirror calls BeginMirror, then
// changes the log, and calls EndMirror when clients may write again.
//
// None of these methods changes anything once this broker's leadership has been interrupted.

// ErrNotMirroring means that the partition takes no more batches of a source.
var ErrNotMirroring = errors.New("the partition does not follow its source any more")

// BeginMirror waits for the appends that began before the topic became a copy: appends hold logMu shared, and BeginMirror takes it
// exclusively. Afterwards clients cannot append until EndMirror.
func (l Leadership) BeginMirror() error {
	state := &l.partition.roleState
	if state.mirroring.Load() {
		return nil
	}
	return l.changeLog(&state.logMu, func(r *role) error {
		if r.log.MirrorState() != mirrorconfig.Following {
			return ErrNotMirroring
		}
		state.mirroring.Store(true)
		return nil
	})
}

// AppendMirrored appends batches of the source unchanged. Errors are those of commitlog.Log.AppendAsFollower,
// kerr.NotEnoughReplicas and ErrNotMirroring.
func (l Leadership) AppendMirrored(batches []byte) error {
	return l.changeWhileMirroring(func(r *role) error {
		if !r.enoughInSync() {
			return fmt.Errorf("the in-sync replicas here are %v, and min.insync.replicas is %d: %w",
				r.isr, r.minInSync(), kerr.NotEnoughReplicas)
		}
		disk := r.log.Disk()
		firstOffset := r.log.EndOffset()
		if err := disk.BeginAppend(len(batches)); err != nil {
			return err
		}
		defer disk.EndAppend(len(batches))
		info, err := r.log.AppendAsFollower(batches, r.leaderEpoch)
		if err != nil {
			return err
		}
		r.followers.appended(firstOffset)
		const converted = false // the batches keep their format
		l.partition.traffic.countAppend(info.Bytes, converted, &AppendResult{BaseOffset: info.FirstOffset, LastOffset: info.LastOffset})
		return nil
	})
}

// SkipMirrored appends a gap up to an offset, with a leader epoch of the source.
func (l Leadership) SkipMirrored(offset int64, sourceEpoch int32) error {
	return l.changeWhileMirroring(func(r *role) error { return r.skipTo(offset, sourceEpoch) })
}

// AbortMirrored aborts the open transactions that begin at the offset from or later. The source has lost them, so their markers
// may never come. The markers need offsets below limit. If there are too few, it appends nothing, and returns false.
func (l Leadership) AbortMirrored(from, limit int64) (fits bool, err error) {
	err = l.changeWhileMirroring(func(r *role) error {
		first := r.log.EndOffset()
		// The markers continue the last epoch. So if a crash leaves only some of them, the log still ends in records that the
		// source has lost, and the mirror calls this method again.
		epoch := r.log.Metadata.EpochAt(first - 1)
		var markers []byte
		next := first
		for _, producer := range r.log.Producers.All() {
			if producer.TxnFirstOffset < from {
				continue
			}
			marker := abortMarker(producer)
			marker.SetBaseOffset(next)
			marker.SetLeaderEpoch(epoch)
			markers = append(markers, marker...)
			next++
		}
		fits = next <= limit
		if !fits || next == first {
			return nil
		}
		if _, err := r.log.AppendAsFollower(markers, r.leaderEpoch); err != nil {
			return err
		}
		r.followers.appended(first)
		return nil
	})
	return fits, err
}

// RestartMirrored empties the log, which then begins at a higher offset.
func (l Leadership) RestartMirrored(offset int64) error {
	return l.changeWhileMirroring(func(r *role) error { return r.log.TruncateFullyAndStartAt(offset) })
}

// FollowLogStart raises the log start offset to that of the source, at most to the high watermark.
func (l Leadership) FollowLogStart(offset int64) error {
	return l.changeWhileMirroring(func(r *role) error { return r.log.Retention.AdvanceStartOffset(min(offset, r.log.HighWatermark())) })
}

// EndMirror ends the copy. It adds this leader's epoch to the log, which so far has the source's epochs. To clients and followers,
// that looks like an ordinary change of leaders. EndMirror also aborts the copied transactions that are open, and returns their producers.
//
// Call it when the topic has stopped following, and after GiveUpLostTail has put a gap in place of any lost records. It may be
// repeated, also by later leaders.
func (l Leadership) EndMirror() (aborted []producerstate.Producer, err error) {
	state := &l.partition.roleState
	err = l.changeLog(&state.logMu, func(r *role) error {
		if r.log.MirrorState().ExpectsSource() {
			return errors.New("the topic follows its source again")
		}
		if _, lacks := lostTail(r.log); lacks {
			return errors.New("the log has yet to skip the offsets of lost records")
		}
		if err := r.log.Metadata.AssignLeaderEpoch(r.leaderEpoch); err != nil {
			return err
		}
		for _, producer := range r.log.Producers.All() {
			hasOpenTransaction := producer.TxnFirstOffset >= 0
			if !hasOpenTransaction || !r.isSourceTransaction(producer.TxnFirstOffset) {
				continue
			}
			if err := r.abortTransaction(producer); err != nil {
				return err
			}
			aborted = append(aborted, producer)
		}
		state.mirroring.Store(false)
		return nil
	})
	return aborted, err
}

// abortTransaction appends an abort marker for a producer's open transaction.
func (r *role) abortTransaction(producer producerstate.Producer) error {
	// With this priority, the marker may use the reserved space of a full disk.
	info, err := r.log.WithPriority(commitlog.Unblocking).AppendAsLeader(abortMarker(producer), r.leaderEpoch, record.Coordinator)
	if err != nil {
		return fmt.Errorf("abort the transaction of producer %d: %w", producer.ID, err)
	}
	r.followers.appended(info.FirstOffset)
	return nil
}

func abortMarker(producer producerstate.Producer) record.Batch {
	const commit = false
	coordinatorEpoch := max(producer.CoordinatorEpoch, 0) // it is negative if the producer has had no marker yet
	return record.EndTxnMarker(producer.ID, producer.Epoch, coordinatorEpoch, commit, time.Now().UnixMilli())
}

// changeWhileMirroring makes a change after BeginMirror, while the topic follows its source.
func (l Leadership) changeWhileMirroring(change func(*role) error) error {
	state := &l.partition.roleState
	return l.changeLog(state.logMu.RLocker(), func(r *role) error {
		if !state.mirroring.Load() || r.log.MirrorState() != mirrorconfig.Following {
			return ErrNotMirroring
		}
		return change(r)
	})
}

// changeLog calls change while it holds lock, which is the role's logMu, shared or exclusive. Then it notifies the
// produces and fetches that wait for the partition.
func (l Leadership) changeLog(lock sync.Locker, change func(*role) error) error {
	p := l.partition
	lock.Lock()
	r := p.roleState.Load()
	err := r.checkAppendSince(p.tp, l.since)
	if err == nil {
		err = change(r)
	}
	lock.Unlock()
	p.Committer.updateHighWatermark() // also after an error, because a part of the records may be in the log
	p.watchers.notify(allChanges, nil)
	return p.roleState.translateLogError(err)
}
