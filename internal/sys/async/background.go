package async

import (
	"context"
	"sync/atomic"
)

// Background runs the goroutines of a part from its start to its stop. The zero value is ready for
// Start. Start must not run at the same time as another method.
type Background struct {
	cancel  context.CancelFunc // nil before Start
	running atomic.Int32
	ended   chan struct{} // closed when running reaches 0
}

// Start runs each function in a goroutine. Their context ends with Stop. Call Start once, and with at
// least one function.
func (b *Background) Start(functions ...func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	b.cancel = cancel
	b.ended = make(chan struct{})
	b.running.Store(int32(len(functions)))
	for _, f := range functions {
		go func() {
			defer b.done()
			f(ctx)
		}()
	}
}

func (b *Background) done() {
	if b.running.Add(-1) == 0 {
		close(b.ended)
	}
}

// Started reports whether Start has been called.
func (b *Background) Started() bool { return b.cancel != nil }

// Stop ends the context of the functions and waits until all have returned. It does nothing before Start.
func (b *Background) Stop() { b.StopWithin(context.Background()) }

// StopWithin is like Stop. If ctx ends before the functions, it returns the error of ctx.
func (b *Background) StopWithin(ctx context.Context) error {
	if !b.Started() {
		return nil
	}
	b.cancel()
	return Wait(ctx, b.ended)
}
