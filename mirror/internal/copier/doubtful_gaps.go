package copier

import (
	"slices"
	"time"
)

// doubtfulGaps describes the gaps in a copy's offsets where the source's compaction may have removed a tombstone or a transaction
// marker before it was copied. It has what the verifier needs to compare both logs.
type doubtfulGaps struct {
	lastReceivedAt time.Time
	count          int
	sourceEpoch    int32 // the source's leader epoch at the first gap; it shows the verifier whether the leader has changed since
	// A transaction's marker can get lost between two fetch responses. For example, one response brings a transaction's
	// batches up to offset 10. Compaction at the source then removes these batches and their marker at 11, so the next
	// response has a gap at 11. The verifier therefore checks the transactions that were open when a response with a
	// doubtful gap began. responseStarts has the first offsets of these responses.
	responseStarts []int64 // sorted
	mayLackStarts  bool    // responseStarts is incomplete, so every offset counts as a start
}

const (
	maxResponseStarts = 10_000
	// unknownEpoch differs from every leader epoch of a source, so the verifier assumes that the source's leader has changed.
	unknownEpoch = -2
)

// gap is a doubtful gap that is about to be appended.
type gap struct {
	sourceEpoch   int32
	responseStart int64 // the first offset of the fetch response that has the gap
	inTransaction bool  // a transaction is open in the copy
}

func (gaps *doubtfulGaps) add(g gap, now time.Time) {
	gaps.lastReceivedAt = now
	gaps.count++
	switch {
	case !g.inTransaction: // no marker can be missing
	case gaps.hasResponseStartIn(g.responseStart, g.responseStart): // it is recorded already
	case len(gaps.responseStarts) == maxResponseStarts:
		gaps.mayLackStarts = true
	default:
		gaps.responseStarts = append(gaps.responseStarts, g.responseStart)
	}
}

// hasResponseStartIn reports whether a response with a doubtful gap may have begun between the offsets from and to, inclusive.
func (gaps doubtfulGaps) hasResponseStartIn(from, to int64) bool {
	i, _ := slices.BinarySearch(gaps.responseStarts, from)
	return gaps.mayLackStarts || (i < len(gaps.responseStarts) && gaps.responseStarts[i] <= to)
}
