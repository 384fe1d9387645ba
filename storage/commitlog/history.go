package commitlog

import (
	"math"
)

// history says which leaders wrote which part of a log.
type history struct {
	start, end int64
	epochs     []epochStart
}

// history returns the leader epochs, together with the range of offsets from start to the log's end.
func (m *Metadata) history(start int64) history {
	entries, end := m.epochsAndEnd()
	return history{start: start, end: end, epochs: entries}
}

func (h history) isEmpty() bool { return h.start == h.end }

// epochAt returns the leader epoch of an offset, or −1, and the offset up to which it is the same.
func (h history) epochAt(offset int64) (epoch int32, until int64) {
	epoch = -1
	for _, e := range h.epochs {
		if e.offset > offset {
			return epoch, e.offset
		}
		epoch = e.epoch
	}
	return epoch, math.MaxInt64
}

// commonEnd returns the offset up to which two logs of a partition have the same records. For each offset:
//
//   - If both logs know its leader epoch, the records are the same if the epochs are.
//   - If neither log knows the epoch, the records are the same if the offset is below committed, the high watermark.
//   - If only one log knows the epoch, the records count as different. That log may have been truncated and written again.
func commonEnd(a, b history, committed int64) int64 {
	end := min(a.end, b.end)
	for at := max(a.start, b.start); at < end; {
		epochA, untilA := a.epochAt(at)
		epochB, untilB := b.epochAt(at)
		next := min(untilA, untilB, end)
		switch {
		case epochA != epochB:
			return at
		case epochA < 0 && committed < next:
			return max(at, committed)
		}
		at = next
	}
	return end
}
