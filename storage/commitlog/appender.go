package commitlog

import (
	"errors"
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// appender writes batches to the active segment, begins new segments, and tells the other parts
// of the log about both. It does not check that the offsets of the batches continue the log. The caller of its methods
// holds core.mu. Only appendTransferred takes that lock itself.
type appender struct {
	*core
	reader     *Reader
	metadata   *Metadata
	producers  *Producers
	flusher    *Flusher
	durability *Durability
	space      Space
}

// checkSpace returns an error if the disk is too full for an append. p says how much of the reserve the append is allowed to use.
func (a *appender) checkSpace(p Priority, bytes int) error {
	if err := a.space.Check(p, bytes); err != nil {
		return a.status.storageError("append", err)
	}
	return nil
}

// write appends whole batches with one write, and makes them visible to readers. span has their offsets and their
// highest timestamp.
//
// A full disk must fail the append without stopping the log. The steps that need disk space therefore come first: the
// metadata files, a new segment, and the batches. The later updates, such as index entries, can stay in memory until
// there is space.
func (a *appender) write(batches []byte, span batchRange, w Writer) (AppendInfo, error) {
	if err := a.dir.cache.awaitDescriptors(); err != nil {
		return AppendInfo{}, a.status.storageError("append", err)
	}
	a.flusher.emptyAndUntouched = false
	if err := a.durability.join(a.metadata); err != nil {
		return AppendInfo{}, err
	}
	if err := a.metadata.write(); err != nil {
		return AppendInfo{}, a.status.failUnlessFull("writing the metadata", err)
	}
	if err := a.rollIfNeeded(len(batches), span); err != nil {
		return AppendInfo{}, err
	}
	s := a.segments.active()
	position := s.size.Load()
	if span.hasHole || span.first > a.offsets.end.Load() {
		if err := a.dir.noteHoles(span.last + 1); err != nil {
			return AppendInfo{}, a.status.failUnlessFull("noting a hole", err)
		}
	}
	if err := a.writeToFile(s, batches, position, w.priority); err != nil {
		return AppendInfo{}, err
	}
	if err := a.updateState(s, batches, position); err != nil {
		return AppendInfo{}, err
	}
	a.reader.newest.noteAppend(a.offsets.end.Load())
	pending := a.durability.beforeAppend(span.last + 1)
	// These two stores make the batches visible to readers.
	s.size.Store(position + int64(len(batches)))
	a.offsets.end.Store(span.last + 1)
	a.durability.afterAppend(pending, batches, w.hold)
	return AppendInfo{
		FirstOffset:    span.first,
		LastOffset:     span.last,
		MaxTimestamp:   span.maxTimestamp,
		LogStartOffset: a.offsets.start.Load(),
		Bytes:          len(batches),
	}, nil
}

// writeToFile writes batches at a position of the segment's file. After an error, it removes what it has written.
func (a *appender) writeToFile(s *segment, batches []byte, position int64, p Priority) error {
	file, err := s.file.acquire()
	if err != nil {
		return a.status.storageError("append", err)
	}
	defer s.file.release()
	s.allocateAhead(file, int64(len(batches)), int64(a.cfg.Load().SegmentBytes))
	_, err = file.WriteAt(batches, position)
	for vfs.IsNoSpace(err) { // try again as long as a part of the reserve can be freed
		released := a.space.Release(p, err)
		if !released {
			break
		}
		_, err = file.WriteAt(batches, position)
	}
	if err == nil {
		return nil
	}
	truncateErr := file.Truncate(position) // or a later, shorter write would leave some of these bytes after the end of the log
	syncErr := file.Sync()                 // or a power loss could bring whole batches back
	if undoErr := errors.Join(truncateErr, syncErr); undoErr != nil {
		return a.status.fail("taking back a failed append", errors.Join(err, undoErr))
	}
	return a.status.storageError("append", err)
}

// updateState updates indexes, leader epochs, producers and tail after batches were written at
// position. If it fails, the log has failed, because the content of the files is unknown.
func (a *appender) updateState(s *segment, batches []byte, position int64) error {
	cfg := a.cfg.Load()
	s.synced = false
	if position == 0 {
		s.firstAppendMS = time.Now().UnixMilli()
	}
	transactional := false
	due := max(a.offsets.end.Load(), s.base)
	for rest := batches; len(rest) > 0; {
		h, b, next, err := splitBatch(rest)
		if err != nil {
			return a.status.fail("append", err) // not reached: the batches were checked
		}
		h.position = position
		if err := s.addToIndexes(h, due, cfg.IndexIntervalBytes); err != nil {
			return a.status.fail("writing an index", err)
		}
		due = h.nextOffset()
		if h.magic < 2 { // the old formats have no leader epochs, and Kafka then also drops the known ones
			if err := a.metadata.clearEpochsOrFail(); err != nil {
				return err
			}
		} else {
			if err := a.metadata.recordEpochOfBatch(h.epoch, h.base); err != nil {
				return err
			}
			batch := record.Batch(b)
			if err := a.producers.update(s, batch); err != nil {
				return a.status.fail("writing the transaction index", err)
			}
			transactional = transactional || batch.IsTransactional()
		}
		a.reader.tail.add(s, h)
		position += h.size
		rest = next
	}
	if transactional {
		a.producers.updateFirstUnstable() // a transaction may have begun or ended, which can move the last stable offset
	}
	return nil
}

// fits reports whether an offset can be stored relative to a segment's base offset.
func fits(base, offset int64) bool { return offset >= base && offset-base <= math.MaxInt32 }
