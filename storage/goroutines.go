package storage

import (
	"context"
	"sync"
	"sync/atomic"
)

// parallel calls do for all items, in order, on at most n goroutines, and waits for all calls.
// After the first error or the end of ctx it begins no more.
func parallel[T any](ctx context.Context, n int, items []T, do func(T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, len(items)) {
		workers.Go(func() {
			for ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= len(items) {
					return
				}
				if err := do(items[i]); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
