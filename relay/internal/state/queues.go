package state

import (
	"iter"
	"maps"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Each exported method that changes the queues also encodes the change as an operation, in Queues.ops.

// Unassigned stands for the target partition while the partitions of the target topic are not known yet.
const Unassigned int32 = -1

// Batch identifies the batch that is under way to a target partition. A new leader sends it again
// with the same identity, so the target can drop it as a duplicate.
type Batch struct {
	ProducerID int64
	Epoch      int16
	Sequence   int32
	Count      int // the batch has the first Count records of the queue; 0 if there is no batch
}

// Queue has the unwritten records for one target partition. Only the methods of Queues change it.
//
// Invariant: 0 ≤ Open.Count ≤ len(Records). An empty queue is removed, and never used again.
type Queue struct {
	Target  protocol.TopicPartition
	Records []Queued
	Open    Batch // the "open batch": the batch that is under way
	Popped  int   // records that have left the queue since this process created it

	topicNumber int // Queues.NameNumber of Target.Topic
}

// Queues are the queues of all target partitions.
type Queues struct {
	ops   *encoder
	usage *Usage // counts the payloads that are still needed, so that their segments stay

	byTarget map[protocol.TopicPartition]*Queue
	created  []protocol.TopicPartition // see TakeCreated
	records  int                       // the number of records in all queues
	// ready counts the entries in the queues for each ready record, by its location. Checks are not counted, because their half
	// messages are not ready.
	ready queueCounts

	// Operations and queued records refer to topics by numbers (topic_numbers.go).
	names   []string
	numbers map[string]int
}

// Get returns the queue of a target partition, or nil if it has no records.
func (qs *Queues) Get(target protocol.TopicPartition) *Queue { return qs.byTarget[target] }

// All iterates over the queues, in no order.
func (qs *Queues) All() iter.Seq[*Queue] { return maps.Values(qs.byTarget) }

// RecordCount returns the number of unwritten records.
func (qs *Queues) RecordCount() int { return qs.records }

// Ready returns the number of records that are ready and still queued for a target.
func (qs *Queues) Ready() int { return qs.ready.len }

// Shared reports whether several queued records refer to this location. Checks do not count.
func (qs *Queues) Shared(location int64) bool { return qs.ready.get(location) > 1 }

// TakeCreated returns the targets that have got a queue since the last call. The result is valid
// until the next change.
func (qs *Queues) TakeCreated() []protocol.TopicPartition {
	created := qs.created
	qs.created = created[:0]
	return created
}

// Push adds a record at the end of a target's queue, and returns that queue.
func (qs *Queues) Push(target protocol.TopicPartition, rec Queued) *Queue {
	q := qs.byTarget[target]
	if q == nil {
		q = qs.create(target, qs.NameNumber(target.Topic))
		qs.created = append(qs.created, target)
	}
	qs.Append(q, rec)
	return q
}

// Append is like Push, for a caller that already has the queue. The queue must not have become empty since the caller got it,
// because an empty queue is removed.
func (qs *Queues) Append(q *Queue, rec Queued) {
	qs.ops.pushQueued(q, rec)
	q.Records = append(q.Records, rec)
	qs.link(rec)
}

// SetOpenBatch notes that the first records of a queue are sent in the batch b.
func (qs *Queues) SetOpenBatch(q *Queue, b Batch) {
	qs.ops.openBatch(q, b)
	q.Open = b
}

// AbortBatch records that the target has not taken the open batch. Its records stay in the queue.
func (qs *Queues) AbortBatch(q *Queue) { qs.SetOpenBatch(q, Batch{}) }

// Pop removes the first n records of a queue, and its open batch.
func (qs *Queues) Pop(q *Queue, n int) {
	qs.ops.op(opPopQueued, int64(q.topicNumber), int64(q.Target.Partition), int64(n))
	for _, rec := range q.Records[:n] {
		qs.unlink(rec)
	}
	qs.drop(q, n)
}

// Move notes that the payload of the i-th record of a queue is at a new offset. The cleaner writes old payloads to the end of
// the log again, so that their segments can be deleted.
func (qs *Queues) Move(q *Queue, i int, location int64) {
	qs.ops.op(opMoveQueued, int64(q.topicNumber), int64(q.Target.Partition), int64(i), location)
	qs.unlink(q.Records[i])
	q.Records[i].Location = location
	qs.link(q.Records[i])
}

func (qs *Queues) create(target protocol.TopicPartition, topicNumber int) *Queue {
	q := &Queue{Target: target, topicNumber: topicNumber}
	qs.byTarget[target] = q
	return q
}

func (qs *Queues) drop(q *Queue, n int) {
	q.Records = q.Records[n:]
	q.Open = Batch{}
	q.Popped += n
	if len(q.Records) == 0 {
		delete(qs.byTarget, q.Target)
	}
}

// link counts a record in qs.records, qs.ready and qs.usage. A payload that several queued records share is added to qs.usage
// only once, with the first of them. Checks are not tracked in qs.ready, so each check adds its payload.
func (qs *Queues) link(rec Queued) {
	qs.records++
	if rec.Kind() != Check {
		if first := qs.ready.add(rec.Location); !first {
			return
		}
	}
	qs.usage.add(rec.Location, rec.Size)
}

// unlink reverses link.
func (qs *Queues) unlink(rec Queued) {
	qs.records--
	if rec.Kind() != Check {
		if last := qs.ready.remove(rec.Location); !last {
			return
		}
	}
	qs.usage.remove(rec.Location, rec.Size)
}

// index builds the counters, and lists all queues as created. It is called after a replay, which only fills the queues.
func (qs *Queues) index() {
	for target, q := range qs.byTarget {
		qs.created = append(qs.created, target)
		for _, rec := range q.Records {
			qs.link(rec)
		}
	}
}
