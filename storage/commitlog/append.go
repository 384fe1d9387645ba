package commitlog

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// AppendInfo is the result of an append.
type AppendInfo struct {
	// FirstOffset and LastOffset are the offsets of the batch. A duplicate has those of the
	// original. If nothing was appended, LastOffset is FirstOffset − 1.
	FirstOffset, LastOffset int64
	// MaxTimestamp is the batch's maximum timestamp in ms. A duplicate has that of the
	// original.
	MaxTimestamp   int64
	LogStartOffset int64
	// Duplicate: the batch was already in the log, and nothing was written.
	Duplicate bool
	Bytes     int // written
}

// ErrUnexpectedOffset means that a follower received batches that do not continue its log.
var ErrUnexpectedOffset = errors.New("batches do not continue the log")

// AppendAsLeader writes the next offset and the leader epoch into the batch, in place, and
// appends it. When it returns, readers see the batch, and killing the process does not lose it.
// b is not kept.
//
// The batch must have passed record.ValidateForLeader. Errors wrap those of
// producerstate.State.Check, kerr.RecordListTooLarge, or kerr.KafkaStorageError if the disk
// failed. Nothing was appended then. If the disk is full (see vfs.NoRoom), the same append may
// succeed later.
func (l *Log) AppendAsLeader(b record.Batch, leaderEpoch int32, o producerstate.Origin) (AppendInfo, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return AppendInfo{}, err
	}
	if limit := l.Config().SegmentBytes; len(b) > int(limit) {
		return AppendInfo{}, fmt.Errorf("a batch of %d bytes does not fit a segment of %d: %w", len(b), limit, kerr.RecordListTooLarge)
	}
	dup, err := l.producers.Check(b, o)
	if err != nil {
		return AppendInfo{}, fmt.Errorf("append to %s: %w", l.partition, err)
	}
	if dup != nil {
		return AppendInfo{
			FirstOffset:    dup.FirstOffset(),
			LastOffset:     dup.LastOffset,
			MaxTimestamp:   dup.Timestamp,
			LogStartOffset: l.start.Load(),
			Duplicate:      true,
		}, nil
	}
	if err := l.checkDiskFull(); err != nil {
		return AppendInfo{}, err
	}
	b.SetBaseOffset(l.end.Load())
	b.SetLeaderEpoch(leaderEpoch)
	if err := l.assignEpoch(leaderEpoch, b.BaseOffset(), l.start.Load() == l.end.Load()); err != nil {
		return AppendInfo{}, err
	}
	return l.write(b, batchRange{first: b.BaseOffset(), last: b.LastOffset(), maxTimestamp: b.MaxTimestamp()})
}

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
	x, err := checkBatches(batches, leaderEpoch)
	if err != nil {
		return AppendInfo{}, fmt.Errorf("append to %s: %w", l.partition, err)
	}
	if end := l.end.Load(); x.bytes > 0 && x.first < end && end <= x.firstBatchLast && l.start.Load() == end {
		if err := l.TruncateFullyAndStartAt(x.first); err != nil {
			return AppendInfo{}, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return AppendInfo{}, err
	}
	end := l.end.Load()
	if x.bytes == 0 {
		return AppendInfo{FirstOffset: end, LastOffset: end - 1, MaxTimestamp: record.NoTimestamp, LogStartOffset: l.start.Load()}, nil
	}
	if x.first < end {
		return AppendInfo{}, fmt.Errorf("append to %s: the first batch begins at %d, the log ends at %d: %w", l.partition, x.first, end, ErrUnexpectedOffset)
	}
	if err := l.checkDiskFull(); err != nil {
		return AppendInfo{}, err
	}
	return l.write(batches[:x.bytes], x)
}

func (l *Log) checkDiskFull() error {
	if l.hasRoom == nil {
		return nil
	}
	if err := l.hasRoom(); err != nil {
		return storageError("append", l.partition, err)
	}
	return nil
}

// batchRange describes the batches of one append.
type batchRange struct {
	first, last    int64
	firstBatchLast int64 // last offset of the first batch
	maxTimestamp   int64
	bytes          int
}

