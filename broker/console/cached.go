package console

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// cached keeps what was read about the cluster for a short time. Requests that come meanwhile share one
// reading. The zero value is empty.
type cached[T any] struct {
	flight singleflight.Group

	mu   sync.Mutex
	kept *reading[T] // nil if there is none
}

// reading is a value, or the reason why nothing could be read.
type reading[T any] struct {
	value T
	err   error
}

// get returns the value. If there is none, it reads one and keeps it for the given time. It keeps
// an error, too. The reading goes on if this caller gives up, because others may wait for it.
func (c *cached[T]) get(ctx context.Context, keep time.Duration, read func(context.Context) (T, error)) (T, error) {
	c.mu.Lock()
	kept := c.kept
	c.mu.Unlock()
	if kept != nil {
		return kept.value, kept.err
	}
	done := c.flight.DoChan("", func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readLimit)
		defer cancel()
		value, err := read(ctx)
		c.set(&reading[T]{value, err})
		time.AfterFunc(keep, func() { c.set(nil) })
		return value, err
	})
	select {
	case r := <-done:
		return r.Val.(T), r.Err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

func (c *cached[T]) set(r *reading[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = r
}
