package commitlog

import (
	"errors"
	"math"
	"slices"
)

// recovery checks the segments that a crash may have damaged, and finds the end of the log. It
// runs once, while the log is loaded.
type recovery struct {
	*core
	metadata  *Metadata
	producers *Producers
	deleted   *deletedFiles

	options Options
	// toRecover has the segments to recover, by base offset: those with unusable indexes, and after a crash all from the recovery
	// point on. The loader shares the map, and learns from it whether any segment was recovered.
	toRecover   map[int64]recoveryKind
	logIsUnused bool     // the log was never written to, and has one empty segment
	journaled   replay   // follows the recovery
	following   *segment // the one after the segment that is being recovered, or nil
}

// recoveryKind says how much work a segment needs.
type recoveryKind int8

const (
	checkFromRecoveryPoint recoveryKind = iota // its index entries below the recovery point can be kept
	rebuildIndexes                             // its indexes are unusable, so it is checked from its beginning
)

// run recovers the segments in toRecover and finds the end of the log.
//
// Afterwards every byte from the recovery point on belongs to a batch with the right checksum, or to known damage.
// Offsets ascend, and the indexes match the batches. Nothing that was durable below the
// recovery point is lost.
func (rc *recovery) run() error {
	all := rc.segments.list()
	firstUnsynced := rc.firstUnsyncedIndex(all)
	checkFrom := rc.options.RecoveryPoint // recoverSegment checks the batches from this offset on
	for i, s := range all {
		// An unsynced segment is always recovered, which leaves its end in rc.offsets.end. If s does not begin there, the crash has
		// lost records, and the log ends before s.
		previousIsUnsynced := i > firstUnsynced
		if previousIsUnsynced && rc.hasGapBefore(s, rc.offsets.end.Load()) {
			if s.base > rc.durableBelow() || s.base < rc.offsets.end.Load() {
				rc.status.logger().Warn("truncating the log at a gap between segments",
					"file", s.file.path(), "offset", rc.offsets.end.Load(), "bytes", s.size.Load())
				return rc.removeFrom(all, i)
			}
			rc.noteMissingEnd(all[i-1], s.base, badBatches)
		}
		kind, needsRecovery := rc.toRecover[s.base]
		if !needsRecovery {
			continue
		}
		if kind == rebuildIndexes {
			checkFrom = s.base // from here on, each segment in toRecover is checked as a whole
		}
		rc.segments.publish(all[:i+1]) // while s is recovered, it is the log's last segment
		limit := int64(math.MaxInt64)
		if i+1 < len(all) {
			rc.following = all[i+1]
			limit = rc.following.base
		}
		indexed := rc.indexedBeforeHole(s)
		truncated, err := rc.recoverSegment(s, checkFrom, limit)
		rc.following = nil
		if err != nil {
			return err
		}
		if !truncated && rc.offsets.end.Load() <= indexed && indexed < limit {
			rc.noteMissingEnd(s, limit, contradiction)
		}
		// Damage in the unsynced part is the end of the log. Damage in an older segment is not: durable records follow it.
		if truncated && i >= firstUnsynced && rc.offsets.end.Load() < limit {
			return rc.removeFrom(all, i+1)
		}
		if i+1 < len(all) { // write the producer snapshot at the next segment's base offset, if it is missing
			if err := rc.producers.tryTakeSnapshotIfMissing(all[i+1].base); err != nil {
				return err
			}
		}
	}
	return rc.keepAll(all)
}

// firstUnsyncedIndex returns the index of the first segment that may not be durable. After a clean stop it returns len(all).
func (rc *recovery) firstUnsyncedIndex(all []*segment) int {
	if rc.options.Clean {
		return len(all)
	}
	return max(0, indexOfSegment(all, rc.options.RecoveryPoint))
}

// keepAll ends a recovery that has removed no segment. The last one becomes the active segment.
func (rc *recovery) keepAll(all []*segment) error {
	rc.segments.publish(all) // the recovery of an earlier segment has shortened the list
	if len(all) == 0 {
		return nil
	}
	last := all[len(all)-1]
	if _, recovered := rc.toRecover[last.base]; !recovered { // after a crash, the last segment is always recovered
		if err := rc.loadEndAfterCleanStop(last); err != nil {
			return err
		}
	}
	last.sealed = false
	return nil
}

// loadEndAfterCleanStop sets the log's end offset to the end of its last segment s. It recovers s if the file is cut short despite the
// clean stop, or does not end where that stop has left the recovery point.
func (rc *recovery) loadEndAfterCleanStop(s *segment) error {
	s.sealed = false
	last, whole, err := s.findLastBatch()
	if err != nil {
		return err
	}
	rc.offsets.end.Store(last.nextOffset())
	if point := rc.options.RecoveryPoint; whole && (point == 0 || point == last.nextOffset() || last.size == 0) {
		return rc.checkLastEpoch(s, last)
	}
	rc.toRecover[s.base] = rebuildIndexes // tells the loader about this recovery
	_, err = rc.recoverSegment(s, s.base, math.MaxInt64)
	return err
}

// checkLastEpoch compares the last batch with the list of leader epochs. A follower tells its leader that epoch.
func (rc *recovery) checkLastEpoch(s *segment, last header) error {
	listed := rc.epochs.at(last.last)
	if last.size == 0 || last.magic < 2 || listed < 0 || listed == last.epoch {
		return nil
	}
	err := rc.reportFrom(s, func(v *view) (*damage, error) { return v.findContradiction(last.last) })
	if errors.Is(err, ErrDamaged) {
		return nil
	}
	return err
}

// hasGapBefore reports whether records were lost before s, because s does not begin at end, where the previous segment ends.
//
// Compaction leaves such holes too, and they do not count. In a compacted topic a hole is never a loss, because such a topic makes each
// segment durable before it creates the next one. A topic that was compacted in the past may have holes below the cleaned offset.
func (rc *recovery) hasGapBefore(s *segment, end int64) bool {
	o := rc.options
	gapIsNormal := s.base > end && (o.Config.Compact || s.base <= o.CleanedOffset)
	return s.base != end && !gapIsNormal
}

// indexedBeforeHole returns the last offset in the indexes of s, if compaction could explain an early end of s. Only the indexes
// can then show a loss, and the recovery builds them anew. Otherwise it returns −1.
func (rc *recovery) indexedBeforeHole(s *segment) int64 {
	if rc.following == nil || rc.hasGapBefore(rc.following, s.base) {
		return -1
	}
	indexed, _ := s.lastIndexedOffset() // an index that cannot be read shows nothing
	return indexed
}

// noteMissingEnd reports a segment that ends before the next one begins, although the last stop cannot have lost these records.
func (rc *recovery) noteMissingEnd(s *segment, next int64, kind damageKind) {
	d := s.missingEnd(rc.offsets.end.Load(), next)
	d.Kind = kind
	d.LeftOut = true
	_ = rc.noteDamage(d)
}

// removeFrom removes the segments from index i on.
func (rc *recovery) removeFrom(list []*segment, i int) error {
	for _, s := range list[i:] {
		rc.status.logger().Warn("removing a segment after the end of the log", "file", s.file.path(), "bytes", s.size.Load())
	}
	if err := rc.deleted.dropAll(slices.Backward(list[i:])); err != nil {
		return err
	}
	rc.segments.publish(list[:i:i])
	if i > 0 {
		list[i-1].sealed = false
	}
	return nil
}
