package queue

import (
	"time"
	"unsafe"

	"github.com/gracchus-mq/gracchus/share/state"
)

// This file has the state of an ordered queue, in which each key has at most one record in flight.
//
// The queue reads the keys of records before it delivers them (order_add_keys.go). The first unfinished record of each key gets a span.
// The later records wait in the key index (order_unblock.go).

// order is the additional state of an ordered queue.
type order struct {
	index keyIndex
	// awaitingKeys has the records of the stored state whose keys a new leader has yet to read from the log. The ranges are sorted, and
	// above all other unfinished records.
	awaitingKeys    []unfinishedRange
	awaitingKeysCap int // the capacity of the whole array behind awaitingKeys, for the memory limit
	// atUnreadableBatch is set when the reading of keys reaches a batch that cannot be decoded. The next readable batch clears it.
	atUnreadableBatch bool
}

func (o *order) bytes() int64 {
	return o.index.bytes() + int64(o.awaitingKeysCap)*int64(unsafe.Sizeof(unfinishedRange{}))
}

// stoppedByUnreadable reports whether no keys may be added until all records in the index are done. An unreadable batch may have any
// key, so it must be alone in the index. At first the index has the earlier records, and the batch waits for them. Then the index has
// the batch's own records, and the later ones wait.
func (o *order) stoppedByUnreadable() bool { return o.atUnreadableBatch && o.index.unfinishedCount > 0 }

// maxBlockedAhead is the number of blocked records from which the queue avoids reading more keys.
const maxBlockedAhead = 32 << 10

// hasReadFarAhead reports whether very many records are blocked. A fetch then reads more keys only if it has found no record at all.
func (o *order) hasReadFarAhead() bool { return o.index.blockedCount >= maxBlockedAhead }

// takeAwaitingKeys removes the offsets below a limit from awaitingKeys. It calls each for every range, with the removed offsets.
func (o *order) takeAwaitingKeys(below int64, each func(u *unfinishedRange, first, last int64)) {
	for len(o.awaitingKeys) > 0 && o.awaitingKeys[0].First < below {
		u := &o.awaitingKeys[0]
		each(u, u.First, min(u.Last, below-1))
		if u.Last >= below {
			u.First = below
			return
		}
		o.awaitingKeys = o.awaitingKeys[1:]
	}
	if len(o.awaitingKeys) == 0 {
		o.awaitingKeys = nil
		o.awaitingKeysCap = 0
	}
}

// Keys is the queue under another type, which groups the methods that read or change keys. It has no state of its own. Do not keep
// it: the share-partition may replace its queue.
type Keys struct{ q *Queue }

// Keys returns the queue as a [Keys]. It can also be called for a queue without order.
func (q *Queue) Keys() Keys { return Keys{q} }

// Ordered reports whether the queue keeps the order of each key. That depends on the rules at the time of New.
func (q *Queue) Ordered() bool { return q.order != nil }

// ReadAhead returns the number of records whose keys were read, and which are available or blocked by an earlier record.
func (q *Queue) ReadAhead() int64 { return q.countByPhase[available] + q.order.index.blockedCount }

// unfinishedRange is a range of unfinished records that have no span yet. They await their keys, or have just been unblocked.
type unfinishedRange struct {
	Range
	due           time.Duration // the end of the back-off, or 0
	deliveryCount int16
	// cause says why the records need dead letters. The value UnknownCause stands for "no dead letter".
	cause state.Cause
}

func (u *unfinishedRange) needsDeadLetters() bool { return u.cause != state.UnknownCause }

// span returns a span for the offsets first to last, with the delivery state of u: its count, back-off and cause.
func (u *unfinishedRange) span(first, last int64) span {
	s := span{first: first, last: last}
	s.deliveryCount = u.deliveryCount
	// Records that fail often are retried in ever smaller deliveries, each half as large as the previous one. The size of the previous
	// delivery is unknown here, so assume that it had all records of u.
	if u.deliveryCount > 0 {
		s.deliverySize = int32(min(u.Len(), maxDeliverySize))
	}
	switch {
	case u.needsDeadLetters():
		s.phase = archiving // only the dead letter is left to write
		s.cause = u.cause
	case u.due > 0:
		s.phase = waiting
		s.due = u.due
	}
	return s
}
