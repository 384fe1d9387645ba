package reader

import (
	"runtime"
	"time"
)

// maxTurn ends the turn of a load that waits for the network.
const maxTurn = time.Millisecond

// turns let loads use half of the processors. Go looks for new requests mainly when a processor has nothing to run. So
// a producer would wait until all loads have emptied their sockets.
type turns chan struct{}

func newTurns() turns { return make(turns, max(runtime.GOMAXPROCS(0)/2, 1)) }

// take waits for a turn, and returns the function that ends it.
func (t turns) take() (end func()) {
	t <- struct{}{}
	timer := time.AfterFunc(maxTurn, func() { <-t })
	return func() {
		if timer.Stop() {
			<-t
		}
	}
}
