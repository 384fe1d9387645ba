package commitlog

import (
	"errors"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file finds offsets by time, for ListOffsets. The searches normally take no lock, so retention, truncation or compaction
// may remove a segment while it is read. Such a search fails, and is repeated with the new list of segments (retryIfReplaced).

// OffsetForTimestamp finds the first record from the local start offset to upTo (exclusive) whose
// timestamp is ≥ ts, in ms. It returns the record's offset, timestamp and leader epoch. The
// offset is −1 if there is none.
func (rd *Reader) OffsetForTimestamp(ts, upTo int64) (offset, timestamp int64, leaderEpoch int32, err error) {
	r := notFound
	err = rd.segments.retryIfReplaced(func(list []*segment) (err error) {
		r, err = rd.findTimeInSegments(list, ts, rd.offsets.localStart(), upTo)
		return err
	})
	if err != nil {
		return -1, -1, -1, rd.status.storageError("looking up a timestamp", err)
	}
	return r.offset, r.timestamp, r.epoch, nil
}

// findTimeInSegments finds the first record in [start, upTo) with timestamp ≥ ts.
func (rd *Reader) findTimeInSegments(list []*segment, ts, start, upTo int64) (foundRecord, error) {
	for _, s := range segmentsFrom(list, start) {
		if s.base >= upTo {
			break
		}
		newest, err := rd.likelyMaxTimestamp(s)
		if err != nil {
			return notFound, err
		}
		if newest.timestamp < ts { // all records of the segment are too old
			continue
		}
		r, err := rd.findTime(s, ts, start, upTo)
		if err != nil || r != notFound {
			return r, err
		}
	}
	return notFound, nil
}

// findTime does that search in one segment.
func (rd *Reader) findTime(s *segment, ts, start, upTo int64) (foundRecord, error) {
	var from timestampOffset // all batches before from.offset are older than ts
	err := rd.reportFrom(s, func(v *view) (_ *damage, err error) {
		if from, err = s.indexes().times.lookup(ts); err != nil {
			return nil, err
		}
		return v.checkTimeEntry(from)
	})
	if err != nil {
		return notFound, err
	}
	mayHaveIt := func(h header) bool { return h.maxTimestamp >= ts }
	matches := func(offset, timestamp int64) bool { return timestamp >= ts && offset >= start && offset < upTo }
	return rd.findRecord(s, max(from.offset, start), upTo, mayHaveIt, matches)
}

// MaxTimestampOffset finds the record with the greatest timestamp, or the first of several
// (KIP-734). The offset is −1 if no record has a timestamp.
func (rd *Reader) MaxTimestampOffset() (offset, timestamp int64, leaderEpoch int32, err error) {
	s, logMax, err := rd.segmentWithMaxTimestamp()
	if err == nil && logMax.offset >= rd.offsets.end.Load() {
		// The timestamp belongs to an append that is still running. That append holds mu, so taking the lock waits for it.
		rd.mu.Lock()
		s, logMax, err = rd.segmentWithMaxTimestamp()
		rd.mu.Unlock()
	}
	if err != nil {
		return -1, -1, -1, rd.status.storageError("looking up the newest timestamp", err)
	}
	if s == nil {
		return -1, -1, -1, nil
	}
	hasIt := func(h header) bool { return h.maxTimestamp == logMax.timestamp }
	matches := func(_, timestamp int64) bool { return timestamp == logMax.timestamp }
	// logMax.offset is the last offset of the batch, but findRecord searches that batch from its first record.
	r, err := rd.findRecord(s, logMax.offset, rd.offsets.end.Load(), hasIt, matches)
	if errors.Is(err, errTruncated) || err != nil && rd.segments.dropped(s) {
		return rd.MaxTimestampOffset() // the segment was removed meanwhile, so search again
	}
	if err != nil {
		return -1, -1, -1, rd.status.storageError("looking up the newest timestamp", err)
	}
	return r.offset, r.timestamp, r.epoch, nil
}

// segmentWithMaxTimestamp returns the segment with the greatest timestamp of the log, or nil if no
// record has a timestamp. logMax has that timestamp, and the last offset of the first batch that has it.
func (rd *Reader) segmentWithMaxTimestamp() (s *segment, logMax timestampOffset, err error) {
	err = rd.segments.retryIfReplaced(func(list []*segment) error {
		s = nil
		logMax = timestampOffset{timestamp: record.NoTimestamp}
		for _, candidate := range segmentsFrom(list, rd.offsets.start.Load()) {
			segmentMax, err := rd.likelyMaxTimestamp(candidate)
			if err != nil {
				return err
			}
			if segmentMax.timestamp > logMax.timestamp {
				s = candidate
				logMax = segmentMax
			}
		}
		return nil
	})
	return s, logMax, err
}
