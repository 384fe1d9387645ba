package queue

import (
	"math"
	"time"
	"unsafe"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Rules are the settings of the group. They may change between calls.
type Rules = groupconfig.Queue

// Holder identifies a session that acquires records. It is never 0.
type Holder uint64

// Never is the deadline of a queue in which nothing expires.
const Never = time.Duration(math.MaxInt64)

// Queue is the state of a share-partition. It is not safe for concurrent use.
//
// Offsets below q.start are done, and offsets from q.end on were never delivered. Between the two, the queue lists the unfinished
// offsets, and any offset that it does not list is done. So the memory depends on the number of unfinished records, not on end-start.
type Queue struct {
	Counters Counters
	// Gaps has offsets that are known to have no records. They count towards no limit and in no report.
	Gaps record.Gaps

	start, end int64
	spans      spanList // the records in flight; a finished range stays until it is stored
	backlog    backlog  // the records that wait for a retry
	order      *order   // nil unless the queue keeps the order of each key

	// A change collects records in these two buffers. It ends with a call of normalize, which moves them to q.spans.
	added     []span            // new spans in any order, such as those of records that have left the backlog
	unblocked []unfinishedRange // records that no longer wait for an earlier one with their key

	now    time.Duration // the time of the last call of Expire or EndWrite
	origin Origin        // converts the queue's times to the Unix times of the stored state
	// hasAbandonedFirst means that a member has abandoned a record (abandoned.go).
	hasAbandonedFirst bool

	storedStart int64 // the start offset that the share coordinator has
	// write describes the request that stores changes at the share coordinator.
	write struct {
		inFlight      bool
		began         time.Duration // the back-offs of the write's acknowledgements count from this time
		start         int64         // the start offset in the write
		hasPendingAck bool          // an acknowledgement waits for the next write
	}

	spanSummary // counts and deadlines, which normalize derives from the spans
}

// Start returns the offset below which all records are done.
func (q *Queue) Start() int64 { return q.start }

// End returns the offset at which the new records begin. The queue has never delivered these, and has no state for them.
func (q *Queue) End() int64 { return q.end }

// Deadline returns when the next lock or back-off ends, or Never.
func (q *Queue) Deadline() time.Duration {
	inSpans := q.spanSummary.deadline
	inBacklog := q.backlog.nextDue()
	if inBacklog <= q.now { // records of the backlog that are already due need no timer; the next fetch takes them
		return inSpans
	}
	return min(inSpans, inBacklog)
}

// Bytes returns the memory that the state of the records takes.
func (q *Queue) Bytes() int64 {
	n := int64(cap(q.spans)+cap(q.added))*int64(unsafe.Sizeof(span{})) + q.backlog.bytes
	if q.order != nil {
		n += q.order.bytes() + int64(cap(q.unblocked))*int64(unsafe.Sizeof(unfinishedRange{}))
	}
	return n
}

// Counters count records since the queue was loaded.
type Counters struct {
	Delivered, Redelivered                int64
	Accepted, Released, Rejected, Renewed int64
	TimedOut                              int64
	DeadLetters, Discarded                int64
	Expired                               int64 // older than the TTL; DeadLetters or Discarded counts them too
	Lost                                  int64 // deleted from the log before they were done
}
