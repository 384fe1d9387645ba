package api

import (
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

const (
	// retryWindow is how long a refused batch is remembered. That is enough for the producer's later batches that were already
	// under way when it got the error, because they arrive within one request timeout.
	retryWindow = time.Minute
	// maxExpectedRetries bounds the memory of expectedRetries at a few megabytes.
	maxExpectedRetries = 100_000
)

// expectedRetries remembers the batches of idempotent producers that got a retriable error.
//
// A log accepts any sequence number from a producer that it does not know. If the first batch is refused
// and the second one is accepted, each retry of the first is out of order (KAFKA-14359). So while such a retry is
// expected, the log must not accept a later batch as the producer's first. The handler of Produce uses three
// methods: add after a retriable error, awaitsEarlierBatch before each append, and remove after a successful append.
//
// The zero value is ready for use. It is safe for concurrent use.
type expectedRetries struct {
	count atomic.Int64 // len(batches); it is usually 0, and then awaitsEarlierBatch and remove take no lock

	mu        sync.Mutex
	batches   map[uint64]refusedBatch // for each retryKey, the refused batch with the lowest sequence number
	nextSweep time.Time               // when the method lock next removes the expired batches
}

type refusedBatch struct {
	sequence int32
	expires  time.Time
}

// sentBatch is the records of one partition in a Produce request. They are not validated yet.
type sentBatch struct {
	connection uint64 // part of the key, so that a client cannot block the producer of another client
	topic      []byte // the name or the id
	partition  int32
	records    []byte
}

var retryKeySeed = maphash.MakeSeed()

// retryKey returns a hash of the connection, the partition, the producer and its epoch. It also returns the
// batch's first sequence number. ok is false unless the batch is from an idempotent producer.
func (s sentBatch) retryKey() (key uint64, sequence int32, ok bool) {
	b := record.Batch(s.records)
	if len(b) < record.HeaderSize || b.Magic() != 2 || !b.HasProducerID() || b.BaseSequence() < 0 {
		return 0, 0, false
	}
	type fields struct {
		connection uint64
		topic      uint64
		partition  int32
		producer   int64
		epoch      int16
	}
	f := fields{
		connection: s.connection,
		topic:      maphash.Bytes(retryKeySeed, s.topic),
		partition:  s.partition,
		producer:   b.ProducerID(),
		epoch:      b.ProducerEpoch(),
	}
	return maphash.Comparable(retryKeySeed, f), b.BaseSequence(), true
}

func (e *expectedRetries) add(s sentBatch) {
	key, sequence, ok := s.retryKey()
	if !ok {
		return
	}
	now := e.lock()
	defer e.unlock()
	earliest, found := e.batches[key]
	if found && earliest.precedes(sequence, now) { // only the earliest refused batch is kept
		return
	}
	if !found && len(e.batches) >= maxExpectedRetries { // the table is full, so this producer gets no protection
		return
	}
	if e.batches == nil {
		e.batches = map[uint64]refusedBatch{}
	}
	e.batches[key] = refusedBatch{sequence, now.Add(retryWindow)}
}

// awaitsEarlierBatch reports whether the retry of an earlier batch of the same producer and partition is expected.
func (e *expectedRetries) awaitsEarlierBatch(s sentBatch) bool {
	if e.count.Load() == 0 {
		return false
	}
	key, sequence, ok := s.retryKey()
	if !ok {
		return false
	}
	now := e.lock()
	defer e.unlock()
	earliest, found := e.batches[key]
	return found && earliest.precedes(sequence, now)
}

// remove records that a batch was appended. From now on the log checks the producer's sequence numbers.
func (e *expectedRetries) remove(s sentBatch) {
	if e.count.Load() == 0 {
		return
	}
	if key, _, ok := s.retryKey(); ok {
		e.lock()
		defer e.unlock()
		delete(e.batches, key)
	}
}

// lock takes the lock and returns the time. Once in a while it removes the expired batches.
func (e *expectedRetries) lock() time.Time {
	e.mu.Lock()
	now := time.Now()
	if now.After(e.nextSweep) {
		maps.DeleteFunc(e.batches, func(_ uint64, b refusedBatch) bool { return now.After(b.expires) })
		e.nextSweep = now.Add(retryWindow)
	}
	return now
}

// unlock updates count, and releases the lock.
func (e *expectedRetries) unlock() {
	if len(e.batches) == 0 {
		e.batches = nil // frees the memory, which an emptied map would keep
	}
	e.count.Store(int64(len(e.batches)))
	e.mu.Unlock()
}

// precedes reports whether the batch is still remembered, and comes before a sequence number.
func (b refusedBatch) precedes(sequence int32, now time.Time) bool {
	return record.SequenceBefore(b.sequence, sequence) && !now.After(b.expires)
}
