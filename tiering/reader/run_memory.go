package reader

import (
	"math"
	"time"
)

// This file frees the memory of a run. In ascending order, a run has these points: base, where its pages begin; firstMark(), its first
// batch; consumerMark, where the consumer reads; checkedEnd(), the end of the checked batches; and downloadedEnd.

// heldFrom returns the lowest position that an active lease still needs. A lease is active while its bytes are being used (l.lending),
// and until idleAfter has passed since its last use. Without an active lease, heldFrom returns math.MaxInt64 and false.
func (r *run) heldFrom(now time.Time) (position int64, held bool) {
	position = math.MaxInt64
	for _, l := range r.leases {
		if l.lending || now.Sub(l.usedAt) < idleAfter {
			position = min(position, l.heldPosition)
			held = true
		}
	}
	return position, held
}

// busy reports whether a goroutine or a response uses the run.
func (r *run) busy(now time.Time) bool {
	_, held := r.heldFrom(now)
	return held || r.loadTask.running || r.searchTask.running
}

// dropConsumed frees batches that the consumer has read and that no lease needs. It stops after about n bytes, and keeps the
// records from the offset keepFrom on.
func (r *run) dropConsumed(m *memory, n, keepFrom int64, now time.Time) {
	if len(r.pages) == 0 || r.consumerMark.position == r.firstMark().position {
		return
	}
	target := r.markThatFrees(n)
	if target.offset > keepFrom {
		target = r.marks[r.lastMarkWhere(func(m mark) bool { return m.offset <= keepFrom })]
	}
	r.moveFirstMark(target, now)

	// Free the pages before the new first mark. If no bytes remain, the partly used last page can go too. The run is then empty, so
	// firstMark() and checkedEnd() are the same mark.
	if r.firstMark().position == r.downloadedEnd && !r.loadTask.running {
		r.restartAt(m, r.checkedEnd())
		return
	}
	pages := (r.firstMark().position - r.base) / pageSize
	m.release(r.pages[:pages])
	r.base += pages * pageSize
	r.pages = r.pages[pages:]
}

// markThatFrees returns where the run must begin so that n bytes become free. Only whole pages can be freed, so it rounds n up to
// pages. The result is not later than consumerMark.
func (r *run) markThatFrees(n int64) mark {
	minPosition := r.base + pagesFor(n)*pageSize
	lastTooEarly := r.lastMarkWhere(func(m mark) bool { return m.position < minPosition })
	if i := lastTooEarly + 1; i < len(r.marks) && r.marks[i].position < r.consumerMark.position {
		return r.marks[i]
	}
	return r.consumerMark
}

// moveFirstMark makes the run begin at target. If a lease needs earlier bytes, the run begins at the last mark that keeps them.
func (r *run) moveFirstMark(target mark, now time.Time) {
	leasedFrom, _ := r.heldFrom(now)
	keepFrom := min(target.position, leasedFrom)
	i := r.lastMarkWhere(func(m mark) bool { return m.position <= keepFrom })
	r.marks = r.marks[i:]
	if keepFrom == target.position {
		r.marks[0] = target // target may lie between two listed marks, and then replaces the earlier one
	}
}

// dropUnchecked frees the bytes after the last checked batch. The caller makes sure that no load is running.
func (r *run) dropUnchecked(m *memory) {
	if !r.hasWholeBatch() {
		r.restartAt(m, r.checkedEnd())
		return
	}
	r.downloadedEnd = r.checkedEnd().position
	keep := pagesFor(r.downloadedEnd - r.base)
	m.release(r.pages[keep:])
	r.pages = r.pages[:keep]
}

// restartAt frees all pages, and makes the next load begin at the mark at. The caller makes sure that no load is running.
func (r *run) restartAt(m *memory, at mark) {
	// The next batch's length and txns serve to check the batches after checkedEnd(). They are useless if the run restarts at
	// another position, as it may in cache.evict.
	if at != r.checkedEnd() {
		r.forgetNextBatchLength()
		r.txns = txnTracker{}
	}
	m.release(r.pages)
	r.buffer = buffer{base: at.position}
	r.marks = []mark{at}
	r.consumerMark = at
	r.downloadedEnd = at.position
}

// setAbortedList replaces the list of aborted transactions, and updates the memory in use.
func (r *runAborts) setAbortedList(m *memory, aborted *abortedList) {
	const noPages = 0
	m.reserve(aborted.bytes()-r.abortedList.bytes(), noPages) // a negative amount gives memory back
	r.abortedList = aborted
}
