package reader

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// The pause after a failure begins at minPause, and doubles with each further failure up to maxPause.
const minPause, maxPause = 100 * time.Millisecond, 2 * time.Second

// task is the state of background work for reads from tiered storage, such as a download. A consumer's read starts the work.
// After a failure nothing retries it by itself: a later read starts it again. The lock of the reader's cache guards the task.
type task struct {
	running  bool          // an attempt is under way
	retrying bool          // another attempt after err is running (cache.startTask), or is queued (cache.enqueue)
	err      error         // the error of the last attempt
	pause    time.Duration // the pause after that error
	retryAt  time.Time     // when the pause ends
}

// due reports whether an attempt may begin.
func (t *task) due() bool { return !t.running && (t.err == nil || !time.Now().Before(t.retryAt)) }

// hasFailed reports whether the last attempt has failed, and no other one is running or queued.
func (t *task) hasFailed() bool { return t.err != nil && !t.retrying }

// job is one step of an attempt. Most attempts have only one.
type job interface {
	// perform does the slow part, without the cache's lock.
	perform(ctx context.Context) error
	// finish stores the result, with the lock. It gets the error of perform, and returns the error of the attempt, or errUnfinished.
	finish(err error) error
}

// startTask runs a job of a task in a goroutine, and then wakes the partition's reads. The caller holds the cache's lock.
func (c *cache) startTask(p *partition, t *task, j job) {
	t.retrying = t.err != nil
	started := c.goroutines.Go(func(ctx context.Context) {
		err := j.perform(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		t.running = false
		t.recordResult(j.finish(err))
		c.startQueuedLoads()
		p.wake()
	})
	t.running = started // false if the cache has been stopped; the goroutine cannot finish before the caller unlocks
}

// errUnfinished is the result of a job after which the attempt needs another one. recordResult then changes nothing.
// The task keeps the error of an earlier attempt, because that error may still repeat.
var errUnfinished = errors.New("the attempt needs another step")

// recordResult ends an attempt. A success resets the task, and a failure starts the next, longer pause.
func (t *task) recordResult(err error) {
	if errors.Is(err, errUnfinished) {
		return
	}
	if err == nil {
		*t = task{}
		return
	}
	pause := backoff.Policy{First: minPause, Max: maxPause}.Next(t.pause)
	*t = task{err: err, pause: pause, retryAt: time.Now().Add(pause)}
}
