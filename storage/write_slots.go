package storage

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// maxPendingWrites is how many operations of one directory may wait for the disk. Each of
// them blocks a thread, and Go ends a program that has more than 10,000 threads.
const maxPendingWrites = 256

// writeSlots is a semaphore that limits and counts the pending operations of a directory. Unlike with budget.Slots, each operation
// takes a slot at random, so that cores do not compete for one lock or counter. The zero value is ready, and safe for concurrent use.
type writeSlots struct {
	all [maxPendingWrites]writeSlot

	// waiting counts the goroutines that wait for a slot. No wake-up is lost: a waiter raises waiting before it looks for a
	// slot, and release frees its slot before it reads waiting. So either the waiter finds the slot, or release signals freed.
	waiting   atomic.Int32
	mu        sync.Mutex
	freed     *sync.Cond       // nil before the first wait
	shortages budget.Shortages // counts the waits, for metrics
}

// writeSlot is taken by one operation at a time. It is padded to a cache line of 64 bytes, so that cores do not share one.
type writeSlot struct {
	counter atomic.Int64 // incremented when an operation begins and when it ends, so it is odd while the slot is taken
	_       [56]byte
}

// take waits for a free slot.
func (ws *writeSlots) take() *writeSlot {
	// Try without the lock only if nobody waits. Otherwise a busy caller could overtake the waiters again and again.
	if ws.waiting.Load() == 0 {
		if slot := ws.tryTake(); slot != nil {
			return slot
		}
	}
	begun := time.Now()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.freed == nil {
		ws.freed = sync.NewCond(&ws.mu)
	}
	ws.waiting.Add(1)
	defer ws.waiting.Add(-1)
	for {
		if slot := ws.tryTake(); slot != nil {
			ws.shortages.CountWait(time.Since(begun))
			return slot
		}
		ws.freed.Wait()
	}
}

// tryTake looks at all slots, from a random one on, and takes the first free one. It returns nil if there is none.
func (ws *writeSlots) tryTake() *writeSlot {
	first := rand.IntN(len(ws.all))
	for i := range len(ws.all) {
		slot := &ws.all[(first+i)%len(ws.all)]
		counter := slot.counter.Load()
		if counter%2 == 0 && slot.counter.CompareAndSwap(counter, counter+1) {
			return slot
		}
	}
	return nil
}

func (ws *writeSlots) release(slot *writeSlot) {
	slot.counter.Add(1)
	if ws.waiting.Load() > 0 {
		ws.mu.Lock()
		ws.freed.Signal()
		ws.mu.Unlock()
	}
}

// count returns how many operations are pending, and how many have ended.
func (ws *writeSlots) count() (pending, ended int64) {
	for i := range ws.all {
		counter := ws.all[i].counter.Load()
		pending += counter % 2
		ended += counter / 2
	}
	return pending, ended
}
