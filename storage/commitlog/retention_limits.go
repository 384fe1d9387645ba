package commitlog

import (
	"time"
)

// This file decides which segments have expired. A decision counts only if the caller holds the log's locks; see also proveAges.

// retentionLimits limit the segments on the disk.
type retentionLimits struct {
	ms, bytes int64 // negative: no limit
	tiered    bool  // the log uploads its segments, so its local.retention.* settings apply
}

// isExceededAt reports whether a time in ms is older than the time limit.
func (l retentionLimits) isExceededAt(ms int64, now time.Time) bool {
	return l.ms >= 0 && now.UnixMilli()-ms > l.ms
}

// ignoresTimestamp reports whether the file's time counts instead of a timestamp. That is so for records without one. And in a tiered
// log, a timestamp in the future must not keep an uploaded segment on the disk.
func (l retentionLimits) ignoresTimestamp(ms int64, now time.Time) bool {
	return ms < 0 || l.tiered && ms > now.UnixMilli()
}

func (r *Retention) limits() retentionLimits {
	cfg := r.cfg.Load()
	tiered := r.tier.tierState.enabledWith(cfg)
	switch {
	case !cfg.Delete:
		return retentionLimits{ms: -1, bytes: -1, tiered: tiered}
	case tiered:
		return retentionLimits{ms: cfg.LocalRetentionMS, bytes: cfg.LocalRetentionBytes, tiered: true}
	}
	return retentionLimits{ms: cfg.RetentionMS, bytes: cfg.RetentionBytes}
}

// expired returns how many segments at the beginning of the log are below the start offset or exceed the limits.
func (r *Retention) expired(limits retentionLimits, isTooOld ageCheck) (int, error) {
	list := r.segments.list()
	bytesAfter := r.segments.size() // in the loop: the size of the segments after s
	for i, s := range list {
		size := s.size.Load()
		bytesAfter -= size
		isActive := i == len(list)-1
		if isActive && size == 0 {
			return i, nil // it would only be replaced by another empty one
		}
		segmentEnd := r.offsets.end.Load()
		if !isActive {
			segmentEnd = list[i+1].base
		}
		if segmentEnd > r.offsets.highWatermark.Load() {
			return i, nil
		}
		// An active segment below the start offset normally stays until an append rolls it. A full disk refuses appends, so there
		// it is dropped now.
		isBelowStart := segmentEnd <= r.offsets.start.Load() && (!isActive || r.diskIsFull())
		exceedsSize := limits.bytes >= 0 && bytesAfter >= limits.bytes
		if isBelowStart || exceedsSize {
			continue
		}
		tooOld, err := isTooOld(s)
		if err != nil {
			return 0, err
		}
		if !tooOld {
			return i, nil
		}
	}
	return len(list), nil
}

func (r *Retention) diskIsFull() bool { return r.appender.space.Check(Ordinary, 0) != nil }

// looksTooOld reports whether the newest record of a segment is older than the time limit, if its time index is right.
func (r *Retention) looksTooOld(s *segment, limits retentionLimits, now time.Time) (bool, error) {
	if limits.ms < 0 {
		return false, nil
	}
	newest, err := s.maxTimestampSoFar()
	if err != nil {
		return false, err
	}
	ms := newest.timestamp
	if limits.ignoresTimestamp(ms, now) {
		info, err := r.dir.fs.Stat(s.file.path())
		if err != nil {
			return false, err
		}
		ms = info.ModTime().UnixMilli()
	}
	return limits.isExceededAt(ms, now), nil
}
