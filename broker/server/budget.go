package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// budget is a number of bytes that all connections share. If there are too few, callers wait in
// order, so that small requests do not starve a large one. It is safe for concurrent use.
type budget struct {
	mu      sync.Mutex
	size    int64
	free    int64
	waiters []*budgetWaiter // oldest first
}

type budgetWaiter struct {
	n     int64
	since time.Time
	ready chan struct{} // closed with mu held, after n bytes were taken
}

func newBudget(size int64) *budget { return &budget{size: size, free: size} }

// acquire takes n bytes, but at most the whole budget. It returns how many it took, and the caller
// releases as many. It fails only if ctx ends first.
func (b *budget) acquire(ctx context.Context, n int64) (int64, error) {
	n = min(n, b.size)
	b.mu.Lock()
	if len(b.waiters) == 0 && b.free >= n {
		b.free -= n
		b.mu.Unlock()
		return n, nil
	}
	w := &budgetWaiter{n: n, since: time.Now(), ready: make(chan struct{})}
	b.waiters = append(b.waiters, w)
	b.mu.Unlock()
	if err := async.Wait(ctx, w.ready); err != nil {
		b.forget(w)
		return 0, err
	}
	return n, nil
}

// tryAcquire takes n bytes if they are free and no caller of acquire waits.
func (b *budget) tryAcquire(n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiters) > 0 || b.free < n {
		return false
	}
	b.free -= n
	return true
}

// forget removes a waiter. If the waiter has just received its bytes, forget releases them.
func (b *budget) forget(w *budgetWaiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.waiters, w); i >= 0 {
		b.waiters = slices.Delete(b.waiters, i, i+1)
	} else {
		b.free += w.n
	}
	b.serve()
}

func (b *budget) release(n int64) {
	if n == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free += n
	b.serve()
}

func (b *budget) serve() {
	for len(b.waiters) > 0 && b.free >= b.waiters[0].n {
		w := b.waiters[0]
		b.waiters[0] = nil
		b.waiters = b.waiters[1:]
		b.free -= w.n
		close(w.ready)
	}
}

// needed returns how many bytes the oldest waiter still needs, or 0 if it has waited for less than
// the given time.
func (b *budget) needed(waited time.Duration) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiters) == 0 || time.Since(b.waiters[0].since) < waited {
		return 0
	}
	return b.waiters[0].n - b.free
}
