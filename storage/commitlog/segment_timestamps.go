package commitlog

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A segment caches two timestamps. Retention and searches by time need its greatest one, and segment.ms counts from that of its first
// batch. A segment that was loaded from the disk reads them when they are first needed.

// maxTimestampSoFar returns the greatest timestamp in the segment and the last offset of its
// batch. For a loaded segment, this is the last entry of the time index. If that is empty, the
// batches are read.
func (s *segment) maxTimestampSoFar() (timestampOffset, error) {
	s.maxTimestampMu.Lock()
	defer s.maxTimestampMu.Unlock()
	if !s.maxTimestampKnown {
		last, err := s.indexes().times.last()
		if err == nil && last.timestamp < 0 { // the index is empty
			err = s.file.eachHeader(0, s.size.Load(), func(h header) {
				if h.maxTimestamp > last.timestamp {
					last = timestampOffset{h.maxTimestamp, h.last}
				}
			})
		}
		if err != nil && !errors.Is(err, kerr.CorruptMessage) { // at a damaged batch, use the greatest timestamp so far
			return timestampOffset{}, err
		}
		s.maxTimestamp = last
		s.maxTimestampKnown = true
	}
	return s.maxTimestamp, nil
}

func (s *segment) setMaxTimestamp(st timestampOffset) {
	s.maxTimestampMu.Lock()
	s.maxTimestamp = st
	s.maxTimestampKnown = true
	s.maxTimestampMu.Unlock()
}

// raiseMaxTimestamp updates the segment's greatest timestamp for the batch h. The caller passes the
// current value in greatest, and gets the new one.
func (s *segment) raiseMaxTimestamp(greatest timestampOffset, h header) timestampOffset {
	if h.maxTimestamp > greatest.timestamp {
		greatest = timestampOffset{h.maxTimestamp, h.last}
		s.setMaxTimestamp(greatest)
	}
	return greatest
}

// findMaxTimestamp sets the greatest timestamp of a truncated segment. It is that of the last entry
// of the time index, unless a later batch has a greater one.
func (s *segment) findMaxTimestamp(size int64) error {
	greatest, err := s.indexes().times.last()
	if err != nil {
		return err
	}
	_, from, err := s.indexes().offsets.lookup(greatest.offset)
	if err != nil {
		return err
	}
	s.setMaxTimestamp(greatest)
	s.timestampProof.Store(unproven)
	return unlessBadBatch(s.file.eachHeader(max(from, 0), size, func(h header) { greatest = s.raiseMaxTimestamp(greatest, h) }))
}

// firstTimestamp returns the timestamp from which segment.ms counts; ok is false if the segment
// is empty.
func (s *segment) firstTimestamp() (ts int64, ok bool, err error) {
	if s.size.Load() == 0 {
		return 0, false, nil
	}
	if !s.firstBatchTimestampKnown {
		h, found, err := s.headerAtPosition(0, s.size.Load())
		if !found { // a damaged batch must not stop appends
			return 0, false, unlessBadBatch(err)
		}
		s.firstBatchTimestamp = h.maxTimestamp
		s.firstBatchTimestampKnown = true
	}
	return s.firstBatchTimestamp, true, nil
}
