package reader

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// lease lends a range of downloaded batches to a response, without a copy.
//
// The cache keeps the lent bytes as long as the response is being sent. If the client stops reading for the duration idleAfter,
// the cache may evict them. When the client goes on, the lease downloads them again, into a "private" run of its own
// (lease_reload.go).
//
// A lease implements commitlog.Source. One goroutine at a time uses it. The cache's lock guards the fields.
type lease struct {
	cache      *cache
	run        *run
	layout     *layout
	start, end mark  // the range that is lent
	readOffset int64 // the offset of the read that has created the lease
	partial    bool  // the caller might use only the first batch, so Release must not mark the range as consumed

	// The cache must keep the bytes from heldPosition on. It begins at start. A reload sets it to the byte that is needed then, and a
	// read of earlier bytes lowers it again.
	heldPosition int64
	usedAt       time.Time
	lending      bool // Lend is running its callback
	sent         bool // the last byte was read
	private      bool // run was created by reload, for this lease
}

func (c *cache) lease(r *run, start, end mark, partial bool) *lease {
	l := &lease{
		cache:        c,
		run:          r,
		layout:       r.layout,
		start:        start,
		end:          end,
		readOffset:   r.lastReadOffset,
		partial:      partial,
		heldPosition: start.position,
		usedAt:       r.usedAt,
	}
	r.leases = append(r.leases, l)
	return l
}

// ReadAt copies the bytes at a position of the segment.
func (l *lease) ReadAt(p []byte, position int64) (n int, err error) {
	for n < len(p) && err == nil {
		err = l.Lend(position+int64(n), len(p)-n, func(b []byte) { n += copy(p[n:], b) })
	}
	return n, err
}

// Lend calls use with up to n bytes at a position of the segment. use must not block. Lend itself waits only if the bytes were
// evicted.
func (l *lease) Lend(position int64, n int, use func([]byte)) error {
	if position < l.start.position || position >= l.end.position {
		return io.EOF
	}
	b, err := l.beginLending(position, n)
	if err != nil {
		return err
	}
	defer l.endLending()
	use(b)
	return nil
}

// beginLending returns up to n bytes at a position. The cache does not evict them before endLending.
func (l *lease) beginLending(position int64, n int) ([]byte, error) {
	c := l.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if !l.has(position) {
		if err := l.reload(position); err != nil {
			return nil, fmt.Errorf("read %v again for a slow client: %w", l.run.segment, err)
		}
	}
	b := l.run.piece(position, min(position+int64(n), l.end.position, l.run.checkedEnd().position))
	c.recordUse(l.run)
	l.heldPosition = min(l.heldPosition, position) // after a reload, the caller may still go back to earlier bytes
	l.usedAt = l.run.usedAt
	l.lending = true
	l.sent = l.sent || position+int64(len(b)) == l.end.position
	return b, nil
}

func (l *lease) endLending() {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	l.lending = false
}

// has reports whether the lease's run can serve the byte at position: it is in memory, and its batch has passed the checks for damage.
func (l *lease) has(position int64) bool {
	return position >= l.run.firstMark().position && position < l.run.checkedEnd().position
}

func (l *lease) leaveRun() {
	l.run.leases = slices.DeleteFunc(l.run.leases, func(other *lease) bool { return other == l })
}

// Clone implements commitlog.Source. It returns a second lease on the same range, which must be released separately.
func (l *lease) Clone() commitlog.Source {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	clone := *l
	clone.private = false // a private run belongs to the original
	l.run.leases = append(l.run.leases, &clone)
	return &clone
}

// Release ends the lease. If the whole range was sent, it marks the range as consumed.
func (l *lease) Release() {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	l.leaveRun()
	// A cursor tells the cache where this consumer will read next.
	switch cursors := &l.run.partition.cursors; {
	case l.partial:
		cursors.move(l.readOffset, cursor{first: l.readOffset, last: l.end.offset, movedAt: l.usedAt})
	case l.sent:
		cursors.move(l.readOffset, cursor{first: l.end.offset, last: l.end.offset, movedAt: l.usedAt})
		l.markConsumed()
	}
	l.cache.startQueuedLoads() // they may have waited for the lease's memory
}

// markConsumed moves the run's consumerMark to the end of the lease. That mark says how far the run has been read, and the cache may
// free the batches before it.
func (l *lease) markConsumed() {
	r := l.run
	if !l.private && r.consumerMark != l.start { // a later read has moved the mark
		return
	}
	if !l.has(l.end.position - 1) { // after an eviction, l.end may lie outside of the run
		return
	}
	r.lastReadOffset = l.end.offset
	r.consumerMark = l.end
}
