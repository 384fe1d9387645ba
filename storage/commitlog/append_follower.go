package commitlog

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// ErrUnexpectedOffset means that a follower received batches that do not continue its log.
var ErrUnexpectedOffset = errors.New("batches do not continue the log")

// AppendAsFollower writes the leader's batches unchanged, including their offsets. It leaves
// out an incomplete batch at the end. It also leaves out everything from the first batch whose
// leader epoch is newer than leaderEpoch, because this replica does not know that leader yet.
//
// If the log is empty and the end offset is inside the first batch, the log starts again at
// that batch's base offset. This happens when the leader's log start offset is inside a batch,
// since a batch is sent as a whole. The caller then applies the leader's start offset with
// AdvanceStartOffset.
//
// Errors wrap kerr.CorruptMessage, ErrUnexpectedOffset if the offsets do not ascend from the
// end offset, or kerr.KafkaStorageError. Nothing was appended then.
func (l *Log) AppendAsFollower(batches []byte, leaderEpoch int32) (AppendInfo, error) {
	return l.WithPriority(Ordinary).AppendAsFollower(batches, leaderEpoch)
}

// AppendAsFollower is [Log.AppendAsFollower].
func (w Writer) AppendAsFollower(batches []byte, leaderEpoch int32) (AppendInfo, error) {
	l := w.log
	span, err := checkBatches(batches, leaderEpoch)
	if err != nil {
		return AppendInfo{}, fmt.Errorf("append to %s: %w", l.status.partition, err)
	}
	if l.isEmptyInsideFirstBatch(span) {
		if err := l.TruncateFullyAndStartAt(span.first); err != nil {
			return AppendInfo{}, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return AppendInfo{}, err
	}
	end := l.offsets.end.Load()
	if span.bytes == 0 {
		return AppendInfo{
			FirstOffset:    end,
			LastOffset:     end - 1,
			MaxTimestamp:   record.NoTimestamp,
			LogStartOffset: l.offsets.start.Load(),
		}, nil
	}
	if span.first < end {
		return AppendInfo{}, fmt.Errorf("append to %s: the first batch begins at %d, the log ends at %d: %w",
			l.status.partition, span.first, end, ErrUnexpectedOffset)
	}
	if err := l.appender.checkSpace(w.priority, span.bytes); err != nil {
		return AppendInfo{}, err
	}
	// A mirror calls this method on the partition's leader, with batches that keep the leader epochs of its source. Suppose that
	// the leader has begun epoch 9 without writing a record, and the batches have epoch 4. The log's list of epochs must ascend,
	// so epoch 9 is removed from the list to make way for epoch 4. An epoch that has records stays in the list.
	hasHigherEpoch := l.Metadata.epochs.hasEpochOrLater(span.firstEpoch + 1)
	if hasHigherEpoch {
		l.Metadata.dropEmptyEpoch(end)
	}
	// The recovery cannot check the epoch of the last batch, which may be damaged. If the log has not grown since, the leader's next
	// batch is the first that can show that.
	if hasHigherEpoch && span.firstEpoch >= 0 && end == l.Reader.loadedEnd.Load() {
		l.Checker().distrustEpochsAbove(span.firstEpoch)
	}
	return l.appender.write(batches[:span.bytes], span, w)
}

// isEmptyInsideFirstBatch reports whether the log is empty, and its end offset lies inside the first batch of span.
func (l *Log) isEmptyInsideFirstBatch(span batchRange) bool {
	end := l.offsets.end.Load()
	inFirstBatch := span.bytes > 0 && span.first < end && end <= span.firstBatchLast
	return inFirstBatch && l.offsets.start.Load() == end
}

// checkBatches checks a follower's batches and returns their range. The range ends before an incomplete
// batch, and before a batch with a newer epoch than leaderEpoch.
func checkBatches(batches []byte, leaderEpoch int32) (batchRange, error) {
	span := batchRange{maxTimestamp: record.NoTimestamp, last: -1}
	for rest := batches; len(rest) > 0; {
		h, b, next, err := splitBatch(rest)
		if errors.Is(err, record.ErrTruncated) {
			break
		}
		if err != nil {
			return batchRange{}, err
		}
		if h.epoch > leaderEpoch {
			break
		}
		if err := checkCRC(b); err != nil {
			return batchRange{}, err
		}
		if h.base <= span.last {
			return batchRange{}, fmt.Errorf("offset %d comes after %d: %w", h.base, span.last, ErrUnexpectedOffset)
		}
		if span.bytes == 0 {
			span.first = h.base
			span.firstBatchLast = h.last
			span.firstEpoch = h.epoch
			span.last = h.base - 1
		}
		span.hasHole = span.hasHole || h.followsHole(span.last+1)
		span.last = h.last
		span.maxTimestamp = max(span.maxTimestamp, h.maxTimestamp)
		span.bytes += len(b)
		rest = next
	}
	return span, nil
}
