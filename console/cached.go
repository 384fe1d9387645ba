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

// cached is a short-lived cache for one value from the cluster. Concurrent requests share one reading. On a large cluster a
// reading has several steps, and reports its progress through its context. A request that times out while it waits shows that
// progress to the user. The zero value is empty.
type cached[T any] struct {
	flight singleflight.Group

	mu   sync.Mutex
	kept *readingResult[T] // nil if there is none
	step progress.Step     // the last progress that the running reading has reported, if any
	// generation counts the calls of forget. The result of a reading that began in an earlier generation is outdated.
	generation int
}

// readingResult is a value, or the reason why nothing could be read.
type readingResult[T any] struct {
	value      T
	err        error
	generation int // the cache's generation when the reading began
}

const (
	// stepTimeout is how long a reading may go without reporting progress before it fails. It is below pageTimeout, so
	// that a page still has time to say what is missing. getWithAdmission can allow more time.
	stepTimeout = 4 * time.Second
	keepTime    = 2 * time.Second // how long a reading is cached
)

// If a reading was slow enough to report progress, its result is kept for at least keepFactor times its duration. However often a
// page is reloaded, the broker thus spends at most a quarter of its time on reading a large cluster.
const keepFactor = 3

// get returns the cached value. If there is none, it reads one and keeps it, or its error, for the time ttl.
// The reading continues if this caller gives up, because others may wait for it. Each of its steps has the timeout stepTimeout.
func (c *cached[T]) get(ctx context.Context, ttl time.Duration, read func(context.Context) (T, error)) (T, error) {
	admitAtOnce := func(context.Context) (timeoutPerStep time.Duration, release func(), err error) {
		return stepTimeout, func() {}, nil
	}
	return c.getWithAdmission(ctx, admitAtOnce, ttl, read)
}

// getWithAdmission is like get, but the reading first calls admit, which may wait, for example for free memory. admit returns
// the timeout of each step, and a function to call when the reading has ended.
func (c *cached[T]) getWithAdmission(
	ctx context.Context, admit admitFunc, ttl time.Duration, read func(context.Context) (T, error),
) (T, error) {
	generation := c.currentGeneration()
	for {
		result, err := c.awaitResult(ctx, admit, ttl, read)
		if err != nil {
			var none T
			return none, err
		}
		if result.generation >= generation {
			return result.value, result.err
		}
		// The result is outdated, because it comes from a reading that began before a call of forget. Try again with a new reading.
	}
}

// awaitResult returns the kept result. If there is none, it waits for the running reading, or for a new one. It returns an error
// only if ctx ends first.
func (c *cached[T]) awaitResult(
	ctx context.Context, admit admitFunc, ttl time.Duration, read func(context.Context) (T, error),
) (*readingResult[T], error) {
	c.mu.Lock()
	kept := c.kept
	c.mu.Unlock()
	if kept != nil {
		return kept, nil
	}
	const onlyKey = "" // there is one value, so all callers share one reading
	done := c.flight.DoChan(onlyKey, func() (any, error) { return c.runReading(context.WithoutCancel(ctx), admit, ttl, read), nil })
	select {
	case r := <-done:
		return r.Val.(*readingResult[T]), nil
	case <-ctx.Done():
		if step := c.latestStep(); step.What != "" {
			return nil, stillReading(step)
		}
		return nil, ctx.Err()
	}
}

// runReading runs one reading, stores its result, and starts the timer that drops the result again.
func (c *cached[T]) runReading(
	ctx context.Context, admit admitFunc, ttl time.Duration, read func(context.Context) (T, error),
) *readingResult[T] {
	ctx = progress.Listen(ctx, c.setStep)
	defer c.setStep(progress.Step{})
	timeoutPerStep, release, err := admit(ctx)
	result := &readingResult[T]{err: err, generation: c.currentGeneration()}
	if err != nil {
		return result
	}
	defer release()
	begun := time.Now()
	ctx, cancel := progress.WithTimeout(ctx, timeoutPerStep) // each progress report restarts this timeout
	defer cancel()
	result.value, result.err = read(ctx)
	reportedProgress := c.latestStep().What != ""
	if reportedProgress {
		ttl = max(ttl, keepFactor*time.Since(begun))
	}
	c.keep(result)
	expiring := weak.Make(result) // weak, so that the timer does not hold the memory of a value that forget has removed
	time.AfterFunc(ttl, func() { c.drop(expiring.Value()) })
	return result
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

// drop removes an expired result from the cache, unless a newer result has taken its place.
func (c *cached[T]) drop(r *readingResult[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept == r {
		c.kept = nil
	}
}

func (c *cached[T]) currentGeneration() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.generation
}

// forget empties the cache, and begins a new generation. The result of a running reading is not kept, and goes only to the callers
// that already wait for it. Later callers wait until that reading has ended, and then share a new one.
func (c *cached[T]) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = nil
	c.generation++
}

func (c *cached[T]) keep(r *readingResult[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.generation == c.generation {
		c.kept = r
	}
}
