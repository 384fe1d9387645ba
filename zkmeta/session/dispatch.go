package session

import (
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// dispatcher runs all callbacks of a client, one after the other, in the order in which they were
// given to put: session events, watches, and completed operations. This order ensures that a
// watch fires before the response to a later read arrives, and that listeners see the end of a
// session before the next one begins.
//
// put never blocks, so a slow callback does not delay the connection. The queue is bounded:
// it contains at most one completion per operation in flight and one event per watch.
type dispatcher struct {
	mu    sync.Mutex
	queue []func()
	wake  chan struct{}
}

func newDispatcher() *dispatcher { return &dispatcher{wake: make(chan struct{}, 1)} }

func (d *dispatcher) put(call func()) {
	d.mu.Lock()
	d.queue = append(d.queue, call)
	d.mu.Unlock()
	async.Signal(d.wake)
}

// run calls the callbacks until stop is closed and the queue is empty.
func (d *dispatcher) run(stop <-chan struct{}) {
	var batch []func()
	for {
		d.mu.Lock()
		batch, d.queue = d.queue, batch[:0] // takes the whole queue, and reuses the previous batch's memory for the new one
		d.mu.Unlock()
		if len(batch) == 0 {
			select {
			case <-d.wake:
				continue
			case <-stop:
			}
			// select may have chosen stop although a callback has just arrived, so look at the queue once more.
			// Nothing is put after stop is closed, so an empty queue stays empty.
			d.mu.Lock()
			done := len(d.queue) == 0
			d.mu.Unlock()
			if done {
				return
			}
			continue
		}
		for i, call := range batch {
			call()
			batch[i] = nil
		}
	}
}
