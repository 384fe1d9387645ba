package commitlog

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Transfer copies a log, the source, into another one, the target, while the source is in use. The target is usually on another disk.
// Call BeginTransfer, then Next until it is done, and then Finish, after which the target replaces the source. To give up, call End.
//
// The batches are checked like those of any read, and then the kernel copies them. The target is a valid log of its own at any time: a
// crash or a stop in between leaves a log that the next Transfer, or Kafka, can continue. Its segments begin where those of the source
// begin. A Transfer stops at damage until that is repaired.
//
// If the source is tiered, the target gets only the local segments. It still gets the source's log start offset and all leader epochs.
//
// The source must not be compacted meanwhile (see [Compactor.Pause]): a tombstone could vanish
// after the record that it deletes was copied.
//
// Only one goroutine may use a Transfer.
type Transfer struct {
	source, target *Log
	truncation     pendingTruncation // a truncation of the source that the target has yet to repeat
}

// BeginTransfer begins to transfer l to target, or continues an earlier Transfer after a restart. Everything in target
// that l does not have is removed. Only one Transfer of a log can exist. It ends with Finish or End. The
// error wraps kerr.InconsistentTopicID if target belongs to an earlier topic of the same name.
func (l *Log) BeginTransfer(target *Log) (*Transfer, error) {
	t := &Transfer{source: l, target: target}
	t.truncation.offset.Store(notTruncated)
	l.transfer.Store(t)
	err := target.Metadata.SetTopicID(l.Metadata.TopicID())
	if err == nil {
		err = t.removeDifference()
	}
	if err != nil {
		t.End()
		return nil, err
	}
	return t, nil
}

// Lag returns how many offsets the target is behind.
func (t *Transfer) Lag() int64 { return max(t.source.EndOffset()-t.target.EndOffset(), 0) }

// IsComplete reports whether the target has exactly the records of the source.
func (t *Transfer) IsComplete() bool {
	return t.target.EndOffset() == t.source.EndOffset() && !t.truncation.isPending()
}

// Next copies batches that the target lacks: about maxBytes, or one batch if that is larger. It returns
// how many bytes it has copied. done means that there was nothing left to do.
//
// Errors wrap kerr.KafkaStorageError; see vfs.IsNoSpace. They can be about either log.
func (t *Transfer) Next(maxBytes int32) (copied int, done bool, err error) {
	idErr := t.target.Metadata.SetTopicID(t.source.Metadata.TopicID())
	truncateErr := t.followTruncation()
	if err := errors.Join(idErr, truncateErr); err != nil {
		return 0, false, err
	}
	end := t.target.EndOffset()
	const minOneBatch = true
	r, err := t.source.Reader.Read(end, maxBytes, math.MaxInt64, minOneBatch)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return 0, false, t.resync()
	}
	if errors.Is(err, ErrRemote) { // the source has these records only in tiered storage
		return 0, false, t.skipRemote()
	}
	if err != nil {
		return 0, false, err
	}
	defer r.Release()
	if r.Len == 0 {
		done = t.IsComplete()
		return 0, done, t.followOffsets()
	}
	// A new target begins at the source's start offset, which can lie inside of a batch. Batches are copied whole, so in that case
	// the target must start again at the batch's base offset.
	if r.BaseOffset < end {
		if err := t.target.TruncateFullyAndStartAt(r.BaseOffset); err != nil {
			return 0, false, err
		}
	}
	if copied, err = t.target.appender.appendTransferred(&r, t); err != nil {
		return copied, false, err
	}
	return copied, false, t.followOffsets()
}

// followTruncation repeats a truncation of the source in the target. After a failure, the next call tries again.
func (t *Transfer) followTruncation() error {
	at := t.truncation.take()
	if at >= t.target.EndOffset() {
		return nil
	}
	err := t.target.TruncateTo(at)
	if err != nil {
		t.truncation.add(at)
	}
	return err
}

// resync is called when the target's end lies outside the source. If retention has moved the source's start past that end, the
// target starts again at the source's start. Otherwise the source was truncated, and the target is truncated too.
func (t *Transfer) resync() error {
	if start := t.source.StartOffset(); t.target.EndOffset() < start {
		return t.target.TruncateFullyAndStartAt(start)
	}
	return t.target.TruncateTo(t.source.EndOffset())
}

// skipRemote restarts the target at the first local segment of the source, with the leader epochs and the producers of the
// remote records before it.
func (t *Transfer) skipRemote() error {
	part, ok, err := t.source.Tier.remotePart()
	if !ok {
		return err // nil if the source has no remote records any more
	}
	return part.install(t.target)
}

// followOffsets takes over the high watermark and the start offsets, so that retention removes the
// same segments from both logs.
func (t *Transfer) followOffsets() error {
	t.target.SetHighWatermark(t.source.HighWatermark())
	// Retention in a tiered log deletes only uploaded records. Tell the target that just those are uploaded which have already left
	// the source's disk.
	uploadedEnd := t.source.offsets.remoteEnd.Load()
	t.target.offsets.setTierUploadedEnd(uploadedEnd)
	if start := min(t.source.StartOffset(), t.target.HighWatermark()); start > t.target.StartOffset() {
		return t.target.Retention.AdvanceStartOffset(start)
	}
	return nil
}

// End stops the transfer without a switch to the target. Both logs stay as they are.
func (t *Transfer) End() { t.source.transfer.CompareAndSwap(t, nil) }

// noteTruncation tells a running Transfer that the log was truncated to offset.
func (l *Log) noteTruncation(offset int64) {
	if t := l.transfer.Load(); t != nil {
		t.truncation.add(offset)
	}
}

// pendingTruncation combines several truncations into one, to the lowest of their offsets. Any goroutine may add one.
type pendingTruncation struct {
	offset atomic.Int64 // or notTruncated
}

// notTruncated lies beyond the end of every log, so a truncation to it removes nothing.
const notTruncated = math.MaxInt64

func (t *pendingTruncation) add(offset int64) {
	for {
		lowest := t.offset.Load()
		if offset >= lowest || t.offset.CompareAndSwap(lowest, offset) {
			return
		}
	}
}

func (t *pendingTruncation) isPending() bool { return t.offset.Load() != notTruncated }

// take returns the offset, or notTruncated. Afterwards no truncation is pending.
func (t *pendingTruncation) take() int64 { return t.offset.Swap(notTruncated) }
