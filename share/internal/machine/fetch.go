package machine

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// smallQueue is the memory that a queue may take even if the broker's limit is exceeded, so that each
// queue makes progress.
const smallQueue = 4 << 10

var errNothingHeld = apierror.New(kerr.InvalidRecordState, "The member holds no records of the partition. They are released when its leader changes.")

// gap says that the log has no whole batch from an offset to below logEnd. There is nothing to fetch
// there until the log grows.
type gap struct{ from, logEnd int64 }

// acquirableEnd returns the offset below which a fetch may acquire records now. It is 0 if there are none.
func (m *Machine[F, A]) acquirableEnd(in Input) (int64, error) {
	if m.queue == nil || m.lease.suspended() {
		return 0, m.closed
	}
	if in.LogErr != nil {
		return 0, in.LogErr
	}
	m.followLogStart(in)
	end := in.LogEnd
	if end == m.gap.logEnd {
		end = m.gap.from
	}
	if m.bytes > smallQueue && in.MemoryExceeded {
		end = min(end, m.queue.End())
	}
	return end, nil
}

// NextFetchOffset returns the first offset that a fetch could acquire now, if there is one. An error is
// the one that the fetch would get.
func (m *Machine[F, A]) NextFetchOffset(in Input) (offset int64, ok bool, err error) {
	end, err := m.acquirableEnd(in)
	if end == 0 {
		return 0, false, err
	}
	offset, ok = m.queue.NextFetchOffset(end, in.Rules)
	return offset, ok, nil
}

// Acquirable has the offsets that a fetch may look up in the log, and then acquire.
type Acquirable struct {
	queue.Acquirable
	NewFrom int64 // the records from here on were never delivered
	LogEnd  int64 // of the Input
	// Checking means that the lease has expired, and a check has begun. There are no ranges then.
	Checking bool
	// NeedsStep means that the queue has changes to write, for example because it has followed the log start.
	NeedsStep bool

	generation Generation
}

// Acquirable begins an acquisition of about maxRecords. It appends the ranges to scratch. If there are any,
// look them up in the log, and call Acquire. Other events may come in between, but no other acquisition.
func (m *Machine[F, A]) Acquirable(maxRecords int64, noLastAttempt bool, scratch []queue.Range, in Input) (Acquirable, error) {
	end, err := m.acquirableEnd(in)
	if end == 0 {
		return Acquirable{}, err
	}
	limits := queue.Limits{MaxRecords: maxRecords, UpTo: end, NoLastAttempt: noLastAttempt}
	a := Acquirable{
		Acquirable: m.queue.Acquirable(limits, in.Rules, scratch),
		NewFrom:    m.queue.End(),
		LogEnd:     in.LogEnd,
		NeedsStep:  m.queue.NeedsWrite() && !m.queue.Writing() && m.store.writeAfter == 0,
		generation: m.generation,
	}
	if len(a.Ranges) > 0 && in.Now >= m.lease.until {
		a.Ranges = a.Ranges[:0]
		a.Checking = true
		m.startCheck(in.Now, true)
	}
	return a, nil
}

// NoGap is the value of Found.GapFrom if the log has had a batch for each offset that was looked up.
const NoGap = -1

// Found is what the log has at acquirable offsets.
type Found struct {
	Ranges  []queue.LogRange
	GapFrom int64 // the log has no whole batch from this offset on
}

// Acquire locks the records that were found for a, as far as they are still available. Call Step afterwards.
func (m *Machine[F, A]) Acquire(h queue.Holder, a *Acquirable, found Found, in Input) []queue.Delivery {
	if found.GapFrom != NoGap {
		m.gap = gap{found.GapFrom, a.LogEnd}
	}
	if !m.isCurrent(a.generation) {
		return nil
	}
	return m.queue.Acquire(h, found.Ranges, in.Rules, in.Now)
}

// Acknowledge applies all acknowledgements of a request or, after an error, none. If they must be stored,
// it returns true, and a later event has pending in Effects.Acks. Call Step afterwards.
func (m *Machine[F, A]) Acknowledge(h queue.Holder, acks []queue.Ack, pending A, in Input) (waits bool, err error) {
	if m.closed != nil {
		return false, m.closed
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

// Holds reports whether a session has records, and whether one of them is in its last delivery.
func (m *Machine[F, A]) Holds(h queue.Holder, rules *queue.Rules) (some, lastAttempt bool) {
	if m.queue == nil {
		return false, false
	}
	return m.queue.Holds(h, rules)
}
