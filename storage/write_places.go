package storage

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// maxPendingWrites is how many operations of one directory may wait for the disk. Each of
// them blocks a thread, and a Go program may have 10,000.
const maxPendingWrites = 256

// writePlaces limits and counts the pending operations of a directory. Each operation takes a place at random, so
// that cores do not compete for one lock or one counter. The zero value is ready, and safe for concurrent use.
type writePlaces struct {
	all [maxPendingWrites]writePlace

	// No wake-up is lost: a waiter raises waiting before it looks for a place, and release frees its place before
	// it reads waiting.
	waiting   atomic.Int32
	mu        sync.Mutex
	freed     *sync.Cond // nil before the first wait
	shortages budget.Shortages
}

// writePlace fills a cache line.
type writePlace struct {
	turns atomic.Int64 // raised when an operation begins and when it ends, so it is odd meanwhile
	_     [56]byte
}

// take waits for a free place.
func (ps *writePlaces) take() *writePlace {
	if ps.waiting.Load() == 0 { // otherwise a busy caller could overtake the others again and again
		if place := ps.tryTake(); place != nil {
			return place
		}
	}
	begun := time.Now()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.freed == nil {
		ps.freed = sync.NewCond(&ps.mu)
	}
	ps.waiting.Add(1)
	defer ps.waiting.Add(-1)
	for {
		if place := ps.tryTake(); place != nil {
			ps.shortages.Waited(time.Since(begun))
			return place
		}
		ps.freed.Wait()
	}
}

// tryTake returns nil if it finds no free place.
func (ps *writePlaces) tryTake() *writePlace {
	first := rand.IntN(len(ps.all))
	for i := range len(ps.all) {
		place := &ps.all[(first+i)%len(ps.all)]
		turns := place.turns.Load()
		if turns%2 == 0 && place.turns.CompareAndSwap(turns, turns+1) {
			return place
		}
	}
	return nil
}

func (ps *writePlaces) release(place *writePlace) {
	place.turns.Add(1)
	if ps.waiting.Load() > 0 {
		ps.mu.Lock()
		ps.freed.Signal()
		ps.mu.Unlock()
	}
}

// count returns how many operations are pending, and how many have ended.
func (ps *writePlaces) count() (pending, ended int64) {
	for i := range ps.all {
		turns := ps.all[i].turns.Load()
		pending += turns % 2
		ended += turns / 2
	}
	return pending, ended
}
