package peer

import (
	"context"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Batcher sends items to brokers, with one request in flight on a connection. Items that are added
// meanwhile share the next request. A connection has a goroutine only while it is busy.
//
// Set the exported fields before the first Add. The methods are safe for concurrent use.
type Batcher[T any] struct {
	// Tasks runs the goroutines. When it stops, Send gets the waiting items with a context that has ended.
	Tasks *async.Group
	// Purpose is a number that selects one of the connections to a broker. Each number has its own connection.
	Purpose Purpose
	// Connections is the number of connections to each broker. The default is 1. Connection i uses Purpose+i.
	Connections int
	// Take divides the waiting items into the next batch and the rest. It must take at least one item, and
	// may reuse the slice. The batcher's lock is held. Without Take, a batch has all items.
	Take func(waiting []T) (batch, rest []T)
	// Send sends a batch, and hands out the results. The connection is busy until it returns. No lock is
	// held, so it may call Add.
	Send func(ctx context.Context, to Target, batch []T)

	mu     sync.Mutex
	queues map[int32]*batchQueue[T] // by broker; only while a connection is busy
}

type batchQueue[T any] struct {
	waiting []T
	busy    []bool // by connection
}

// Add queues items for a broker, in this order. It returns false if Tasks has stopped. Then Send does not
// get the items.
func (b *Batcher[T]) Add(broker int32, items ...T) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.Tasks.Stopped() {
		return false
	}
	if b.queues == nil {
		b.queues = map[int32]*batchQueue[T]{}
	}
	q := b.queues[broker]
	if q == nil {
		q = &batchQueue[T]{busy: make([]bool, max(b.Connections, 1))}
		b.queues[broker] = q
	}
	q.waiting = append(q.waiting, items...)
	connection := slices.Index(q.busy, false)
	if connection < 0 {
		return true
	}
	q.busy[connection] = true
	// With several connections, take the first batch now, so that later items go out in parallel on the next connection. With
	// only one, leave that to the goroutine: items that arrive before it runs can then still join the batch.
	var first []T
	if b.Connections > 1 {
		first = b.take(q)
	}
	return b.Tasks.Go(func(ctx context.Context) {
		to := Target{Broker: broker, Purpose: b.Purpose + Purpose(connection)}
		if first != nil {
			b.Send(ctx, to, first)
		}
		for {
			batch := b.next(broker, connection)
			if batch == nil {
				return
			}
			b.Send(ctx, to, batch)
		}
	})
}

// Remove removes the waiting items for which match returns true. The batcher's lock is held during match.
func (b *Batcher[T]) Remove(broker int32, match func(T) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q := b.queues[broker]; q != nil {
		q.waiting = slices.DeleteFunc(q.waiting, match)
	}
}

// next returns the next batch of a busy connection. If no item waits, it frees the connection and returns nil.
func (b *Batcher[T]) next(broker int32, connection int) []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[broker]
	batch := b.take(q)
	q.busy[connection] = batch != nil
	if !slices.Contains(q.busy, true) { // no item waits either, because a batch would have been taken
		delete(b.queues, broker)
	}
	return batch
}

// take removes a batch from the queue. It returns nil if no item waits. The caller holds mu.
func (b *Batcher[T]) take(q *batchQueue[T]) (batch []T) {
	switch {
	case len(q.waiting) == 0:
		return nil
	case b.Take == nil:
		batch = q.waiting
		q.waiting = nil
	default:
		batch, q.waiting = b.Take(q.waiting)
	}
	return batch
}
