package state

import (
	"context"
	"sync"
)

// tasks are the goroutines of a Client. Safe for concurrent use.
type tasks struct {
	ctx     context.Context
	cancel  context.CancelFunc
	mu      sync.Mutex // held while a goroutine begins, so that none begins after stop
	running sync.WaitGroup
}

func newTasks() *tasks {
	t := &tasks{}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// begin calls f in a goroutine. After stop it returns false instead.
func (t *tasks) begin(f func(context.Context)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped() {
		return false
	}
	t.running.Go(func() { f(t.ctx) })
	return true
}

func (t *tasks) stopped() bool { return t.ctx.Err() != nil }

// stop returns when all goroutines have ended.
func (t *tasks) stop() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.running.Wait()
}
