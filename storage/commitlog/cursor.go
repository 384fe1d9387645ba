package commitlog

import "time"

// Cursor remembers where a reader continues, so that its next read needs no search. It keeps no file
// open. It must not be used after a truncation. The zero value remembers nothing.
type Cursor struct {
	segment          *segment
	offset, position int64 // the next offset to read, and where its batch begins in the segment's file

	// The batches up to the position verifiedEnd have passed a check for damage at the time verifiedAt, which counts from clockBegan.
	verifiedEnd int64
	verifiedAt  time.Duration
}

// Cursor returns a cursor for a reader that has consumed the first pos bytes of the range, and wants offset next. The caller
// promises that the first batch which ends at or after offset begins at pos, or will be appended there.
func (r *Range) Cursor(offset int64, pos int) Cursor {
	c := Cursor{segment: r.segment, offset: offset, position: r.Pos + int64(pos), verifiedAt: r.verifiedAt}
	if r.verifiedAt != 0 {
		c.verifiedEnd = r.Pos + int64(r.Len)
	}
	return c
}

// verifiedAhead is how many bytes ReadAll checks at a time.
const verifiedAhead = 256 << 10

// ReadAll is Read for a reader that does not know how much it needs. The range has whole batches of one segment between the offsets
// from and upTo: all of them if they need no check, and otherwise at least one.
// If the cursor points to from, ReadAll does not search for the first batch. It then leaves the range's BaseOffset unset.
func (rd *Reader) ReadAll(c Cursor, from, upTo int64) (Range, error) {
	cursorFits := c.segment != nil && c.offset == from
	if cursorFits && rd.hasOffsets(from, upTo) {
		if r, ok := rd.readAt(c, upTo); ok {
			return r, nil
		}
	}
	return rd.readWithin(readLimits{from: from, upTo: upTo, maxBytes: verifiedAhead, minOne: true, wholeOnly: true})
}

// hasOffsets reports whether [from, upTo) is not empty, and lies within the log.
func (rd *Reader) hasOffsets(from, upTo int64) bool {
	return rd.offsets.start.Load() <= from && from < upTo && upTo <= rd.offsets.end.Load()
}

// readAt reads from the cursor's position. ok is false if the log no longer has the cursor's segment, or if no batches follow in it
// that can go out without another check.
// It is also false after an error. The caller then falls back to Read, which reports errors.
func (rd *Reader) readAt(c Cursor, upTo int64) (r Range, ok bool) {
	list := *rd.segments.current.Load()
	i, err := segmentOf(list, c.offset)
	if err != nil || list[i] != c.segment {
		return r, false
	}
	isNewest := rd.newest.has(c.offset)
	if !isNewest && time.Since(clockBegan)-c.verifiedAt >= newestFor {
		return r, false
	}
	limit, err := rd.sizeBelow(list, i, upTo) // the position at which the segment's batches below upTo end
	if isNewest {
		c.verifiedAt = 0
	} else {
		limit = min(limit, c.verifiedEnd)
	}
	if err != nil || limit <= c.position {
		return r, false
	}
	file, err := c.segment.file.acquire()
	if err != nil {
		return r, false
	}
	return Range{File: file, Pos: c.position, Len: int(limit - c.position), segment: c.segment, verifiedAt: c.verifiedAt}, true
}
