package cleaner

import (
	"log/slog"
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file plans the compaction of a log. Only sealed segments, that is all but the active one, are compacted.

// candidate is a log that may be compacted.
type candidate struct {
	log *commitlog.Log
	// firstDirty is the first offset that was never compacted. limit is the base offset of the
	// first segment that compaction must leave alone.
	firstDirty, limit int64
	clean, dirty      int64 // bytes before firstDirty, and from there to limit
	// overdue: a record in the dirty part is older than max.compaction.lag.ms.
	overdue bool
}

func (c candidate) ratio() float64 { return float64(c.dirty) / float64(max(c.clean+c.dirty, 1)) }

func (c candidate) shouldCompact(cfg *config.Topic) bool {
	return c.dirty > 0 && (c.overdue || c.ratio() > cfg.MinCleanableDirtyRatio)
}

// examine finds out what can be compacted in a log. It reads offsets and sizes, and timestamps
// only if the topic has compaction lags.
func examine(log *commitlog.Log, now time.Time, logger *slog.Logger) (candidate, error) {
	cfg := log.Config()
	c := candidate{log: log, firstDirty: firstDirty(log, cfg, logger)}
	sealed := log.Sealed()
	if len(sealed) == 0 {
		c.limit = c.firstDirty
		return c, nil
	}
	dirty := segmentsFrom(sealed, c.firstDirty)
	// Compaction must end before the last stable offset, the active segment, and records that are too young.
	limit := min(log.LastStableOffset(), sealed[len(sealed)-1].NextOffset)
	limit, err := limitByMinLag(limit, dirty, now, cfg)
	if err != nil {
		return c, err
	}
	c.limit = segmentBase(sealed, max(limit, c.firstDirty)) // rounds down, because only whole segments are compacted
	c.clean = sizeBelow(sealed, c.firstDirty)
	if c.firstDirty < c.limit {
		c.dirty = sizeBelow(dirty, c.limit)
	}
	c.overdue, err = overdue(dirty, now, cfg)
	return c, err
}

// limitByMinLag lowers limit to the first segment that has a record younger than min.compaction.lag.ms.
func limitByMinLag(limit int64, dirty []commitlog.Sealed, now time.Time, cfg *config.Topic) (int64, error) {
	if cfg.MinCompactionLagMS <= 0 {
		return limit, nil
	}
	for _, s := range dirty {
		newest, err := s.NewestTimestamp()
		if err != nil {
			return 0, err
		}
		if newest > now.UnixMilli()-cfg.MinCompactionLagMS {
			return min(limit, s.BaseOffset), nil
		}
	}
	return limit, nil
}

// sizeBelow returns the size of the segments that begin below offset.
func sizeBelow(sealed []commitlog.Sealed, offset int64) (bytes int64) {
	for _, s := range sealed {
		if s.BaseOffset < offset {
			bytes += s.Size
		}
	}
	return bytes
}

// firstDirty returns the log's cleaned offset, or its start offset if it was never compacted. A cleaned offset outside of the log
// is reset to the start offset.
func firstDirty(log *commitlog.Log, cfg *config.Topic, logger *slog.Logger) int64 {
	cleaned := log.Compactor.CleanedOffset()
	start := log.StartOffset()
	end := log.EndOffset()
	switch {
	case cleaned < 0:
		return start
	case cleaned >= start && cleaned <= end:
		return cleaned
	case cleaned < start && cfg.Delete:
		// Retention has deleted the records up to the cleaned offset. That is normal, so it is reset without a warning.
	default:
		logger.Warn("a log is compacted again from its start, because its cleaned offset is outside of the log",
			"partition", log.Partition().String(), "cleaned", cleaned, "start", start, "end", end)
	}
	log.Compactor.ResetCleanedOffset(start)
	return start
}

// overdue reports whether any of the segments begins with a batch that is older than max.compaction.lag.ms.
func overdue(sealed []commitlog.Sealed, now time.Time, cfg *config.Topic) (bool, error) {
	if cfg.MaxCompactionLagMS == math.MaxInt64 {
		return false, nil
	}
	for _, s := range sealed {
		first, err := s.FirstTimestamp()
		if err != nil {
			return false, err
		}
		hasTimestamp := first > 0
		if hasTimestamp && first < now.UnixMilli()-max(cfg.MaxCompactionLagMS, 0) {
			return true, nil
		}
	}
	return false, nil
}

// segmentsFrom returns the segment that contains offset, and all later ones.
func segmentsFrom(sealed []commitlog.Sealed, offset int64) []commitlog.Sealed {
	for len(sealed) > 0 && sealed[0].NextOffset <= offset {
		sealed = sealed[1:]
	}
	return sealed
}

// segmentBase returns the base offset of the segment that contains offset, or of the active
// segment for higher offsets.
func segmentBase(sealed []commitlog.Sealed, offset int64) int64 {
	if at := segmentsFrom(sealed, offset); len(at) > 0 {
		return at[0].BaseOffset
	}
	return sealed[len(sealed)-1].NextOffset
}

// group divides the segments below end into groups. Each group becomes one segment, so that
// segments do not become smaller and smaller. A group is limited by segment.bytes, by the size
// of an index, and by its range of offsets: an index stores each offset as an int32 relative to the segment's base offset.
func group(sealed []commitlog.Sealed, end int64, cfg *config.Topic) ([][]commitlog.Sealed, error) {
	var groups [][]commitlog.Sealed
	var size, offsetIndexes, timeIndexes int64 // the bytes in the last group
	for i, s := range sealed {
		if s.BaseOffset >= end {
			break
		}
		offsetIndex, timeIndex, err := s.IndexBytes()
		if err != nil {
			return nil, err
		}
		fitsSegment := size+s.Size <= int64(cfg.SegmentBytes)
		fitsIndexes := max(offsetIndexes+offsetIndex, timeIndexes+timeIndex) <= int64(cfg.SegmentIndexBytes)
		fits := i > 0 && fitsSegment && fitsIndexes // the segment can join the last group
		if fits && s.Size > 0 {                     // an empty segment adds no offsets
			groupBase := groups[len(groups)-1][0].BaseOffset
			fits = s.NextOffset-1-groupBase <= math.MaxInt32
		}
		if !fits {
			groups = append(groups, nil)
			size = 0
			offsetIndexes = 0
			timeIndexes = 0
		}
		last := &groups[len(groups)-1]
		*last = append(*last, s)
		size += s.Size
		offsetIndexes += offsetIndex
		timeIndexes += timeIndex
	}
	return groups, nil
}
