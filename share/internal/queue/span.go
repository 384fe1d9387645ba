package queue

import (
	"slices"
	"sort"
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// span is a range of offsets that have the same state.
type span struct {
	first, last int64
	spanState
}

// spanState is the state of each record of a span. Adjacent spans with equal states are merged.
type spanState struct {
	due           time.Duration // the end of the acquisition lock or the back-off
	acquiredAt    time.Duration // the time of the delivery, while the span is acquired
	holder        Holder        // the session that holds an acquired span, or 0 if that session has ended
	deliverySize  int32         // the number of records that the last delivery had
	deliveryCount int16
	phase         phase
	// isTimedSessionLock makes a session lock end at due nevertheless, because the client may have forgotten the record
	// (session_lock.go).
	isTimedSessionLock bool
	// exclusive marks an exclusive delivery (extra.go).
	exclusive bool
	// givenBack means that a stopping member has given the records back. Their next delivery has at most half of deliverySize
	// records (give_back.go).
	givenBack bool

	// An acknowledgement takes effect when it is stored. Until then the span stays acquired.
	ackStage        ackStage
	ackType         byte  // the type of the acknowledgement in the request, such as accept or release
	phaseWhenStored phase // the phase after the acknowledgement is stored

	// Changes other than acknowledgements take effect at once, and are stored afterwards.
	dirty          bool // the span has a change that waits for the next write
	changeInFlight bool // the write in flight has such a change

	cause state.Cause // why a span in the phase archiving needs a dead letter
}

// maxDeliverySize keeps deliverySize within its type.
const maxDeliverySize = 1 << 30

// phase is the state of a record. The phases are those of KIP-932, plus waiting.
type phase int8

const (
	available    phase = iota // a fetch may acquire it
	waiting                   // it waits for the end of its back-off
	acquired                  // a member holds it
	archiving                 // it gets no more deliveries, but its dead letter is not written yet
	acknowledged              // a member has accepted it
	archived                  // it has ended without being accepted

	phases // the number of phases
)

// final reports whether the group is done with a record in this phase.
func (p phase) final() bool { return p >= acknowledged }

// ackStage says how far the acknowledgement of a span is on its way to the share coordinator.
type ackStage int8

const (
	noAck      ackStage = iota
	ackPending          // it waits for the next write
	ackWriting          // it is in the write in flight
)

func (s *span) len() int64 { return s.last - s.first + 1 }

// isStored reports whether the share coordinator has the last change of a span.
func (s *span) isStored() bool { return !s.dirty && !s.changeInFlight }

// spanList has sorted, disjoint spans.
type spanList []span

// search returns the index of the first span that ends at offset or later.
func (l spanList) search(offset int64) int {
	return sort.Search(len(l), func(i int) bool { return l[i].last >= offset })
}

// at returns the span that has an offset, or nil.
func (l spanList) at(offset int64) *span {
	i := l.search(offset)
	if i == len(l) || l[i].first > offset {
		return nil
	}
	return &l[i]
}

// splitAt divides the span that has both offset-1 and offset, if there is one. It returns the index of the first span
// that begins at offset or later.
func (l *spanList) splitAt(offset int64) int {
	spans := *l
	i := spans.search(offset)
	if i == len(spans) || spans[i].first >= offset {
		return i
	}
	spans = slices.Insert(spans, i, spans[i])
	spans[i].last = offset - 1
	spans[i+1].first = offset
	*l = spans
	return i + 1
}

// isolate returns the spans from offset first to offset last. It splits a span that lies only partly in that range.
func (l *spanList) isolate(first, last int64) []span {
	from := l.splitAt(first)
	to := l.splitAt(last + 1)
	return (*l)[from:to]
}
