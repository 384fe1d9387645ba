package commitlog

import (
	"errors"
	"fmt"
	"math"
)

// loadSegments creates the list of segments from the files in the log's directory. It notes in ld.toRecover which segments need a
// recovery. It removes the indexes whose segment is gone.
func (ld *loader) loadSegments(files []diskFile) error {
	present := fileSet{}
	for _, f := range files {
		present[f.name()] = true
	}
	ld.toRecover = map[int64]recoveryKind{}
	var list []*segment
	for _, f := range files {
		switch {
		case f.suffix == snapshotSuffix: // a snapshot needs no segment
		case !present.has(f.base, logSuffix):
			if err := ld.log.dir.removeFile(f, "an index without a log"); err != nil {
				return err
			}
		case f.suffix == logSuffix:
			s, err := ld.loadSegment(f, present)
			if err != nil {
				return err
			}
			if err := ld.checkIndexFiles(s, present); err != nil {
				return err
			}
			list = append(list, s)
		}
	}
	ld.log.segments.publish(list)
	if !ld.options.Clean {
		ld.markUnsyncedForRecovery(list)
	}
	return nil
}

type fileSet map[string]bool

func (set fileSet) has(base int64, suffix string) bool { return set[fileName(base, suffix)] }

// loadSegment returns the segment of a .log file. It assumes that the segment is complete and durable. The recovery corrects that
// where it is wrong.
func (ld *loader) loadSegment(f diskFile, present fileSet) (*segment, error) {
	l := ld.log
	s := l.segments.newSegment(f.base, present.has(f.base, txnSuffix))
	path := l.dir.join(f.name())
	info, err := l.dir.fs.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > math.MaxInt32 { // the positions in an index have 32 bits
		return nil, fmt.Errorf("%s has %d bytes", path, info.Size())
	}
	s.size.Store(info.Size())
	s.sealed = true
	s.synced = true
	// newSegment has set firstAppendMS to the present time. But the first append was no later than the file's last write.
	s.firstAppendMS = min(s.firstAppendMS, info.ModTime().UnixMilli())
	return s, nil
}

// checkIndexFiles requests a rebuild of a segment's indexes if the offset index is missing, or the transaction index is damaged.
// A missing time index is only replaced by an empty one.
func (ld *loader) checkIndexFiles(s *segment, present fileSet) error {
	l := ld.log
	if !present.has(s.base, indexSuffix) {
		l.status.logger().Warn("a segment has no index", "file", s.file.path())
		ld.toRecover[s.base] = rebuildIndexes
		return nil
	}
	// An entry beyond the end would hide later transactions, which no check compares with the index. After a crash, the recovery drops it.
	logEnd := int64(math.MaxInt64)
	if ld.options.Clean && ld.options.RecoveryPoint > s.base {
		logEnd = ld.options.RecoveryPoint
	}
	if err := s.checkTxnIndex(logEnd); err != nil {
		if ld.options.lostNothing() && errors.Is(err, errTxnIndex) {
			l.reportRewritten(fileName(s.base, txnSuffix), err, "the indexes are built anew")
		} else {
			l.status.logger().Warn("a segment has a damaged transaction index", "file", s.file.path(), "err", err)
		}
		ld.toRecover[s.base] = rebuildIndexes
		return nil
	}
	if !present.has(s.base, timeSuffix) {
		if err := s.indexes().times.reset(); err != nil {
			return err
		}
		l.dir.changed = true
	}
	return nil
}

// markUnsyncedForRecovery requests the recovery of the segment that contains the recovery point, and of all later ones.
func (ld *loader) markUnsyncedForRecovery(list []*segment) {
	for _, s := range segmentsFrom(list, ld.options.RecoveryPoint) {
		if _, listed := ld.toRecover[s.base]; !listed {
			ld.toRecover[s.base] = checkFromRecoveryPoint
		}
	}
}
