package logdump

// cursor walks through the batch headers of the segment to which an index belongs. The entries of an index ascend, so it only moves
// forward.
type cursor struct {
	log   *fileReader // nil if the segment is missing or damaged; the index is then checked without it
	batch header      // the current one; zero before the first
}

// hasSegment reports whether the segment exists, and seek has found no damage in it so far.
func (c *cursor) hasSegment() bool { return c.log != nil }

// seek advances to the first batch that satisfies accept, which may be the current one. It returns false if there is none,
// and also if the segment is missing or damaged. In these two cases the index is not to blame, so callers then check hasSegment.
func (c *cursor) seek(accept func(header) bool) (ok bool) {
	for c.log != nil && (c.batch.size == 0 || !accept(c.batch)) {
		h, problem := c.log.header(c.batch.end())
		if problem == cutOff && c.log.refreshSize() { // the file ended within the batch, but a running broker has appended since
			continue
		}
		if problem != "" {
			// It is normal that the batches end at the end of the file, or where only preallocated zeros follow.
			if c.batch.end() < c.log.size && !c.log.zerosFrom(c.batch.end()) {
				c.log = nil // the segment is damaged
			}
			return false
		}
		if h.magic < 2 { // the header of an old message lacks its first offset, so use the previous batch's last as a lower bound
			h.base = c.batch.last // 0 before the first batch, which is a lower bound too
		}
		c.batch = h
	}
	return c.log != nil
}

// seekOffsetFrom reports whether a batch begins exactly at position, and a read from there reaches offset.
func (c *cursor) seekOffsetFrom(position, offset int64) bool {
	if !c.seek(func(h header) bool { return h.position >= position }) {
		return false
	}
	if c.batch.position != position || c.batch.base > offset {
		return false
	}
	return c.seek(func(h header) bool { return h.last >= offset })
}
