package commitlog

import (
	"errors"
	"io"
)

// The last entry of a time index says how new its segment is. Retention deletes by it, and a search by time skips segments by it.
// This file compares that entry with the batches, for a segment from before the broker's start.

// confirmMaxTimestamp returns the greatest timestamp of a segment, after it has read all batches that could have a greater one. It
// reads them only once. The error wraps ErrDamaged if the index or one of these batches is damaged. The caller should not hold mu.
func (c *core) confirmMaxTimestamp(s *segment) (timestampOffset, error) {
	if s.timestampProof.Load() < provenByAll {
		if err := c.reportFrom(s, (*view).checkMaxTimestamp); err != nil {
			return timestampOffset{}, err
		}
	}
	return s.maxTimestampSoFar()
}

// likelyMaxTimestamp is confirmMaxTimestamp for a request, which cannot wait for a whole segment. It reads only the batch of the last
// entry, and the last batch.
func (c *core) likelyMaxTimestamp(s *segment) (timestampOffset, error) {
	if s.timestampProof.Load() == unproven {
		if err := c.reportFrom(s, (*view).sampleMaxTimestamp); err != nil {
			return timestampOffset{}, err
		}
	}
	return s.maxTimestampSoFar()
}

// The values of segment.timestampProof, which says how far batches have confirmed the segment's greatest timestamp.
const (
	unproven = iota
	provenBySample
	provenByAll
)

// reportFrom runs a check on a view of a segment, and reports what it finds.
func (c *core) reportFrom(s *segment, check func(*view) (*damage, error)) error {
	v, err := c.openView(s)
	if err != nil {
		return err
	}
	defer v.close()
	d, err := check(&v)
	if d == nil || err != nil {
		return err
	}
	return v.report(d)
}

func (v *view) checkMaxTimestamp() (*damage, error) {
	if v.segment.timestampProof.Load() == provenByAll {
		return nil, nil
	}
	greatest, err := v.segment.maxTimestampSoFar()
	if err != nil {
		return nil, err
	}
	d, err := v.compareMaxTimestamp(greatest, offsetRange{greatest.offset, v.limit})
	if d == nil && err == nil {
		v.segment.timestampProof.Store(provenByAll)
	}
	return d, err
}

func (v *view) sampleMaxTimestamp() (*damage, error) {
	greatest, err := v.segment.maxTimestampSoFar()
	if err != nil {
		return nil, err
	}
	for _, offset := range []int64{greatest.offset, v.limit - 1} {
		d, err := v.compareMaxTimestamp(greatest, offsetRange{offset, offset + 1})
		if err != nil || d != nil && d.Kind == badIndex { // a damaged batch proves nothing against the index
			return d, err
		}
	}
	v.segment.timestampProof.CompareAndSwap(unproven, provenBySample)
	return nil, nil
}

// compareMaxTimestamp compares the segment's greatest timestamp with the batches that have some offsets. The caller has read that
// timestamp after it opened the view, so it includes all batches of the view.
func (v *view) compareMaxTimestamp(greatest timestampOffset, offsets offsetRange) (*damage, error) {
	if greatest.offset < v.segment.base || greatest.timestamp >= 0 && v.isBeyond(greatest.offset) {
		return v.segment.timeEntryDamage(greatest), nil
	}
	from := max(offsets.from, v.offsets.localStart())
	batches, err := v.verifyAt(from)
	if err != nil {
		return nil, err
	}
	defer batches.release()
	for isFirst := true; isFirst || batches.offset < offsets.to; isFirst = false {
		p, err := batches.nextFrom(from)
		switch {
		case errors.Is(err, io.EOF):
			return nil, nil
		case err != nil:
			return nil, err
		case p.damage != nil:
			return p.damage, nil
		case isFirst && from == greatest.offset && !greatest.fits(p.header):
			return v.segment.timeEntryDamage(greatest), nil
		case p.maxTimestamp > greatest.timestamp && p.magic >= 2:
			return v.segment.indexDamage(timeSuffix, "it lacks the timestamp of offset %d", p.last), nil
		}
	}
	return nil, nil
}

// checkTimeEntry compares an entry of the time index with its batch.
func (v *view) checkTimeEntry(entry timestampOffset) (*damage, error) {
	if entry.timestamp < 0 || entry.offset >= v.limit && !v.isBeyond(entry.offset) { // there is no entry, or it belongs to a later append
		return nil, nil
	}
	p, err := v.pieceAt(entry.offset)
	if errors.Is(err, io.EOF) || err == nil && p.damage == nil && !entry.fits(p.header) {
		return v.segment.timeEntryDamage(entry), nil
	}
	return nil, err
}
