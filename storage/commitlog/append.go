package commitlog

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// Each kind of append exists twice: as a method of Writer, which is a Log with a Priority, and as a method of Log, which uses
// the priority Ordinary.

// AppendInfo is the result of an append.
type AppendInfo struct {
	// FirstOffset and LastOffset are the offsets of the batch. A duplicate has those of the
	// original. If nothing was appended, LastOffset is FirstOffset − 1.
	FirstOffset, LastOffset int64
	// MaxTimestamp is the batch's maximum timestamp in ms. A duplicate has that of the
	// original.
	MaxTimestamp   int64
	LogStartOffset int64
	// Duplicate means that the batch was already in the log, and nothing was written.
	Duplicate bool
	Bytes     int // the number of bytes written
}

// AppendAsLeader writes the next offset and the leader epoch into the batch, in place, and
// appends it. When it returns, readers see the batch, and killing the process does not lose it.
// b is not kept.
//
// The batch must have passed record.ValidateForLeader. Errors wrap those of
// producerstate.State.Check, kerr.RecordListTooLarge, or kerr.KafkaStorageError if the disk
// failed. Nothing was appended then. If the disk is full (see vfs.IsNoSpace), the same append may
// succeed later.
func (l *Log) AppendAsLeader(b record.Batch, leaderEpoch int32, o producerstate.Origin) (AppendInfo, error) {
	return l.WithPriority(Ordinary).AppendAsLeader(b, leaderEpoch, o)
}

// AppendAsLeader is [Log.AppendAsLeader].
func (w Writer) AppendAsLeader(b record.Batch, leaderEpoch int32, o producerstate.Origin) (AppendInfo, error) {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	return w.appendAsLeader(b, leaderEpoch, o)
}

// AppendVersion2Marker is AppendAsLeader for the commit or abort marker of a version 2 transaction (KIP-1228). It refuses a
// late duplicate of a marker, which would end the producer's next transaction. See producerstate.State.GuardVersion2Marker.
func (w Writer) AppendVersion2Marker(b record.Batch, leaderEpoch int32) (info AppendInfo, err error) {
	l := w.log
	l.mu.Lock()
	defer l.mu.Unlock()
	err = l.Producers.state.GuardVersion2Marker(b, func() (err error) {
		info, err = w.appendAsLeader(b, leaderEpoch, record.Coordinator)
		return err
	})
	return info, err
}

// appendAsLeader is AppendAsLeader for a caller that holds mu.
func (w Writer) appendAsLeader(b record.Batch, leaderEpoch int32, o producerstate.Origin) (AppendInfo, error) {
	l := w.log
	if err := l.status.checkOpen(); err != nil {
		return AppendInfo{}, err
	}
	if limit := l.Config().SegmentBytes; len(b) > int(limit) {
		return AppendInfo{}, fmt.Errorf("a batch of %d bytes does not fit a segment of %d: %w",
			len(b), limit, kerr.RecordListTooLarge)
	}
	dup, err := l.Producers.check(b, o)
	if err != nil {
		return AppendInfo{}, fmt.Errorf("append to %s: %w", l.status.partition, err)
	}
	if dup != nil {
		return AppendInfo{
			FirstOffset:    dup.FirstOffset(),
			LastOffset:     dup.LastOffset,
			MaxTimestamp:   dup.Timestamp,
			LogStartOffset: l.offsets.start.Load(),
			Duplicate:      true,
		}, nil
	}
	if err := l.appender.checkSpace(w.priority, len(b)); err != nil {
		return AppendInfo{}, err
	}
	b.SetBaseOffset(l.offsets.end.Load())
	b.SetLeaderEpoch(leaderEpoch)
	l.Metadata.beginEpoch(leaderEpoch, b.BaseOffset())
	return l.appender.write(b, batchRange{first: b.BaseOffset(), last: b.LastOffset(), maxTimestamp: b.MaxTimestamp()}, w)
}

// AppendOwn is AppendAsLeader for one or more batches that this broker has built, and that have no
// producer id. It writes them together, so they must fit into one segment.
func (w Writer) AppendOwn(batches []byte, leaderEpoch int32) (AppendInfo, error) {
	l := w.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return AppendInfo{}, err
	}
	if limit := l.Config().SegmentBytes; len(batches) > int(limit) {
		return AppendInfo{}, fmt.Errorf("batches of %d bytes do not fit a segment of %d: %w",
			len(batches), limit, kerr.RecordListTooLarge)
	}
	if err := l.appender.checkSpace(w.priority, len(batches)); err != nil {
		return AppendInfo{}, err
	}
	end := l.offsets.end.Load()
	span := batchRange{first: end, last: end - 1, maxTimestamp: record.NoTimestamp} // empty so far
	// Give each batch its offsets.
	for rest := batches; len(rest) > 0; {
		b, next, err := record.Next(rest)
		if err != nil {
			return AppendInfo{}, fmt.Errorf("append to %s: %w", l.status.partition, err)
		}
		b.SetBaseOffset(span.last + 1)
		b.SetLeaderEpoch(leaderEpoch)
		span.last = b.LastOffset()
		span.maxTimestamp = max(span.maxTimestamp, b.MaxTimestamp())
		rest = next
	}
	if span.last < end { // the input is empty
		return AppendInfo{}, fmt.Errorf("append to %s: %w", l.status.partition, record.ErrTruncated)
	}
	l.Metadata.beginEpoch(leaderEpoch, end)
	return l.appender.write(batches, span, w)
}

// batchRange describes the batches of one append.
type batchRange struct {
	first, last    int64
	firstBatchLast int64 // last offset of the first batch
	firstEpoch     int32
	maxTimestamp   int64
	bytes          int
	hasHole        bool // between two of the batches
}
