package reader

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// turns is a semaphore that lets downloads use only some of the processors. Go polls the network mainly when a processor has
// nothing to run. Without this limit, a producer's request would wait until all downloads have emptied their sockets.
//
// A turn is one slot of the semaphore. A download takes a turn for each piece that it reads. Unlike a slot of budget.Slots, each
// turn has a pacer, which counts the bytes, and sleeps now and then while producers are active. It is safe for concurrent use.
type turns struct {
	free      chan *pacing.Pacer // the free turns; each has a pacer, and stays taken while its pacer pauses
	producers *pacing.Producers  // tells whether producers have sent records lately
	waits     budget.Shortages   // counts the waits for a turn, for metrics
}

// maxTurn is the longest time for which a download keeps a turn. A download that takes longer is waiting for the network,
// and needs no processor.
const maxTurn = time.Millisecond

func newTurns(processors int, producers *pacing.Producers) *turns {
	t := &turns{free: make(chan *pacing.Pacer, processors), producers: producers}
	for range cap(t.free) {
		t.free <- new(pacing.Pacer)
	}
	return t
}

// size returns how many bytes a download reads in one turn. While producers are active, that is the number of bytes after which
// a pacer pauses, so that a pause can follow each turn.
func (t *turns) size() int64 {
	if t.producers.Active() {
		return int64(pacing.Transfer.StepBytes)
	}
	return stepPages * pageSize // the most that a download reads before it passes the bytes on to consumers
}

// take waits for a turn in which to read n bytes. The caller calls end after the read. end may sleep, to give way to producers.
// The turn is freed exactly once: by a timer after maxTurn, or by end if it stops the timer in time.
func (t *turns) take(n int64) (end func()) {
	pacer := t.await()
	timeout := time.AfterFunc(maxTurn, func() { t.free <- pacer })
	return func() {
		stillHeld := timeout.Stop()
		if stillHeld {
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
	t.waits.CountWait(time.Since(began))
	return pacer
}

// usage reports how many turns there are, and how many are taken.
func (t *turns) usage(name string) budget.Usage {
	return t.waits.Usage(name, int64(cap(t.free)), int64(cap(t.free)-len(t.free)))
}
