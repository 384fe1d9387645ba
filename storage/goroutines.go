package storage

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// parallel calls do for all items in their order, at most n at a time, and waits for all calls.
// After the first error or the end of ctx it begins no more calls, and returns that cause.
func parallel[T any](ctx context.Context, n int, items []T, do func(T) error) error {
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(n)
	for _, item := range items {
		calls.Go(func() error {
			if running.Err() != nil { // checked here, because Go may have waited for the call that failed
				return nil
			}
			return do(item)
		})
	}
	if err := calls.Wait(); err != nil {
		return context.Cause(running) // the end of ctx, if that came before err
	}
	return context.Cause(ctx)
}

// repeat calls f at each interval, in a new goroutine. stop ends the goroutine and waits for it.
func repeat(interval time.Duration, f func(now time.Time)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { async.Every(ctx, interval, f) })
	return func() {
		cancel()
		running.Wait()
	}
}

// subscribers holds the functions that are called after an event. Any goroutine may use it.
type subscribers[F any] struct {
	mu   sync.Mutex
	list []F
}

func (s *subscribers[F]) add(f F) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, f)
}

// all returns the functions so far. The caller may read the slice without the lock, because add only appends.
func (s *subscribers[F]) all() []F {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list
}
