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

	mu    sync.Mutex
	value T
	valid bool
}

// get returns the value. If there is none, it reads one and keeps it for the given time. The reading
// goes on if this caller gives up, because others may wait for it.
func (c *cached[T]) get(ctx context.Context, keep time.Duration, read func(context.Context) T) (T, error) {
	c.mu.Lock()
	value, valid := c.value, c.valid
	c.mu.Unlock()
	if valid {
		return value, nil
	}
	done := c.flight.DoChan("", func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readLimit)
		defer cancel()
		v := read(ctx)
		c.set(v, true)
		time.AfterFunc(keep, func() {
			var none T
			c.set(none, false)
		})
		return v, nil
	})
	select {
	case r := <-done:
		return r.Val.(T), nil
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

func (c *cached[T]) set(v T, valid bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.value, c.valid = v, valid
}
