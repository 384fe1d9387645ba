package commitlog

import (
	"errors"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// This file finds the true end of a log whose disk may have lost synced records: those below the recovery point.
//
// An empty last segment makes the log seem to end at that segment's base offset. Suppose that this base offset and the recovery
// point are both 100, and that the segment before has lost the offsets from 90 on. The log would still claim to end at 100. No election
// would notice the loss, and this replica would not fetch the lost records again. So the empty segment must go.

// dropEmptySegmentsAfterLoss removes the empty segments at the end of the log, if synced records are missing in or before them.
func (ld *loader) dropEmptySegmentsAfterLoss() error {
	l := ld.log
	list := l.segments.list()
	firstEmpty := len(list)
	for firstEmpty > 1 && list[firstEmpty-1].size.Load() == 0 { // a log always keeps one segment
		firstEmpty--
	}
	lost, err := ld.emptySegmentsHideLoss(list, firstEmpty)
	if err != nil {
		return err
	}
	if !lost {
		return nil
	}
	for _, s := range list[firstEmpty:] {
		delete(ld.toRecover, s.base)
		l.status.logger().Warn("removing an empty segment, because the log has lost its end", "file", s.file.path())
	}
	ld.toRecover[list[firstEmpty-1].base] = rebuildIndexes
	l.segments.publish(list[:firstEmpty:firstEmpty])
	return l.Retention.deleted.dropAll(slices.Backward(list[firstEmpty:]))
}

// emptySegmentsHideLoss reports whether synced records are missing in or before the empty segments, list[firstEmpty:]. That depends
// on where the recovery point lies:
//
//   - Before the empty segments: they hide nothing, because the recovery checks everything from the point on.
//   - Past the base offset of an empty segment: that segment had synced records, and has lost them.
//   - Exactly at such a base offset, as in the example: records are lost if the file of an earlier segment is cut short.
func (ld *loader) emptySegmentsHideLoss(list []*segment, firstEmpty int) (bool, error) {
	point := ld.options.RecoveryPoint
	pointIndex := indexOfSegment(list, point)
	if pointIndex < firstEmpty {
		return false, nil
	}
	if list[pointIndex].base < point {
		return true, nil
	}
	// Look at the files. A hole would prove nothing, because compaction leaves holes too.
	lastWithData := firstEmpty - 1
	for _, s := range list[lastWithData:pointIndex] {
		short, err := s.isShort()
		if err != nil {
			return false, err
		}
		if short {
			return true, nil
		}
	}
	return false, nil
}

// reportShortLog reports a log that ends below its checkpoints, unless the last stop explains that, or the recovery has reported it.
func (ld *loader) reportShortLog() {
	l, o := ld.log, ld.options
	reached := o.RecoveryPoint
	if o.lostNothing() {
		reached = max(reached, o.HighWatermark)
	}
	if l.EndOffset() >= reached || l.LostBelow() > 0 {
		return
	}
	d := l.segments.active().missingEnd(l.EndOffset(), reached)
	d.Found = time.Now()
	l.reportEnded(*d, replicastatus.DamageRemoved, "the log copies the missing records from other replicas, if they have them")
}

// isShort reports whether the file of a synced segment ends inside a batch, or before a batch that an index names.
func (s *segment) isShort() (bool, error) {
	last, whole, err := s.findLastBatch()
	if err != nil {
		return false, err
	}
	newest, err := s.indexes().times.last()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	hasEntry := newest.timestamp > 0 // not so if the time index is missing or empty
	indexNamesLaterBatch := hasEntry && newest.offset > last.last
	return !whole || indexNamesLaterBatch, nil
}

// findLastBatch returns the header of the last batch. It starts from the last entry of the offset index. whole is false if the
// file ends inside a batch, or before the batch of that entry. Without a batch, the header has size 0, and ends before the segment.
func (s *segment) findLastBatch() (last header, whole bool, err error) {
	last = header{last: s.base - 1}
	size := s.size.Load()
	if size == 0 {
		return last, true, nil
	}
	_, from, err := s.indexes().offsets.lookup(math.MaxInt64) // from is the position of the last indexed batch
	if errors.Is(err, fs.ErrNotExist) {
		from = 0 // without an index, read from the beginning; the recovery rebuilds the index later
		err = nil
	}
	if err != nil || from < 0 || from >= size { // the file ends before the last indexed batch
		return last, false, err
	}
	err = s.file.eachHeader(from, size, func(h header) { last = h })
	return last, err == nil && last.position+last.size == size, unlessBadBatch(err)
}
