package reader

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// maxTurn ends the turn of a load that waits for the network.
const maxTurn = time.Millisecond

// turns let loads use only some of the processors. Go looks for new requests mainly when a processor has nothing to run. So
// a producer would wait until all loads have emptied their sockets. It is safe for concurrent use.
type turns struct {
	free      chan *pacing.Pacer // a turn stays unused while its pacer pauses
	producers *pacing.Producers
	waits     budget.Shortages
}

func newTurns(processors int, producers *pacing.Producers) *turns {
	t := &turns{free: make(chan *pacing.Pacer, processors), producers: producers}
	for range cap(t.free) {
		t.free <- new(pacing.Pacer)
	}
	return t
}

// size returns how many bytes a load reads in one turn.
func (t *turns) size() int64 {
	if t.producers.Active() {
		return int64(pacing.Transfer.StepBytes)
	}
	return stepPages * pageSize
}

// take waits for a turn in which to read n bytes, and returns the function that ends it. That function may pause.
func (t *turns) take(n int64) (end func()) {
	pacer := t.await()
	timeout := time.AfterFunc(maxTurn, func() { t.free <- pacer })
	return func() {
		if timeout.Stop() {
			pacer.GiveWay(context.Background(), t.producers, &pacing.Transfer, pacing.Work{Bytes: int(n)})
			t.free <- pacer
		}
	}
}

// await takes the pacer of a free turn, and counts the wait if there is one.
func (t *turns) await() *pacing.Pacer {
	select {
	case pacer := <-t.free:
		return pacer
	default:
	}
	began := time.Now()
	pacer := <-t.free
	t.waits.Waited(time.Since(began))
	return pacer
}

func (t *turns) usage(name string) budget.Usage {
	return t.waits.Usage(name, int64(cap(t.free)), int64(cap(t.free)-len(t.free)))
}
