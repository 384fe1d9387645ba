// Package queue is the state of one share-partition: which records of a partition a share group has
// finished, which its members hold, and which wait.
//
// The package is pure: it has no goroutine, clock or I/O. Times are durations since any fixed moment.
// The caller reads the log ([Queue.Acquirable], [Queue.Acquire]), stores changes ([Queue.BeginWrite],
// [Queue.EndWrite]), writes dead letters ([Queue.Letters]) and calls [Queue.Expire] at
// [Queue.Deadline].
package queue

import (
	"math"
	"slices"
	"sort"
	"time"
	"unsafe"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/share/state"
)

// Rules are the settings of the group. They may change between calls.
type Rules = groupconfig.Queue

// Holder identifies a session that acquires records. It is never 0.
type Holder uint64

// Never is the deadline of a queue in which nothing expires.
const Never = time.Duration(math.MaxInt64)

// phase is the state of a record.
type phase int8

const (
	available phase = iota
	waiting         // for the end of its back-off
	acquired
	archiving // its dead letter is not written yet
	acknowledged
	archived

	phases
)

func (p phase) final() bool { return p >= acknowledged }

// ackState says whether an acknowledgement waits for the next write, or is in the write in flight.
type ackState int8

const (
	noAck ackState = iota
	ackPending
	ackWriting
)

// span is a range of offsets that have the same state.
type span struct {
	first, last int64
	spanState
}

type spanState struct {
	due          time.Duration // the end of the lock or the back-off
	holder       Holder        // 0 in an acquired span: its session has ended
	deliverySize int32         // the number of records that the last delivery had
	count        int16         // of deliveries
	phase        phase

	// An acknowledgement takes effect when it is stored. Until then the span stays acquired.
	ack     ackState
	ackType byte
	next    phase // follows when it is stored

	// Other changes take effect at once, and are stored afterwards.
	dirty    bool
	writing  bool // the write in flight has the span
	rejected bool // else it has reached the delivery limit
}

func (s *span) len() int64 { return s.last - s.first + 1 }

// Counters count records since the queue was loaded.
type Counters struct {
	Delivered, Redelivered                int64
	Accepted, Released, Rejected, Renewed int64
	TimedOut                              int64
	DeadLetters, Discarded                int64
	Lost                                  int64 // the log has deleted them before they were done
}

// Queue is the state of a share-partition. It is not safe for concurrent use.
//
// Offsets below start are done, and those from end on were never delivered. An offset between them is
// done if no span has it. So memory depends on the unfinished records, not on the distance.
type Queue struct {
	Counters Counters

	start, end int64
	spans      []span // sorted and disjoint; a final one stays until it is stored

	storedStart int64
	write       struct {
		inFlight bool
		start    int64
		wanted   bool // an acknowledgement waits for the next write
	}

	// normalize derives these from the spans.
	records  [phases]int64
	deadline time.Duration
	dirty    bool
}

// New returns the queue of a stored state. Its start offset must be set. Back-offs begin again.
func New(stored state.State, rules *Rules, now time.Duration) *Queue {
	q := &Queue{start: stored.StartOffset, end: stored.StartOffset, storedStart: stored.StartOffset}
	for _, b := range stored.Batches {
		if b.Last < q.end {
			continue
		}
		if b.First > q.end {
			q.spans = append(q.spans, span{first: q.end, last: b.First - 1})
		}
		s := span{first: max(b.First, q.end), last: b.Last}
		s.count, s.deliverySize = b.Count, int32(min(s.len(), math.MaxInt32))
		q.end = b.Last + 1
		switch {
		case b.State.Final():
			continue
		case b.State == state.Archiving:
			s.phase, s.rejected = archiving, b.Count < rules.DeliveryLimit
		default:
			s.retry(rules.Wait(s.count), now)
		}
		q.spans = append(q.spans, s)
	}
	q.normalize()
	return q
}

// Start returns the offset below which all records are done.
func (q *Queue) Start() int64 { return q.start }

// End returns the offset from which on no record was delivered.
func (q *Queue) End() int64 { return q.end }

// Deadline returns when the next lock or back-off ends, or Never.
func (q *Queue) Deadline() time.Duration { return q.deadline }

// Bytes returns the memory that the state of the records takes.
func (q *Queue) Bytes() int64 { return int64(cap(q.spans)) * int64(unsafe.Sizeof(span{})) }

// Counts are the numbers of unfinished records below End.
type Counts struct {
	Available, Acquired, Waiting int64
	Letters                      int64 // their dead letters are not written yet
}

// Counts returns the numbers of unfinished records.
func (q *Queue) Counts() Counts {
	return Counts{q.records[available], q.records[acquired], q.records[waiting], q.records[archiving]}
}

// NextRetry returns when the next back-off ends, or Never.
func (q *Queue) NextRetry() time.Duration {
	next := Never
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == waiting {
			next = min(next, s.due)
		}
	}
	return next
}

// search returns the index of the first span that ends at offset or later.
func (q *Queue) search(offset int64) int {
	return sort.Search(len(q.spans), func(i int) bool { return q.spans[i].last >= offset })
}

// split makes sure that no span has both offset-1 and offset. It returns the index of the first span
// from offset on.
func (q *Queue) split(offset int64) int {
	i := q.search(offset)
	if i == len(q.spans) || q.spans[i].first >= offset {
		return i
	}
	q.spans = slices.Insert(q.spans, i, q.spans[i])
	q.spans[i].last, q.spans[i+1].first = offset-1, offset
	return i + 1
}

// spansIn splits the spans at the ends of a range, and returns those inside.
func (q *Queue) spansIn(first, last int64) []span {
	from := q.split(first)
	to := q.split(last + 1)
	return q.spans[from:to]
}

// normalize ends every change. It drops and merges spans, counts their records, and moves the start offset.
func (q *Queue) normalize() {
	q.records = [phases]int64{}
	q.deadline = Never
	q.dirty = false
	kept := q.spans[:0]
	for i := range q.spans {
		s := &q.spans[i]
		// The start offset stands for the final spans at the front.
		if s.phase.final() && (len(kept) == 0 || !s.dirty && !s.writing) {
			continue
		}
		q.records[s.phase] += s.len()
		q.dirty = q.dirty || s.dirty
		if s.phase == waiting || s.phase == acquired && s.ack == noAck {
			q.deadline = min(q.deadline, s.due)
		}
		if n := len(kept); n > 0 && kept[n-1].last+1 == s.first && kept[n-1].spanState == s.spanState {
			kept[n-1].last = s.last
		} else {
			kept = append(kept, *s)
		}
	}
	if cap(kept) > 64 && len(kept) < cap(kept)/4 {
		kept = append(make([]span, 0, 2*len(kept)), kept...)
	}
	q.spans, q.start = kept, q.end
	if len(kept) > 0 {
		q.start = kept[0].first
	}
}
