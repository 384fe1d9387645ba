package reader

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A cursor says where a consumer reads next, so that the cache can keep the batches that a slower consumer will soon need.

// maxCursors bounds the cursors of a partition. Only the lowest one matters.
const maxCursors = 16

// cursor is the range of offsets, from first to last, in which a consumer's next read begins. The two differ if the consumer may have
// used only a part of its last read.
type cursor struct {
	first, last int64
	movedAt     time.Time
}

// cursors has a cursor for each recent consumer of a partition. A read does not name its consumer. It belongs to a cursor that has its
// offset, and otherwise comes from a new consumer.
type cursors []cursor

// move replaces the cursor of the consumer that has read at an offset.
func (all *cursors) move(readOffset int64, to cursor) {
	*all = slices.DeleteFunc(*all, func(c cursor) bool { return c.isGone(to.movedAt) })
	if i := slices.IndexFunc(*all, func(c cursor) bool { return c.first <= readOffset && readOffset <= c.last }); i >= 0 {
		(*all)[i] = to
		return
	}
	*all = append(*all, to)
	if len(*all) > maxCursors {
		slices.SortFunc(*all, func(a, b cursor) int { return cmp.Compare(a.first, b.first) })
		*all = (*all)[:maxCursors]
	}
}

// lowestOffset returns the lowest offset that a recent consumer will read, or math.MaxInt64 if there is none.
func (all cursors) lowestOffset(now time.Time) int64 {
	lowest := int64(math.MaxInt64)
	for _, c := range all {
		if !c.isGone(now) {
			lowest = min(lowest, c.first)
		}
	}
	return lowest
}

func (c cursor) isGone(now time.Time) bool { return now.Sub(c.movedAt) >= goneAfter }
