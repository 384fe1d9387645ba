package async

import (
	"context"
	"sync"
	"sync/atomic"
)

// Group runs the background goroutines of a component. The zero value is ready, and safe for concurrent use. A group cannot be
// used again after Stop.
type Group struct {
	stopped atomic.Bool
	running sync.WaitGroup

	mu     sync.Mutex      // held while a goroutine starts, so that none starts after Stop
	ctx    context.Context // nil before the first goroutine
	cancel context.CancelFunc
}

// Go calls f in a goroutine. The context ends with Stop. After Stop, Go returns false and does not call f.
func (g *Group) Go(f func(context.Context)) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.Stopped() {
		return false
	}
	if g.ctx == nil {
		g.ctx, g.cancel = context.WithCancel(context.Background())
	}
	g.running.Go(func() { f(g.ctx) })
	return true
}

// Started reports whether Go has ever started a goroutine.
func (g *Group) Started() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.ctx != nil
}

// Stopped reports whether Stop or StopWithin was called.
func (g *Group) Stopped() bool { return g.stopped.Load() }

// Stop ends the context of the goroutines, and waits for them.
func (g *Group) Stop() {
	g.end()
	g.running.Wait()
}

// StopWithin is like Stop. If ctx ends before the goroutines, it returns the error of ctx.
func (g *Group) StopWithin(ctx context.Context) error {
	g.end()
	if !g.Started() { // nothing to wait for, so there is no error even if ctx has ended
		return nil
	}
	return WaitGroup(ctx, &g.running)
}

func (g *Group) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped.Store(true)
	if g.cancel != nil {
		g.cancel()
	}
}
