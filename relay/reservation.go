package relay

import (
	"context"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
)

// A worker works in short steps, and needs memory for the records of a step. This file bounds that memory for all workers
// together.

// semaphores are two semaphores that limit how many workers hold decompressed or large records at a
// time. A worker takes a slot when it first needs one in a step, and releases it at the end of the
// step.
//
// Package record also has a semaphore, which limits the decompressions of the whole broker. That one cannot serve here, because
// a step keeps the decompressed records while it reads from and appends to logs. Holding a slot of package record for so long
// would stall producers, and also other readers, which wait for those slots while they hold a partition's lock.
//
// To prevent deadlocks, slots are taken in this order: anySize, then large, then the semaphore of package record. And a worker
// never waits for a target topic while it holds a slot.
type semaphores struct {
	anySize *budget.Slots // for records of any size
	large   *budget.Slots // needed in addition for more than machine.LargePayload bytes
}

func newSemaphores(cfg Config) semaphores {
	return semaphores{anySize: budget.NewSlots(cfg.PayloadSlots), large: budget.NewSlots(cfg.LargePayloadSlots)}
}

// reservation records which slots of the semaphores one worker holds. Only the worker's goroutine uses it.
type reservation struct {
	ctx              context.Context
	semaphores       semaphores
	hasAny, hasLarge bool
}

// reserve waits for the slots that records of the given size need. The worker's state machine calls it, as
// machine.Config.Reserve.
func (r *reservation) reserve(bytes int) error {
	err := r.take(r.semaphores.anySize, &r.hasAny)
	if err == nil && bytes > machine.LargePayload {
		err = r.take(r.semaphores.large, &r.hasLarge)
	}
	return err
}

// take acquires a slot unless *has says that the worker holds one already.
func (r *reservation) take(slots *budget.Slots, has *bool) error {
	if *has {
		return nil
	}
	if err := slots.Acquire(r.ctx); err != nil {
		return err
	}
	*has = true
	return nil
}

func (r *reservation) release() {
	if r.hasLarge {
		r.semaphores.large.Release()
	}
	if r.hasAny {
		r.semaphores.anySize.Release()
	}
	r.hasAny = false
	r.hasLarge = false
}
