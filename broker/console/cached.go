package console

import (
	"context"
	"net/http"
	"sync"
	"time"
	"weak"

	"golang.org/x/sync/singleflight"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// cached keeps what was read about the cluster for a short time. Requests that come meanwhile share one
// reading. The zero value is empty.
type cached[T any] struct {
	flight singleflight.Group

	mu   sync.Mutex
	kept *reading[T]   // nil if there is none
	step progress.Step // of the reading that runs; empty unless it has reported progress
	// outdated says that forget was called since the latest reading began.
	outdated bool
}

// reading is a value, or the reason why nothing could be read.
type reading[T any] struct {
	value T
	err   error
}

// keepFactor is how many times as long as it took a reading of many steps is kept. So somebody who keeps reloading a page makes the
// broker read a large cluster for a quarter of the time at most.
const keepFactor = 3

// get returns the value. If there is none, it reads one and keeps it for the given time. It keeps
// an error, too. The reading goes on if this caller gives up, because others may wait for it. Each of its steps may take readLimit.
func (c *cached[T]) get(ctx context.Context, keep time.Duration, read func(context.Context) (T, error)) (T, error) {
	atOnce := func(context.Context) (time.Duration, func(), error) { return readLimit, func() {}, nil }
	return c.getWithin(ctx, atOnce, keep, read)
}

// getWithin is like get, but the reading first waits for admit.
func (c *cached[T]) getWithin(ctx context.Context, admit admitFunc, keep time.Duration, read func(context.Context) (T, error)) (T, error) {
	c.mu.Lock()
	kept := c.kept
	c.mu.Unlock()
	if kept != nil {
		return kept.value, kept.err
	}
	done := c.flight.DoChan("", func() (any, error) { return c.read(context.WithoutCancel(ctx), admit, keep, read) })
	select {
	case r := <-done:
		return r.Val.(T), r.Err
	case <-ctx.Done():
		var none T
		if step := c.latestStep(); step.What != "" {
			return none, stillReading(step)
		}
		return none, ctx.Err()
	}
}

func (c *cached[T]) read(ctx context.Context, admit admitFunc, keep time.Duration, read func(context.Context) (T, error)) (value T, err error) {
	ctx = progress.Listen(ctx, c.setStep)
	defer c.setStep(progress.Step{})
	stepLimit, release, err := admit(ctx)
	if err != nil {
		return value, err
	}
	defer release()
	begun := c.begin()
	ctx, cancel := progress.WithTimeout(ctx, stepLimit)
	defer cancel()
	value, err = read(ctx)
	if c.latestStep().What != "" {
		keep = max(keep, keepFactor*time.Since(begun))
	}
	result := &reading[T]{value, err}
	c.keep(result)
	expiring := weak.Make(result) // the timer must not keep what an action has dropped
	time.AfterFunc(keep, func() { c.drop(expiring.Value()) })
	return value, err
}

// stillReading is the page for a reading that takes longer than a page waits.
func stillReading(step progress.Step) problem {
	return problem{status: http.StatusServiceUnavailable, title: "The console is still reading this large cluster", reloads: true,
		text: sentence(step.String()) + " This page loads itself again."}
}

func (c *cached[T]) setStep(s progress.Step) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.step = s
}

func (c *cached[T]) latestStep() progress.Step {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.step
}

// drop forgets a reading, unless a newer one has taken its place.
func (c *cached[T]) drop(r *reading[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept == r {
		c.kept = nil
	}
}

// begin notes that a reading begins, and returns the time.
func (c *cached[T]) begin() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outdated = false
	return time.Now()
}

// forget drops the value. If a reading runs, only those who wait for it get its value.
func (c *cached[T]) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = nil
	c.outdated = true
}

func (c *cached[T]) keep(r *reading[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.outdated {
		c.kept = r
	}
}
