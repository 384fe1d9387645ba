package commitlog

import (
	"errors"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Recovery sometimes rebuilds the indexes of a segment from its first batch. A crash during the rebuild must not leave half-built
// indexes that the next load trusts. A load rebuilds all three indexes if the file of the offset index is missing. So that file is
// removed first, and written last:
//
//  1. beginIndexRebuild removes the file. The new entries of the offset index stay in memory.
//  2. The caller adds all batches to the indexes.
//  3. finishIndexRebuild makes the other two indexes durable, and then writes the offset index.
//
// The removal and the syncs are skipped if the next load would not trust these indexes anyway.

// nextLoadTrustsIndexes reports whether the next load would use index entries of s without a check, if a crash interrupted this
// recovery. It would use those below the recovery point, or all of them after a clean stop.
func (rc *recovery) nextLoadTrustsIndexes(s *segment) bool {
	trustedBelow := rc.options.RecoveryPoint
	if rc.options.Clean {
		trustedBelow = math.MaxInt64
	}
	return s.base < trustedBelow
}

// beginIndexRebuild empties the segment's indexes, and sets the log's end offset to the segment's base offset.
func (rc *recovery) beginIndexRebuild(s *segment) error {
	rc.offsets.end.Store(s.base)
	s.bytesSinceEntry = 0
	s.unindexedSize = 0
	s.setMaxTimestamp(timestampOffset{record.NoTimestamp, s.base})
	if err := rc.emptyOffsetIndex(s); err != nil {
		return err
	}
	timesErr := s.indexes().times.reset()
	txnsErr := s.indexes().txns.truncateEntries(0)
	return errors.Join(timesErr, txnsErr)
}

// emptyOffsetIndex removes the file of the offset index durably if that is needed, and otherwise only empties it.
func (rc *recovery) emptyOffsetIndex(s *segment) error {
	if rc.nextLoadTrustsIndexes(s) {
		if err := s.indexes().offsets.restartInMemory(); err != nil {
			return err
		}
		return rc.dir.fs.SyncDir(rc.dir.join(""))
	}
	return s.indexes().offsets.reset()
}

// finishIndexRebuild completes the rebuilt indexes, and seals the segment.
func (rc *recovery) finishIndexRebuild(s *segment) error {
	if rc.nextLoadTrustsIndexes(s) {
		if err := rc.makeTimeAndTxnIndexesDurable(s); err != nil {
			return err
		}
	}
	return s.seal()
}

func (rc *recovery) makeTimeAndTxnIndexesDurable(s *segment) error {
	if err := s.sealTimeAndTxnIndexes(); err != nil {
		return err
	}
	if err := s.syncTimeAndTxnIndexes(); err != nil {
		return err
	}
	return rc.dir.fs.SyncDir(rc.dir.join(""))
}
