package machine

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file has the events by which members fetch and acknowledge records.
//
// The state machine does not read the log, so an acquisition has three steps: BeginAcquire names offsets, the caller looks them up
// in the log, and EndAcquire locks the records that were found. These events start no write or load. The caller starts that work
// afterwards, by calling Step.

// errNothingHeld answers an acknowledgement that comes while no queue is loaded.
var errNothingHeld = apierror.New(kerr.InvalidRecordState,
	"The member holds no records of the partition. They are released when its leader changes.")

// partialBatch is a record batch of which the group may read only the beginning. For example, the batch has the offsets 10 to 19, and
// the group may read only below 15. Then from is 10 and logEnd is 15. Fetches stop before the batch until logEnd moves.
type partialBatch struct{ from, logEnd int64 }

// nothingToFetch is the end offset for a fetch that may acquire no record.
const nothingToFetch = 0

// prepareFetch brings the queue up to date with in, and returns the offset below which a fetch may acquire records now.
func (m *Machine[F, A]) prepareFetch(in Input) (end int64, err error) {
	if m.queue == nil || m.lease.suspended() { // the lease is suspended while the leader awaits a check
		return nothingToFetch, m.closeErr // nil unless the share-partition has closed
	}
	if in.LogErr != nil {
		return nothingToFetch, in.LogErr
	}
	m.followLogStart(in)
	if in.Rules.Paused || m.orderChanged(in) { // if the order by key was turned on or off, the queue must be loaded again first
		return nothingToFetch, nil
	}
	return m.fetchableEnd(in), nil
}

// fetchableEnd returns in.LogEnd, or a lower offset if the last batch is partial or memory is short.
func (m *Machine[F, A]) fetchableEnd(in Input) int64 {
	end := in.LogEnd
	if end == m.partialBatch.logEnd { // the batch is still partial
		end = m.partialBatch.from
	}
	if m.lacksMemory(in) { // offer only the records that the queue has already
		end = min(end, m.queue.End())
	}
	return end
}

// NextFetchOffset returns the first offset that a fetch could acquire now, if there is one. An error is
// the one that the fetch would get. It updates the queue as a fetch does, but locks no record.
func (m *Machine[F, A]) NextFetchOffset(in Input) (offset int64, ok bool, err error) {
	end, err := m.prepareFetch(in)
	if end == nothingToFetch {
		return 0, false, err
	}
	offset, ok = m.queue.NextFetchOffset(end, in.Rules)
	return offset, ok, nil
}

// Lookup asks the caller to look something up in the log: the records at the offsets in Ranges, or, if NeedsKeys is set, the
// keys from KeysFrom on. The caller passes it back with the result.
type Lookup struct {
	queue.Candidates
	Start   int64 // the records below it are done
	NewFrom int64 // the records from here on were never delivered
	LogEnd  int64 // Input.LogEnd at that moment
	// RenewsLease means that Ranges is empty because the lease has expired. A request for a new confirmation has begun.
	RenewsLease bool
	// NeedsStep means that the queue has changes to write or must be loaded again. The caller must call Step, which starts that work.
	NeedsStep bool

	generation Generation // identifies the queue, which may be dropped or loaded again before the result arrives
}

// BeginAcquire returns the offsets that a fetch may acquire. It ignores limits.UpTo, and appends the ranges to scratch. If there are
// ranges, look them up in the log, and call EndAcquire. Other events may come in between, but no other acquisition.
func (m *Machine[F, A]) BeginAcquire(limits queue.Limits, scratch []queue.Range, in Input) (Lookup, error) {
	end, err := m.prepareFetch(in)
	if end == nothingToFetch {
		needsReload := m.queue != nil && m.orderChanged(in) // Step begins that load
		return Lookup{NeedsStep: needsReload}, err
	}
	limits.UpTo = end
	lookup := Lookup{
		Candidates: m.queue.Acquirable(limits, in.Rules, scratch),
		Start:      m.queue.Start(),
		NewFrom:    m.queue.End(),
		LogEnd:     in.LogEnd,
		NeedsStep:  m.queue.NeedsWrite() && !m.queue.Writing() && !m.store.lastWriteFailed(), // after a failure, the write waits
		generation: m.generation,
	}
	if len(lookup.Ranges) > 0 && in.Now >= m.lease.until { // there are records, but the lease must be renewed first
		lookup.Ranges = lookup.Ranges[:0]
		lookup.RenewsLease = true
		m.startCheck(in.Now, leaseEnded)
	}
	if len(lookup.Ranges) == 0 && !lookup.NeedsKeys {
		m.reportLimit(in) // if a limit is the reason why the fetch gets nothing, that is logged
	}
	return lookup, nil
}

// NoGap is the value of Found.GapFrom if the lookup has found a batch for each offset.
const NoGap = -1

// Found is what the log has at the offsets of a Lookup.
type Found struct {
	Ranges []queue.LogRange
	// Successors matters only in an ordered queue. If a record in Ranges has expired or was removed, the queue gives it up without
	// a delivery. Successors has the next records of the same key that have expired or were removed too. The queue gives them up in
	// the same write. See Machine.Successors.
	Successors []queue.LogRange
	GapFrom    int64 // the offset from which the log has only a partial batch, or NoGap
}

// EndAcquire locks for the session h those of the found records that are still available. Call Step afterwards.
func (m *Machine[F, A]) EndAcquire(h queue.Holder, lookup *Lookup, found Found, in Input) []queue.Delivery {
	if found.GapFrom != NoGap {
		m.partialBatch = partialBatch{from: found.GapFrom, logEnd: lookup.LogEnd}
	}
	if !m.isCurrent(lookup.generation) || in.Rules.Paused {
		return nil
	}
	deliveries := m.queue.Acquire(h, found.Ranges, in.Rules, in.Now)
	m.queue.Keys().EndSuccessors(found.Ranges, found.Successors, in.Rules)
	return deliveries
}

// Acknowledge applies all acknowledgements of a request or, after an error, none. waits is true if they must be stored
// before the response. pending is the caller's handle for the request: when the write has ended, a later event hands it
// back in Effects.Acks. Call Step afterwards.
func (m *Machine[F, A]) Acknowledge(h queue.Holder, acks []queue.Ack, pending A, in Input) (waits bool, err error) {
	if m.closeErr != nil {
		return false, m.closeErr
	}
	if m.queue == nil {
		return false, errNothingHeld
	}
	waits, err = m.queue.Acknowledge(h, acks, in.Rules, in.Now)
	if waits {
		m.store.acks = append(m.store.acks, pending)
	}
	return waits, err
}

// LocksOf returns the locks of a session. While no queue is loaded, it returns those of an empty queue.
func (m *Machine[F, A]) LocksOf(h queue.Holder) queue.Locks {
	if m.queue == nil {
		return new(queue.Queue).LocksOf(h)
	}
	return m.queue.LocksOf(h)
}
