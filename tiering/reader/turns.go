package reader

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/yield"
)

const (
	// maxTurn ends the turn of a load that waits for the network.
	maxTurn = time.Millisecond
	// For giveWayFor after a sign of producers, a turn stays unused for turnPause after each pauseEvery bytes.
	giveWayFor = time.Second
	turnPause  = 300 * time.Microsecond
	pauseEvery = 128 << 10
)

// turns let loads use half of the processors. Go looks for new requests mainly when a processor has nothing to run. So
// a producer would wait until all loads have emptied their sockets. It is safe for concurrent use.
type turns struct {
	taken       chan struct{}
	bytes       atomic.Int64 // of all turns
	producersAt atomic.Pointer[time.Time]
}

func newTurns() *turns { return &turns{taken: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1))} }

// giveWay notes that there are producers.
func (t *turns) giveWay() { t.producersAt.Store(new(time.Now())) }

func (t *turns) givingWay() bool {
	at := t.producersAt.Load()
	return at != nil && time.Since(*at) < giveWayFor
}

// size returns how many bytes a load reads in one turn.
func (t *turns) size() int64 {
	if t.givingWay() {
		return pauseEvery
	}
	return stepPages * pageSize
}

// take waits for a turn in which to read n bytes, and returns the function that ends it. That function may pause.
func (t *turns) take(n int64) (end func()) {
	t.taken <- struct{}{}
	free := time.AfterFunc(maxTurn, func() { <-t.taken })
	return func() {
		if !free.Stop() {
			return
		}
		if t.givingWay() && t.bytes.Add(n)%pauseEvery < n {
			yield.Pause(turnPause)
		}
		<-t.taken
	}
}
