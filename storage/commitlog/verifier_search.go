package commitlog

import (
	"math"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file finds the batch at which a verifier begins, or goes on after damage. The offset index may be damaged too, so an entry
// counts only if the batches agree with it.

// maxIndexSteps is how many entries a search tries before it begins at the start of the segment. They fill two sectors.
const maxIndexSteps = 1024

// verifyAt returns a verifier that begins at or before the first batch that ends at or after an offset.
func (v *view) verifyAt(offset int64) (*verifier, error) {
	if offset <= v.segment.base {
		return v.verifyFrom(0, v.segment.base), nil
	}
	below := offset
	for range maxIndexSteps {
		last, position, err := v.segment.indexes().offsets.lookup(below)
		if err != nil {
			return nil, err
		}
		if position == 0 || last <= v.segment.base {
			break
		}
		start, ok, err := v.followEntry(last, position, offset)
		if err != nil {
			return nil, err
		}
		if ok {
			return v.verifyFrom(start.position, start.base), nil
		}
		below = last - 1
	}
	return v.verifyFrom(0, v.segment.base), nil
}

// followEntry returns the batch at which a check for an offset can begin. last and position are an entry of the offset index.
//
// If the headers from there on have no hole, it is the batch with the offset, so that the earlier ones need not be read. Otherwise it
// is the entry's batch, unless that may have the offset itself: nothing would confirm its base offset.
func (v *view) followEntry(last, position, offset int64) (start header, ok bool, err error) {
	if position < 0 || position >= v.size {
		return header{}, false, nil
	}
	sc := scan(v.file, position, v.size)
	defer sc.close()
	first, more, err := sc.next()
	if !more || first.last > last || first.base < v.segment.base {
		return header{}, false, unlessBadBatch(err)
	}
	isConfirmed := false
	for h := first; more; {
		isConfirmed = isConfirmed || h.last == last
		if h.last >= offset && isConfirmed {
			return h, true, nil
		}
		next := h.nextOffset()
		h, more, err = sc.next()
		more = more && h.base == next && next <= offset
	}
	return first, first.last < offset, unlessBadBatch(err)
}

func unlessBadBatch(err error) error {
	if isBadBatch(err) {
		return nil
	}
	return err
}

// entryMatches reports whether an entry of the offset index with this last offset fits the batch h at its position. Kafka 3.9 makes one
// entry for all batches of an append, with the position of the first and the offset of the last.
func (v *view) entryMatches(h header, last int64) (bool, error) {
	if last <= h.last {
		return last == h.last, nil
	}
	sc := scan(v.file, h.position+h.size, v.size)
	defer sc.close()
	for {
		later, more, err := sc.next()
		if !more {
			return false, unlessBadBatch(err)
		}
		if later.last >= last {
			return later.last == last && v.hasNoEntryUpTo(h.position, later.position), nil
		}
	}
}

// hasNoEntryUpTo reports whether the entry for a position is the last one up to a later position.
func (v *view) hasNoEntryUpTo(position, later int64) bool {
	last, err := v.segment.indexes().offsets.positionAtOrBefore(later)
	return err == nil && last == position
}

// lastIndexedOffset returns the highest offset that the offset index or the time index names, or −1.
func (s *segment) lastIndexedOffset() (int64, error) {
	indexed := int64(-1)
	last, position, err := s.indexes().offsets.lookup(math.MaxInt64)
	if err != nil {
		return -1, err
	}
	if position > 0 {
		indexed = last
	}
	newest, err := s.indexes().times.last()
	if newest.timestamp > 0 {
		indexed = max(indexed, newest.offset)
	}
	return indexed, err
}

// findIntactAfter finds the first batch after a damaged one. Usually the damaged batch still has the right length.
func (v *verifier) findIntactAfter(position int64) (h header, found bool, err error) {
	damaged, hasLength, err := v.headerAt(position)
	if err != nil {
		return header{}, false, err
	}
	if hasLength {
		if h, found, err := v.intactAt(position + damaged.size); found || err != nil {
			return h, found, err
		}
	}
	return v.searchIntact(position + 1)
}

// searchIntact tries each position from one on.
func (v *verifier) searchIntact(from int64) (h header, found bool, err error) {
	fileSize, err := v.file.Size()
	if err != nil {
		return header{}, false, err
	}
	end := min(v.size, fileSize)
	window := make([]byte, min(verifierChunk, max(end-from, 0)))
	for ; from+legacyHeader <= end; from += int64(len(window) - legacyHeader + 1) {
		window = window[:min(int64(len(window)), end-from)]
		if err := readPadded(v.file, window, from); err != nil {
			return header{}, false, err
		}
		for i := 0; i+legacyHeader <= len(window); i++ {
			if wire.Int32(window[i+posSize:]) < minLegacy0 || window[i+posMagic] > 2 || !v.isAhead(wire.Int64(window[i:])) {
				continue
			}
			if h, found, err := v.followedIntactAt(from + int64(i)); found || err != nil {
				return h, found, err
			}
		}
	}
	return header{}, false, nil
}

// isAhead reports whether a later batch of the segment can have an offset.
func (v *verifier) isAhead(offset int64) bool {
	return offset >= v.offset && offset < v.limit && fits(v.segment.base, offset)
}

// followedIntactAt is intactAt for a position that is only a guess. A record can contain a whole batch. But such a batch is followed
// by the rest of its record, and not by another header or the end of the segment.
func (v *verifier) followedIntactAt(position int64) (h header, found bool, err error) {
	h, ok, err := v.headerAt(position)
	if !ok {
		return header{}, false, err
	}
	if end := position + h.size; end < v.size {
		if after, ok, err := v.headerAt(end); !ok || after.base <= h.last {
			return header{}, false, err
		}
	}
	return v.intactAt(position)
}

// sectorSize is the least that a disk loses at once, apart from single bits.
const sectorSize = 512

// intactAt returns the batch at a position, if it has later offsets than the damage and the right checksum.
func (v *verifier) intactAt(position int64) (h header, found bool, err error) {
	h, ok, err := v.headerAt(position)
	if !ok || h.base == v.offset || !v.isAhead(h.base) || !v.isAhead(h.last) {
		return header{}, false, err
	}
	// The damage may reach into the base offset, which only the next batch confirms. Compaction explains a hole there. But a sector
	// that ends inside the field is the likelier cause.
	after, hasAfter, err := v.headerAt(position + h.size)
	isSuspect := !v.mayHaveHoles(v.segment) || position%sectorSize > sectorSize-posSize
	if err != nil || hasAfter && after.followsHole(h.nextOffset()) && isSuspect {
		return header{}, false, err
	}
	err = checkCRCInFile(v.file, position, h.size)
	return h, err == nil, unlessBadBatch(err)
}
