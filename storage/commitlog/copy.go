package commitlog

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Copy copies a log, the source, into another one, the target, while the source is in use. The target is usually on another disk.
// Call BeginCopy, then Next until it is done, and then Finish, after which the target replaces the source. To give up, call End.
//
// The batches are checked like those of any read, and then the kernel copies them. The target is a valid log of its own at any time: a
// crash or a stop in between leaves a log that the next Copy, or Kafka, can continue. Its segments begin where those of the source
// begin. A Copy stops at damage until that is repaired.
//
// If the source is tiered, the target gets only the local segments. It still gets the source's log start offset and all leader epochs.
//
// The source must not be compacted meanwhile (see [Compactor.Pause]): a tombstone could vanish
// after the record that it deletes was copied.
//
// Only one goroutine may use a Copy.
type Copy struct {
	source, target *Log
	truncation     pendingTruncation // a truncation of the source that the target has yet to repeat
}

// BeginCopy begins to copy l into target, or continues an earlier Copy after a restart. Everything in target
// that l does not have is removed. Only one Copy of a log can exist. It ends with Finish or End. The
// error wraps kerr.InconsistentTopicID if target belongs to an earlier topic of the same name.
func (l *Log) BeginCopy(target *Log) (*Copy, error) {
	c := &Copy{source: l, target: target}
	c.truncation.offset.Store(notTruncated)
	l.copying.Store(c)
	err := target.Metadata.SetTopicID(l.Metadata.TopicID())
	if err == nil {
		err = c.removeDifference()
	}
	if err != nil {
		c.End()
		return nil, err
	}
	return c, nil
}

// Lag returns how many offsets the target is behind.
func (c *Copy) Lag() int64 { return max(c.source.EndOffset()-c.target.EndOffset(), 0) }

// IsComplete reports whether the target has exactly the records of the source.
func (c *Copy) IsComplete() bool {
	return c.target.EndOffset() == c.source.EndOffset() && !c.truncation.isPending()
}

// Next copies batches that the target lacks: about maxBytes, or one batch if that is larger. It returns
// how many bytes it has copied. done means that there was nothing left to do.
//
// Errors wrap kerr.KafkaStorageError; see vfs.IsNoSpace. They can be about either log.
func (c *Copy) Next(maxBytes int32) (copied int, done bool, err error) {
	idErr := c.target.Metadata.SetTopicID(c.source.Metadata.TopicID())
	truncateErr := c.followTruncation()
	if err := errors.Join(idErr, truncateErr); err != nil {
		return 0, false, err
	}
	end := c.target.EndOffset()
	const minOneBatch = true
	r, err := c.source.Reader.Read(end, maxBytes, math.MaxInt64, minOneBatch)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return 0, false, c.resync()
	}
	if errors.Is(err, ErrRemote) { // the source has these records only in tiered storage
		return 0, false, c.skipRemote()
	}
	if err != nil {
		return 0, false, err
	}
	defer r.Release()
	if r.Len == 0 {
		done = c.IsComplete()
		return 0, done, c.followOffsets()
	}
	// A new target begins at the source's start offset, which can lie inside of a batch. Batches are copied whole, so in that case
	// the target must start again at the batch's base offset.
	if r.BaseOffset < end {
		if err := c.target.TruncateFullyAndStartAt(r.BaseOffset); err != nil {
			return 0, false, err
		}
	}
	if copied, err = c.target.appender.appendCopy(&r, c); err != nil {
		return copied, false, err
	}
	return copied, false, c.followOffsets()
}

// followTruncation repeats a truncation of the source in the target. After a failure, the next call tries again.
func (c *Copy) followTruncation() error {
	at := c.truncation.take()
	if at >= c.target.EndOffset() {
		return nil
	}
	err := c.target.TruncateTo(at)
	if err != nil {
		c.truncation.add(at)
	}
	return err
}

// resync is called when the target's end lies outside the source. If retention has moved the source's start past that end, the
// target starts again at the source's start. Otherwise the source was truncated, and the target is truncated too.
func (c *Copy) resync() error {
	if start := c.source.StartOffset(); c.target.EndOffset() < start {
		return c.target.TruncateFullyAndStartAt(start)
	}
	return c.target.TruncateTo(c.source.EndOffset())
}

// skipRemote restarts the target at the first local segment of the source, with the leader epochs and the producers of the
// remote records before it.
func (c *Copy) skipRemote() error {
	part, ok, err := c.source.Tier.remotePart()
	if !ok {
		return err // nil if the source has no remote records any more
	}
	return part.install(c.target)
}

// followOffsets takes over the high watermark and the start offsets, so that retention removes the
// same segments from both logs.
func (c *Copy) followOffsets() error {
	c.target.SetHighWatermark(c.source.HighWatermark())
	// Retention in a tiered log deletes only uploaded records. Tell the target that just those are uploaded which have already left
	// the source's disk.
	uploadedEnd := c.source.offsets.remoteEnd.Load()
	c.target.offsets.setTierUploadedEnd(uploadedEnd)
	if start := min(c.source.StartOffset(), c.target.HighWatermark()); start > c.target.StartOffset() {
		return c.target.Retention.AdvanceStartOffset(start)
	}
	return nil
}

// End stops the copying without a switch to the target. Both logs stay as they are.
func (c *Copy) End() { c.source.copying.CompareAndSwap(c, nil) }

// noteTruncation tells a running Copy that the log was truncated to offset.
func (l *Log) noteTruncation(offset int64) {
	if c := l.copying.Load(); c != nil {
		c.truncation.add(offset)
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
