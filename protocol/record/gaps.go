package record

import "slices"

// OffsetGap is the range of offsets that one or more batches of [Gap] cover.
type OffsetGap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"` // the first offset after the gap
}

// Gaps lists gaps of one log. They are sorted, and do not touch each other.
type Gaps []OffsetGap

// Append adds a gap that follows all others.
func (gaps Gaps) Append(g OffsetGap) Gaps {
	if n := len(gaps); n > 0 && gaps[n-1].To == g.From {
		gaps[n-1].To = g.To
		return gaps
	}
	return append(gaps, g)
}

// Count returns how many of the offsets from "from" to below "to" are in gaps.
func (gaps Gaps) Count(from, to int64) (n int64) {
	for _, g := range gaps {
		n += max(min(g.To, to)-max(g.From, from), 0)
	}
	return n
}

// Between returns how many of the offsets from "from" to below "to" are in no gap, and so may have a record.
func (gaps Gaps) Between(from, to int64) int64 { return max(to-from, 0) - gaps.Count(from, to) }

// Skip returns offset, or the end of the gap that has it.
func (gaps Gaps) Skip(offset int64) int64 {
	for _, g := range gaps {
		if g.From <= offset && offset < g.To {
			return g.To
		}
	}
	return offset
}

// Shift returns the offset that is n offsets after from, or before it if n is negative. Offsets in gaps do not count.
func (gaps Gaps) Shift(from, n int64) int64 {
	to := from + n
	if n >= 0 {
		for _, g := range gaps {
			if g.To > from && max(g.From, from) < to {
				to += g.To - max(g.From, from)
			}
		}
		return to
	}
	for _, g := range slices.Backward(gaps) {
		if g.From < from && min(g.To, from) > to {
			to -= min(g.To, from) - g.From
		}
	}
	return to
}
