package coordinator

import (
	"iter"
	"sync"
	"time"
)

// Some records of a coordinator's topic are part of a producer's transaction, such as offsets that are committed with it. This
// file tells the state machines when such a transaction ends.

// Marker is the end of a producer's transaction in a partition of the internal topic.
type Marker struct {
	ProducerID int64
	Commit     bool
	Offset     int64 // records before it belong to this transaction or an earlier one
}

// Transactions are the steps of a coordinator whose writes can be part of a producer's transaction. The Loader of such a
// coordinator must be a TransactionLoader.
type Transactions[M, A any] struct {
	// Open returns the producers that have an open transaction in a state that was loaded.
	Open func(m M) iter.Seq[int64]
	// End is the step for a marker. It runs only on state machines that have written in the transaction,
	// and they may get the same marker more than once. It returns true if the producer has more records in this
	// state machine. Such records follow the marker in the log, or are still being written.
	End func(m M, now time.Time, marker Marker, fx *Effects[A]) (open bool)
}

// MarkerWritten must be called when a marker is in a partition of the topic and cannot be lost.
// When it returns, the state machines have processed the marker, or will do so before they serve
// requests. It may be called in a callback of the log, and more than once for a marker.
func (r *Runtime[M, A]) MarkerWritten(partition int32, marker Marker) {
	p := r.Partitions()[partition]
	if p == nil || r.cfg.Transactions == nil {
		return
	}
	p.afterLoaded(func() {
		// Take out all keys of the producer, and put back those that have more of its records.
		for key := range p.transactions.take(marker.ProducerID) {
			e := p.peek(key)
			if e == nil {
				continue
			}
			var fx Effects[A]
			m, now := e.Begin()
			if !m.Dead() {
				if open := r.cfg.Transactions.End(m, now, marker, &fx); open {
					p.transactions.add(marker.ProducerID, key)
				}
			}
			const inLogCallback = true // a callback of the log must not append, so another goroutine appends the writes
			e.end(&fx, inLogCallback)
		}
	})
}

// openTransactions tracks which keys of a partition have records in each producer's open
// transaction, so that a marker is given only to those keys. Safe for concurrent use.
type openTransactions struct {
	mu   sync.Mutex
	keys map[int64]map[string]struct{} // by producer id
}

// add adds a key to a producer's transaction. The caller holds the mutex of the key's Entry.
func (t *openTransactions) add(producerID int64, key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys == nil {
		t.keys = map[int64]map[string]struct{}{}
	}
	if t.keys[producerID] == nil {
		t.keys[producerID] = map[string]struct{}{}
	}
	t.keys[producerID][key] = struct{}{}
}

// take removes the keys of a producer's transaction, and returns them.
func (t *openTransactions) take(producerID int64) map[string]struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	keys := t.keys[producerID]
	delete(t.keys, producerID)
	return keys
}
