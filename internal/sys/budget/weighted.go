package budget

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Weighted is a semaphore for bytes, or for another amount. If too few bytes are free, callers wait in order, so that small
// requests do not starve a large one. It is safe for concurrent use, and takes no lock while nobody waits.
type Weighted struct {
	size      int64
	free      atomic.Int64
	shortages Shortages // counts the waits and their duration, for the metrics

	// queued is len(waiters). A new waiter increments b.queued and then reads b.free. The method Release adds to b.free and then
	// reads b.queued. At least one of the two therefore sees the other's change, and no waiter is missed.
	queued  atomic.Int64
	mu      sync.Mutex
	waiters []*waiter // oldest first
}

type waiter struct {
	n     int64
	since time.Time
	ready chan struct{} // closed with mu held, after n bytes were taken
}

// NewWeighted returns a semaphore with size bytes.
func NewWeighted(size int64) *Weighted {
	b := &Weighted{size: size}
	b.free.Store(size)
	return b
}

// Acquire takes n bytes, but at most the whole budget. It returns how many it took, and the caller must release that
// number. It fails only if ctx ends during the wait.
func (b *Weighted) Acquire(ctx context.Context, n int64) (int64, error) {
	return b.AcquireChecking(ctx, n, 0, nil)
}

// AcquireChecking is like Acquire, but calls check at an interval while it waits. An interval of 0 means never.
func (b *Weighted) AcquireChecking(ctx context.Context, n int64, interval time.Duration, check func()) (int64, error) {
	n = min(n, b.size)
	if b.TryAcquire(n) {
		return n, nil
	}
	w := &waiter{n: n, since: time.Now(), ready: make(chan struct{})}
	b.mu.Lock()
	b.waiters = append(b.waiters, w)
	b.queued.Add(1)
	b.serve() // bytes may have been released since TryAcquire, by a caller that saw no waiter
	b.mu.Unlock()
	defer func() { b.shortages.CountWait(time.Since(w.since)) }()
	ticks := time.Tick(interval) // nil for an interval of 0, and so never ready
	for {
		select {
		case <-w.ready:
			return n, nil
		case <-ticks:
			check()
		case <-ctx.Done():
			b.forget(w)
			return 0, ctx.Err()
		}
	}
}

// TryAcquire takes n bytes if they are free and no caller of Acquire waits.
func (b *Weighted) TryAcquire(n int64) bool { return b.queued.Load() == 0 && b.take(n) }

// take takes n bytes if they are free.
func (b *Weighted) take(n int64) bool {
	for {
		free := b.free.Load()
		if free < n {
			return false
		}
		if b.free.CompareAndSwap(free, free-n) {
			return true
		}
	}
}

// forget removes a waiter. If the waiter has just received its bytes, forget releases them.
func (b *Weighted) forget(w *waiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.waiters, w); i >= 0 {
		b.waiters = slices.Delete(b.waiters, i, i+1)
		b.queued.Add(-1)
	} else {
		b.free.Add(w.n)
	}
	b.serve() // the next waiter may need fewer bytes than w
}

// Release frees n bytes.
func (b *Weighted) Release(n int64) {
	if n == 0 {
		return
	}
	b.free.Add(n)
	if b.queued.Load() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.serve()
}

// serve gives the free bytes to the waiters. The caller holds mu.
func (b *Weighted) serve() {
	for len(b.waiters) > 0 && b.take(b.waiters[0].n) {
		close(b.waiters[0].ready)
		b.waiters[0] = nil
		b.waiters = b.waiters[1:]
		b.queued.Add(-1)
	}
}

// Needed returns how many more bytes must be freed for the oldest waiter. It returns 0 if there is no waiter, or if the oldest one
// has waited for less than minWait.
func (b *Weighted) Needed(minWait time.Duration) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiters) == 0 || time.Since(b.waiters[0].since) < minWait {
		return 0
	}
	return b.waiters[0].n - b.free.Load()
}

// Size returns the number of bytes.
func (b *Weighted) Size() int64 { return b.size }

// Used returns how many bytes are in use.
func (b *Weighted) Used() int64 { return b.size - b.free.Load() }

// Usage returns the figures for the metrics, under the given name.
func (b *Weighted) Usage(name string) Usage { return b.shortages.Usage(name, b.size, b.Used()) }
