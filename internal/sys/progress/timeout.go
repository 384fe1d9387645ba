package progress

import (
	"context"
	"sync"
	"time"
)

// WithTimeout is like [context.WithTimeout], but each call of [Report] with the returned context restarts the timeout. Thus it
// limits each step of the work, instead of their sum. The Deadline of the context moves accordingly.
//
// A loop that retries such work after an error needs its own limit. If each attempt reports progress, the timeout never comes.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	c := &movingDeadline{Context: parent, done: make(chan struct{}), timeout: timeout, deadline: time.Now().Add(timeout)}
	c.timer = time.AfterFunc(timeout, func() { c.end(context.DeadlineExceeded) })
	detach := context.AfterFunc(parent, func() { c.end(parent.Err()) })
	if err := parent.Err(); err != nil { // AfterFunc runs in another goroutine, but the caller must see this at once
		c.end(err)
	}
	ctx := Listen(context.WithValue(c, timeoutKey{}, c), func(Step) { c.restart() }) // runs at each Report
	return ctx, func() {
		c.end(context.Canceled)
		detach()
		c.timer.Stop()
	}
}

type timeoutKey struct{}

// Pause stops the timeouts that [WithTimeout] has given to ctx, for a wait that is no work, such as a question to the user. resume
// restarts them. The work must neither use ctx nor report progress in between.
func Pause(ctx context.Context) (resume func()) {
	c, found := ctx.Value(timeoutKey{}).(*movingDeadline)
	if !found {
		return func() {}
	}
	c.timer.Stop()
	resumeOuter := Pause(c.Context)
	return func() {
		resumeOuter()
		c.restart()
	}
}

// movingDeadline is the context of WithTimeout. It cannot be built on context.WithCancel, whose Err never returns
// DeadlineExceeded.
type movingDeadline struct {
	context.Context
	done    chan struct{}
	timeout time.Duration
	timer   *time.Timer

	mu       sync.Mutex
	deadline time.Time
	err      error
}

func (c *movingDeadline) Done() <-chan struct{} { return c.done }

func (c *movingDeadline) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

func (c *movingDeadline) Deadline() (time.Time, bool) {
	outer, limited := c.Context.Deadline()
	c.mu.Lock()
	defer c.mu.Unlock()
	if limited && outer.Before(c.deadline) {
		return outer, true
	}
	return c.deadline, true
}

func (c *movingDeadline) restart() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.deadline = time.Now().Add(c.timeout)
		c.timer.Reset(c.timeout)
	}
}

func (c *movingDeadline) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
		close(c.done)
	}
}
