package commitlog

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file recovers one segment while its log is loaded.

// recoveryBuffer is how much of a segment is read at once, unless a batch is larger.
const recoveryBuffer = 1 << 20

// recoverSegment checks the batches of a segment, beginning at the offset checkFrom. It truncates the segment before the first
// damaged batch, and updates its indexes. It moves the log's end offset to the segment's end, and updates the producers' state.
func (rc *recovery) recoverSegment(s *segment, checkFrom int64) (truncated bool, err error) {
	rc.dir.changed = true // the next sync must include the directory
	if rc.logIsUnused {
		s.recoverEmpty()
		return false, nil
	}
	// rc.resume sets the indexes and the log's end offset back to checkFrom, and returns the position of that offset in the file. If
	// it cannot use the indexes, it empties them and returns 0.
	startPosition, err := rc.resume(s, checkFrom)
	if err != nil {
		return false, err
	}
	// Bring the producers' state to the same offset. At offset 0 it is always rebuilt, because a state that was never loaded
	// reports that offset too.
	if at := rc.offsets.end.Load(); rc.producers.state.EndOffset() != at || at == 0 {
		if err := rc.producers.rebuild(at); err != nil {
			return false, err
		}
	}
	truncated, err = rc.replayAndTruncate(s, startPosition)
	if err != nil {
		return false, err
	}
	if indexesWereEmptied := startPosition == 0; indexesWereEmptied {
		return truncated, rc.finishIndexRebuild(s)
	}
	return truncated, s.seal()
}

// recoverEmpty recovers a segment without batches, and opens no file. It empties the indexes, in which a power loss may have
// left entries.
func (s *segment) recoverEmpty() {
	s.synced = false
	s.setMaxTimestamp(timestampOffset{record.NoTimestamp, s.base})
	s.indexes().offsets.resetLater()
	s.indexes().times.resetLater()
}

// replayAndTruncate replays the batches from a position on, and truncates the file before the first damaged one.
func (rc *recovery) replayAndTruncate(s *segment, startPosition int64) (truncated bool, err error) {
	size := s.size.Load()
	valid, err := rc.replay(s, startPosition, size)
	if err != nil {
		return false, err
	}
	if valid.size >= size {
		return false, nil
	}
	rc.status.logger().Warn("truncating the damaged end of a log",
		"file", s.file.path(), "offset", rc.offsets.end.Load(), "position", valid.size, "bytes", size-valid.size, "reason", valid.damage)
	// Make it durable, or the damaged part could reappear behind new data.
	truncateErr := s.file.truncate(valid.size)
	syncErr := s.file.sync()
	if err := errors.Join(truncateErr, syncErr); err != nil {
		return false, err
	}
	s.size.Store(valid.size)
	return true, nil
}

// validPart is the beginning of a segment's file, up to the first damaged batch.
type validPart struct {
	size   int64
	damage error // what is wrong with the next batch; nil at the end of the segment
}

// replay reads a segment from a position on and repeats what the append of its batches did. A damaged batch ends the replay, and is
// no error.
func (rc *recovery) replay(s *segment, startPosition, size int64) (validPart, error) {
	file, err := s.file.acquire()
	if err != nil {
		return validPart{}, err
	}
	defer s.file.release()
	last := rc.offsets.end.Load() - 1
	batches := batchReader{
		read:  func(p []byte, off int64) error { return readFull(file, p, off) },
		pos:   startPosition,
		end:   size,
		chunk: recoveryBuffer,
	}
	for {
		h, b, err := batches.next()
		switch {
		case errors.Is(err, kerr.CorruptMessage), errors.Is(err, record.ErrTruncated):
			return validPart{size: h.position, damage: err}, nil
		case err != nil:
			return validPart{}, err
		case b == nil: // the end of the segment
			return validPart{size: h.position}, nil
		}
		if damage := checkOffsets(s.base, last, h); damage != nil {
			return validPart{size: h.position, damage: damage}, nil
		}
		if damage := checkCRC(b); damage != nil {
			return validPart{size: h.position, damage: damage}, nil
		}
		if err := rc.updateRecoveredState(s, h, b); err != nil {
			return validPart{}, err
		}
		last = h.last
		rc.offsets.end.Store(h.nextOffset())
	}
}

// checkOffsets returns an error if the offsets of a batch are not above the previous batch's last offset, or are too far from the
// segment's base offset for its indexes.
func checkOffsets(base, last int64, h header) error {
	if h.base <= last || !fits(base, h.last) {
		return fmt.Errorf("offsets %d to %d after %d: %w", h.base, h.last, last, kerr.CorruptMessage)
	}
	return nil
}

// updateRecoveredState adds a valid batch to the indexes, the leader epochs and the producers' state.
func (rc *recovery) updateRecoveredState(s *segment, h header, b []byte) error {
	if err := s.addToIndexes(h, rc.options.Config.IndexIntervalBytes); err != nil {
		return err
	}
	if h.magic < 2 { // the old formats have neither leader epochs nor producers
		return nil
	}
	if err := rc.metadata.assignAndSaveEpoch(h.epoch, h.base); err != nil {
		return err
	}
	if ended := rc.producers.state.Append(b); ended != nil && ended.Aborted {
		return s.indexes().txns.addCompleted(ended)
	}
	return nil
}
