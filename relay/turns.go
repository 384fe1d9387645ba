package relay

import (
	"context"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
)

// turns limits the records that the steps of all workers hold. Each decompression counts towards the limit
// of package record, but a step keeps the result while it reads and appends. It must not hold that limit
// meanwhile, because producers wait for it, and other readers do so with a partition's lock.
//
// A worker takes any, then large, then the limit of package record. It waits for no target while it has one.
type turns struct {
	any   chan struct{}
	large chan struct{} // for more than machine.LargePayload
}

func newTurns(cfg Config) turns {
	return turns{make(chan struct{}, cfg.Turns), make(chan struct{}, cfg.LargeTurns)}
}

// turn is what one run holds. Only the worker's goroutine uses it.
type turn struct {
	ctx              context.Context
	turns            turns
	hasAny, hasLarge bool
}

// reserve is machine.Config.Reserve.
func (t *turn) reserve(bytes int) error {
	err := t.take(t.turns.any, &t.hasAny)
	if err == nil && bytes > machine.LargePayload {
		err = t.take(t.turns.large, &t.hasLarge)
	}
	return err
}

func (t *turn) take(slots chan struct{}, has *bool) error {
	if *has {
		return nil
	}
	if err := async.Acquire(t.ctx, slots); err != nil {
		return err
	}
	*has = true
	return nil
}

// end lets the next worker go on.
func (t *turn) end() {
	if t.hasLarge {
		<-t.turns.large
	}
	if t.hasAny {
		<-t.turns.any
	}
	t.hasAny, t.hasLarge = false, false
}
