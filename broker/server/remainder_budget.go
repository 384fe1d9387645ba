package server

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// A large frame first takes memory step by step, as its bytes arrive. When the budget for such steps is used up, the frame waits for
// a second budget. From that one it takes the memory for all its remaining bytes, its "remainder", at once. This file has the second
// budget, and keeps slow clients from occupying it. frame_memory.go has the whole scheme.

// minSpeed is a minimum speed: a number of bytes in a period.
type minSpeed struct {
	bytes  int64
	period time.Duration
}

// remainderBudget has the memory for the rest of large frames. When a frame has waited longer than minSpeed.period for this memory, the
// budget closes the connections that hold some of it and send more slowly than minSpeed. It is safe for concurrent use.
type remainderBudget struct {
	*budget.Weighted
	minSpeed minSpeed

	readingMu sync.Mutex
	reading   map[*largeFrame]*progress // the incomplete frames that have this memory
	checked   time.Time                 // when lateFrames last checked the frames
}

// progress is what a remainderBudget knows about an incomplete frame.
type progress struct {
	conn   *conn
	held   int64 // its bytes of the budget
	seen   int64 // the bytes that it had received at seenAt
	seenAt time.Time
	late   bool // it was slower than the minimum speed in the period that ended at seenAt
}

// checksPerPeriod is how often the frames are checked in the period of the minimum speed.
const checksPerPeriod = 4

func newRemainderBudget(size int64, p minSpeed) *remainderBudget {
	return &remainderBudget{Weighted: budget.NewWeighted(size), minSpeed: p, reading: map[*largeFrame]*progress{}}
}

// acquireFor waits for n bytes for the rest of a frame, and calls closeLate periodically meanwhile. It returns the bytes that it
// has taken: n, or the whole budget if that is less. The caller calls endReading when the frame has arrived, and later releases
// the bytes.
func (b *remainderBudget) acquireFor(ctx context.Context, l *largeFrame, n int64) (int64, error) {
	got, err := b.AcquireChecking(ctx, n, b.minSpeed.period/checksPerPeriod, b.closeLate)
	if err != nil {
		return 0, err
	}
	b.readingMu.Lock()
	defer b.readingMu.Unlock()
	b.reading[l] = &progress{conn: l.conn, held: got, seen: l.received.Load(), seenAt: time.Now()}
	return got, nil
}

func (b *remainderBudget) endReading(l *largeFrame) {
	b.readingMu.Lock()
	defer b.readingMu.Unlock()
	delete(b.reading, l)
}

// closeLate closes connections that are slower than the minimum speed, until the first waiter can continue. It begins with those
// that hold the most memory.
func (b *remainderBudget) closeLate() {
	late := b.lateFrames()
	slices.SortFunc(late, func(a, b progress) int { return cmp.Compare(b.held, a.held) })
	needed := b.Needed(b.minSpeed.period) // the bytes that the first waiter lacks; 0 until it has waited for a whole period
	for _, p := range late {
		if needed <= 0 {
			return
		}
		needed -= p.held
		p.conn.closeWithReason("its large frame arrives too slowly, and other requests need the memory")
	}
}

// lateFrames returns the frames that are slower than the minimum speed. Each waiting frame calls it once in every checkInterval.
// It returns nothing if another one has just called it.
func (b *remainderBudget) lateFrames() (late []progress) {
	b.readingMu.Lock()
	defer b.readingMu.Unlock()
	now := time.Now()
	checkInterval := b.minSpeed.period / checksPerPeriod
	// Compare with only half the interval: two calls of the same waiter can be slightly less than checkInterval apart.
	if now.Sub(b.checked) < checkInterval/2 {
		return nil
	}
	b.checked = now
	for l, p := range b.reading {
		periods := now.Sub(p.seenAt).Seconds() / b.minSpeed.period.Seconds()
		if periods >= 1 { // a speed is measured over at least one period; until then, the previous result stands
			received := l.received.Load()
			p.late = float64(received-p.seen) < periods*float64(b.minSpeed.bytes)
			p.seen = received
			p.seenAt = now
		}
		if p.late {
			late = append(late, *p)
		}
	}
	return late
}