// checkBatches checks a follower's batches and returns their range.
func checkBatches(batches []byte, leaderEpoch int32) (batchRange, error) {
	x := batchRange{maxTimestamp: record.NoTimestamp, last: -1}
	for rest := batches; len(rest) > 0; {
		h, b, next, err := splitBatch(rest)
		if errors.Is(err, record.ErrTruncated) || err == nil && h.epoch > leaderEpoch {
			break
		}
		if err == nil {
			err = checkCRC(b)
		}
		if err == nil && h.base <= x.last {
			err = fmt.Errorf("offset %d comes after %d: %w", h.base, x.last, ErrUnexpectedOffset)
		}
		if err != nil {
			return batchRange{}, err
		}
		if x.bytes == 0 {
			x.first, x.firstBatchLast = h.base, h.last
		}
		x.last = h.last
		x.maxTimestamp = max(x.maxTimestamp, h.maxTimestamp)
		x.bytes += len(b)
		rest = next
	}
	return x, nil
}

// write appends whole batches that continue the log, with one write, and makes them visible to
// readers. Everything that needs disk space is written before the batches or together with
// them, and undone if the disk is full. What follows the batches can wait in memory. The caller
// holds mu.
func (l *Log) write(batches []byte, x batchRange) (AppendInfo, error) {
	l.unchangedEmpty = false
	if err := l.writeMetadata(); err != nil {
		return AppendInfo{}, l.failUnlessFull("writing the metadata", err)
	}
	if err := l.rollIfNeeded(len(batches), x); err != nil {
		return AppendInfo{}, err
	}
	s := l.active()
	position := s.size.Load()
	file, err := s.file.acquire()
	if err != nil {
		return AppendInfo{}, storageError("append", l.partition, err)
	}
	s.allocateAhead(file, int64(len(batches)), int64(l.Config().SegmentBytes))
	_, err = file.WriteAt(batches, position)
	if err != nil {
		// Remove what was written of the batches. Otherwise a later, shorter write would leave
		// a rest of it behind the end of the log, or a power loss could bring whole batches
		// back.
		if terr := errors.Join(file.Truncate(position), file.Sync()); terr != nil {
			err = l.fail("taking back a failed append", errors.Join(err, terr))
		} else {
			err = storageError("append", l.partition, err)
		}
	}
	s.file.release()
	if err != nil {
		return AppendInfo{}, err
	}
	if err := l.updateState(s, batches, position); err != nil {
		return AppendInfo{}, err
	}
	s.size.Store(position + int64(len(batches)))
	l.end.Store(x.last + 1)
	return AppendInfo{
		FirstOffset:    x.first,
		LastOffset:     x.last,
		MaxTimestamp:   x.maxTimestamp,
		LogStartOffset: l.start.Load(),
		Bytes:          len(batches),
	}, nil
}

// updateState updates indexes, leader epochs, producers and tail after batches were written at
// position. If it fails, the log has failed, because the content of the files is unknown.
func (l *Log) updateState(s *segment, batches []byte, position int64) error {
	cfg := l.Config()
	s.synced = false
	transactional := false
	for rest := batches; len(rest) > 0; {
		h, b, next, err := splitBatch(rest)
		if err != nil {
			return l.fail("append", err) // not reached: the batches were checked
		}
		h.position = position
		if err := s.addToIndexes(h, cfg.IndexIntervalBytes); err != nil {
			return l.fail("writing an index", err)
		}
		if h.magic < 2 {
			if err := l.clearEpochs(); err != nil {
				return err
			}
		} else {
			if err := l.assignEpoch(h.epoch, h.base, false); err != nil {
				return err
			}
			batch := record.Batch(b)
			if err := l.updateProducers(s, batch); err != nil {
				return l.fail("writing the transaction index", err)
			}
			transactional = transactional || batch.IsTransactional()
		}
		l.tail.add(s, h)
		position += h.size
		rest = next
	}
	if transactional {
		l.updateFirstUnstable()
	}
	return nil
}

// updateProducers updates the producers' state after a batch. If the batch aborts a transaction, it
// updates the transaction index, too.
func (l *Log) updateProducers(s *segment, b record.Batch) error {
	ended := l.producers.Append(b)
	if ended == nil || !ended.Aborted {
		return nil
	}
	l.dirChanged = l.dirChanged || !s.txns.exists()
	return s.txns.add(ended)
}

// fits reports whether an offset can be stored relative to a segment's base offset.
func fits(base, offset int64) bool { return offset >= base && offset-base <= math.MaxInt32 }
