package commitlog

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// indexCheck compares the entries of a segment's three indexes with consecutive pieces of the segment.
type indexCheck struct {
	*view
	offsetEntries, timeEntries indexCursor
	txns                       txnCheck
	// checkedOffsets is the relative offset below which the time index is checked. It is −1 after damage.
	checkedOffsets int64
}

func (c *indexCheck) add(p piece) (*damage, error) {
	if p.damage != nil {
		c.checkedOffsets = -1
		c.txns.forget()
		return nil, nil
	}
	if d, err := c.checkOffsetEntries(p.header); d != nil || err != nil {
		return d, err
	}
	if d, err := c.checkTimeEntries(p.header); d != nil || err != nil {
		return d, err
	}
	return c.txns.add(c.segment, p)
}

// checkOffsetEntries checks the entries whose position lies in a batch.
func (c *indexCheck) checkOffsetEntries(h header) (*damage, error) {
	x := &c.segment.indexes().offsets
	for from := h.position; ; from++ {
		entry, err := c.offsetEntries.firstFrom(&x.indexFile, offsetEntryPosition, from)
		if entry == nil {
			return nil, err
		}
		last, position := x.parse(entry)
		if position >= h.position+h.size {
			return nil, nil
		}
		if matches, err := c.entryMatches(h, last); err != nil {
			return nil, err
		} else if !matches || position != h.position {
			return c.segment.indexDamage(indexSuffix, "no batch fits its entry for offset %d at position %d", last, position), nil
		}
	}
}

// checkTimeEntries checks the entries whose offset lies in a batch, or in the hole before it.
func (c *indexCheck) checkTimeEntries(h header) (*damage, error) {
	x := &c.segment.indexes().times
	from := c.checkedOffsets
	if from < 0 {
		from = h.base - c.segment.base
	}
	c.checkedOffsets = h.nextOffset() - c.segment.base
	for {
		raw, err := c.timeEntries.firstFrom(&x.indexFile, timeEntryOffset, from)
		if raw == nil {
			return nil, err
		}
		entry := x.parse(raw)
		if entry.offset > h.last {
			return nil, nil
		}
		if !entry.fits(h) {
			return c.segment.timeEntryDamage(entry), nil
		}
		from = timeEntryOffset(raw) + 1
	}
}

// fits reports whether an entry of the time index agrees with the first batch that ends at or after its offset.
func (t timestampOffset) fits(h header) bool {
	return h.magic < 2 || t.timestamp == h.maxTimestamp || t.timestamp <= 0
}

func (s *segment) timeEntryDamage(entry timestampOffset) *damage {
	return s.indexDamage(timeSuffix, "no batch fits its entry for offset %d with timestamp %d", entry.offset, entry.timestamp)
}

// checkIndexOrder checks that the entries of the offset index and the time index ascend, and lie within the segment.
func (v *view) checkIndexOrder() (*damage, error) {
	x := v.segment.indexes()
	offsets, err := x.offsets.bytes()
	if err != nil {
		return nil, err
	}
	previous := indexedBatch{last: v.segment.base - 1, position: -1}
	for raw := range slices.Chunk(offsets, offsetEntrySize) {
		last, position := x.offsets.parse(raw)
		if last <= previous.last || position <= previous.position || v.isBeyond(last) || position >= max(v.segment.size.Load(), 1) {
			return v.segment.indexDamage(indexSuffix, "its entry for offset %d at position %d is out of order", last, position), nil
		}
		previous = indexedBatch{last, position}
	}
	times, err := x.times.bytes()
	if err != nil {
		return nil, err
	}
	greatest := timestampOffset{record.NoTimestamp, v.segment.base - 1}
	for raw := range slices.Chunk(times, timeEntrySize) {
		entry := x.times.parse(raw)
		if entry.timestamp <= greatest.timestamp || entry.offset <= greatest.offset || v.isBeyond(entry.offset) {
			return v.segment.timeEntryDamage(entry), nil
		}
		greatest = entry
	}
	return nil, nil
}
