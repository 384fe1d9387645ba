package share

import (
	"sync"
	"time"
)

// callWait is the state of a ShareFetch request (a Call) that waits for records. A waiting call has no goroutine. The goroutine that
// brings an event, such as new records or the timeout, runs the next attempt of the fetch itself.
//
// Only one goroutine at a time runs the fetch: first the caller of Handle and Start, and later the one that has cleared isIdle.
type callWait struct {
	timer *time.Timer

	mu     sync.Mutex
	isIdle bool // the fetch waits for an event, and no goroutine runs it
	// The events:
	retryRequested bool // a share-partition has changed since the last attempt
	timedOut       bool // MaxWait has passed
	cancelled      bool // End was called: the fetch responds without acquiring
}

// Start lets the call wait for its response. deliver is called once, before Start returns or later, and possibly in
// another goroutine. It must not block. protect wraps work that the call does in a foreign goroutine, such as a
// producer's, so that a panic does not spread there.
func (c *Call) Start(deliver func(Response), protect func(func()) func()) {
	c.deliver = deliver
	c.protect = protect
	if !c.mustWait {
		c.done()
		return
	}
	c.wait.timer = time.AfterFunc(c.fetch.remainingWait(), func() { c.signal(&c.wait.timedOut) })
	mayGetRecords := c.prepareWait()
	c.run(mayGetRecords) // calls done when the fetch is over
}

// End ends the wait for records. The call still waits for its acknowledgements. End may be called at any
// time, also before Start, and repeatedly.
func (c *Call) End() { c.signal(&c.wait.cancelled) }

// resume continues a fetch after a share-partition has changed.
func (c *Call) resume() { c.signal(&c.wait.retryRequested) }

// signal sets the flag of an event, and runs the fetch unless another goroutine does.
func (c *Call) signal(flag *bool) {
	c.wait.mu.Lock()
	*flag = true
	wasIdle := c.wait.isIdle
	c.wait.isIdle = false
	c.wait.mu.Unlock()
	if wasIdle {
		const attemptIsDue = true
		c.runProtected(func() { c.run(attemptIsDue) })
	}
}

// run repeats attempts until the fetch is over, or until it has nothing to do and becomes idle.
func (c *Call) run(attemptIsDue bool) {
	for {
		c.wait.mu.Lock()
		timedOut, cancelled := c.wait.timedOut, c.wait.cancelled
		hasWork := attemptIsDue || c.wait.retryRequested || timedOut || cancelled
		c.wait.retryRequested = false
		c.wait.isIdle = !hasWork
		c.wait.mu.Unlock()
		if !hasWork {
			return
		}
		isOver := cancelled
		if !cancelled {
			isOver = c.fetch.attempt(timedOut) // after MaxWait, this is the final attempt
		}
		if isOver {
			c.wait.timer.Stop()
			c.fetch.unregister()
			c.done()
			return
		}
		attemptIsDue = c.prepareWait()
	}
}

// prepareWait asks the share-partitions to call c.resume when they have records. It returns true if records may have come already.
func (c *Call) prepareWait() (mayGetRecords bool) {
	mayGetRecords = c.fetch.register()
	// The last attempt may have held back records until the member acknowledges those that it has. But a client acknowledges only after
	// it has got this response, so the response must go out soon. remainingWait is short in this case, so set the timer again.
	if c.fetch.withheld {
		c.wait.timer.Reset(c.fetch.remainingWait())
	}
	return mayGetRecords
}

// done ends one of the things that the response waits for: the fetch, or the acknowledgements for a partition. After the last
// one, it delivers the response.
func (c *Call) done() {
	if c.unfinished.Add(-1) == 0 {
		c.runProtected(func() { c.deliver(c.collect()) })
	}
}

// runProtected runs work in this goroutine, within the wrapper that Start has got.
func (c *Call) runProtected(work func()) {
	protected := c.protect(work)
	protected()
}
