package coordinator

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/growstack"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// appenderConfig is what an appender needs. All fields are required.
type appenderConfig struct {
	log       Log
	topic     string // for messages
	partition int32
	epoch     int32 // the leader epoch in which the leadership began
	builder   *BatchBuilder
	acks      int16         // Config.Acks
	timeout   time.Duration // how long to wait for an acknowledgement; a later one is ignored
	logger    *slog.Logger
	failures  *loglimit.Limit // limits the log lines about batches that were not written
	spawn     func(func())    // calls a function in a goroutine
}

// appender appends writes to one partition in the order in which they were queued. It appends
// one batch at a time, and waits until that batch is acknowledged or times out. Writes that are queued
// meanwhile share the next batch if they have the same transaction and the same acks. The batch is synced if one of them asks for it.
//
// The appender has no permanent goroutine. One call of the method run appends one batch. A write that finds the appender idle
// causes such a call (see enqueue). When a batch ends and more writes are queued, finish causes the next call.
//
// Lock order: enqueue is called with the mutex of an entry held, and takes mu under it. While mu is held, the appender starts
// goroutines but calls no callback.
type appender struct {
	appenderConfig

	mu      sync.Mutex
	queue   []queuedWrite
	busy    bool          // a batch is in progress, or a.run is about to be called
	current *batch        // the batch that is being appended
	spare   []queuedWrite // the emptied slice of an earlier batch; a.take reuses it as the queue
	closed  bool
	reports resultReports // how far the entries have got their results
}

// queuedWrite is a write, with the entry that gets its result.
type queuedWrite struct {
	entry resultReceiver
	Write
}

// maxSpareWrites is the largest capacity of a slice that is kept as appender.spare, so that a burst of
// writes does not hold on to its memory.
const maxSpareWrites = 1 << 10

// resultReceiver is an Entry without its type parameters. written gets the result of a write: the base offset
// of its batch, or −1 and an error.
type resultReceiver interface {
	written(w Write, base int64, err error)
}

// batch holds the writes that are appended together.
type batch struct {
	writes []queuedWrite
	kind   Kind
	sent   bool        // it was given to the log, or is about to be
	timer  *time.Timer // limits the wait for the acknowledgement; nil before the log has the batch
}

// enqueueResult says what the caller of enqueue must do once it holds no lock.
type enqueueResult int

const (
	nothingToDo     enqueueResult = iota // another goroutine appends the writes
	mustRunAppender                      // the appender was idle: call run
	mustFailWrites                       // the appender is closed, and has queued nothing: fail the writes with kerr.NotCoordinator
)

// enqueue queues the writes of an entry. inCallback says that the caller is a callback of the log, which must not append.
func (a *appender) enqueue(e resultReceiver, writes []Write, inCallback bool) enqueueResult {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return mustFailWrites
	}
	for _, w := range writes {
		a.queue = append(a.queue, queuedWrite{e, w})
	}
	if a.busy {
		return nothingToDo
	}
	a.busy = true
	if inCallback || a.log.Hangs(a.partition) { // a disk that hangs must not block the caller
		a.spawn(func() {
			growstack.ForAppend() // grows the new goroutine's stack once, instead of in several steps
			a.run()
		})
		return nothingToDo
	}
	return mustRunAppender
}

// run appends the next batch.
func (a *appender) run() {
	maxBytes := a.log.MaxBatchBytes(a.partition)
	b := a.take(maxBytes)
	if b == nil {
		return
	}
	records, err := a.build(b, maxBytes)
	if err != nil {
		a.finish(b, -1, err)
		return
	}
	if open := a.markSent(b); !open {
		a.finish(b, -1, kerr.NotCoordinator)
		return
	}
	acks := a.acks
	if b.kind.Unacknowledged { // these writes do not wait for other replicas
		acks = 0
	}
	a.log.Append(a.partition, a.epoch, records, acks, func(base int64, err error) { a.finish(b, base, err) })
	a.startTimeout(b)
}

