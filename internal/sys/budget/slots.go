package budget

import (
	"context"
	"sync/atomic"
	"time"
)

// LongestTurn is how long to hold a slot that stands for a processor. Callers release such a slot after this time even if their
// work goes on, because the work is then probably waiting for a disk and needs no processor.
const LongestTurn = 20 * time.Millisecond

// Slots is a semaphore that also counts the waits for it. Goroutines get their slots in the order of their calls. It is safe
// for concurrent use.
type Slots struct {
	// taken has an element for each slot in use. It is a plain channel instead of a Weighted for the sake of tests:
	// brokers in different testing/synctest bubbles share some slots, and all waiters of a Weighted must be in one bubble.
	taken   chan struct{}
	waiting atomic.Int64
	waits   Shortages
}

// NewSlots returns a semaphore with n slots, but at least one.
func NewSlots(n int) *Slots { return &Slots{taken: make(chan struct{}, max(n, 1))} }

// Acquire waits for a slot. If ctx ends during the wait, it returns the error of ctx. Otherwise Release must follow. It takes a
// free slot even if ctx has ended.
func (s *Slots) Acquire(ctx context.Context) error {
	if acquired := s.AcquireUntil(ctx, nil); !acquired {
		return ctx.Err()
	}
	return nil
}

// AcquireUntil waits for a slot until ctx ends or stop is closed. It reports whether it got one, which the caller must then
// Release.
func (s *Slots) AcquireUntil(ctx context.Context, stop <-chan struct{}) bool {
	// Try without waiting first, so that only real waits are counted.
	if s.TryAcquire() {
		return true
	}
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	began := time.Now()
	defer func() { s.waits.CountWait(time.Since(began)) }()
	select {
	case s.taken <- struct{}{}:
		return true
	case <-ctx.Done():
	case <-stop:
	}
	return false
}

// TryAcquire takes a slot if one is free, and reports whether it did.
func (s *Slots) TryAcquire() bool {
	select {
	case s.taken <- struct{}{}:
		return true
	default:
		return false
	}
}

// Take is Acquire without a context.
func (s *Slots) Take() {
	_ = s.Acquire(context.Background()) // it fails only when the context ends
}

// Release frees a slot.
func (s *Slots) Release() { <-s.taken }

// Size returns the number of slots.
func (s *Slots) Size() int { return cap(s.taken) }

// Used returns how many slots are in use.
func (s *Slots) Used() int { return len(s.taken) }

// Waiting returns how many goroutines wait for a slot.
func (s *Slots) Waiting() int64 { return s.waiting.Load() }

// Usage returns the figures for the metrics, under the given name.
func (s *Slots) Usage(name string) Usage {
	return s.waits.Usage(name, int64(s.Size()), int64(s.Used()))
}