// startTimeout limits the wait for the acknowledgement of a batch.
func (a *appender) startTimeout(b *batch) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current == b { // the batch is not acknowledged yet
		b.timer = time.AfterFunc(a.timeout, func() {
			err := fmt.Errorf("append to partition %d of %s: not acknowledged within %v: %w",
				a.partition, a.topic, a.timeout, kerr.RequestTimedOut)
			a.finish(b, -1, err)
		})
	}
}

// take takes the writes of the next batch from the front of the queue. It returns nil if the queue is empty.
func (a *appender) take(maxBytes int) *batch {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.queue) == 0 { // a.close has emptied the queue since a.run was started
		a.busy = false
		return nil
	}
	n, kind := nextBatch(a.queue, maxBytes)
	b := &batch{kind: kind}
	if n == len(a.queue) { // the batch takes over the whole slice, without a copy
		b.writes = a.queue
		a.queue = a.spare
		a.spare = nil
	} else {
		b.writes = append(b.writes, a.queue[:n]...)
		a.queue = append(a.queue[:0], a.queue[n:]...)
	}
	a.current = b
	return b
}

// nextBatch returns how many writes from the front of the queue can share a batch of maxBytes, and the kind of that batch.
// n is at least 1.
func nextBatch(queue []queuedWrite, maxBytes int) (n int, kind Kind) {
	kind = queue[0].Kind()
	size := record.HeaderSize + queue[0].Size()
	for n = 1; n < len(queue); n++ {
		size += queue[n].Size()
		if size > maxBytes || queue[n].Kind() != kind {
			break
		}
	}
	return n, kind
}

func (a *appender) build(b *batch, maxBytes int) (record.Batch, error) {
	a.builder.Reset()
	for i := range b.writes {
		b.writes[i].AppendTo(a.builder)
	}
	return a.builder.Build(b.kind, maxBytes)
}

// markSent marks a batch as sent, or returns false if the appender is closed. Call it only after a.build has read the batch's
// writes: a.close can fail the writes of a sent batch at any time, and their entries may then change them.
func (a *appender) markSent(b *batch) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	b.sent = !a.closed
	return b.sent
}

// finish ends a batch, unless it has ended already, and reports the result to the entries.
func (a *appender) finish(b *batch, base int64, err error) {
	if wasCurrent := a.endCurrent(b, base, err); !wasCurrent {
		return
	}
	if err != nil && a.failures.Allow() {
		a.logger.Warn("could not write a batch of a coordinator",
			"topic", a.topic, "partition", a.partition, "writes", len(b.writes), "err", err)
	}
	for _, w := range b.writes {
		w.entry.written(w.Write, base, err)
	}
	a.releaseReported(b, base, err)
}

// endCurrent ends the current batch, and starts the next one. It does nothing, and returns false, if b is no longer current.
func (a *appender) endCurrent(b *batch, base int64, err error) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current != b {
		return false
	}
	a.current = nil
	if b.timer != nil {
		b.timer.Stop()
	}
	if err == nil {
		a.reports.begin(base)
	}
	a.busy = len(a.queue) > 0
	if a.busy {
		a.spawn(a.run) // in a new goroutine, because this may be a callback of the log, which must not append
	}
	return true
}

// releaseReported is called when the entries have got the result of a batch. It keeps the batch's slice for reuse.
func (a *appender) releaseReported(b *batch, base int64, err error) {
	clear(b.writes)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.reports.end(base)
	}
	if a.spare == nil && cap(b.writes) <= maxSpareWrites {
		a.spare = b.writes[:0]
	}
}

// close ends the appender. All writes that are not acknowledged yet fail with
// kerr.NotCoordinator.
func (a *appender) close() {
	a.mu.Lock()
	a.closed = true
	failed := a.queue
	a.queue = nil
	// If the batch is not sent yet, the method run still works on it. run will see that the appender is closed, and fail the batch.
	if b := a.current; b != nil && b.sent {
		a.current = nil
		failed = append(slices.Clip(b.writes), failed...)
		if b.timer != nil {
			b.timer.Stop()
		}
	}
	a.mu.Unlock()
	for _, w := range failed {
		w.entry.written(w.Write, -1, kerr.NotCoordinator)
	}
}
