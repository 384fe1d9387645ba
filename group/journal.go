package group

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
)

const (
	// journalRetry is the time between a failed write and the next attempt.
	journalRetry = 250 * time.Millisecond
	// journalDelay is how long the write of a record is put off if no response depends on the record.
	journalDelay = 100 * time.Millisecond
	// journalRecordBytes is what a record takes in memory beside its key and value.
	journalRecordBytes = 64
)

// journal writes the records of a consumer, share or streams group to __consumer_offsets.
//
// A step changes the state in memory at once, and adds its records to the journal. The journal has
// at most one write under way, and retries it until it succeeds. The log therefore never has a
// change without all earlier changes. For example, it never has a partition's new owner without the
// release by the old owner. Steps that happen during a write share the next write. A response waits
// until the records that it depends on are durable.
//
// The records of a step go into one batch, unless they are too large for that. The zero value is an empty journal.
type journal struct {
	queue   []journalRecord // the records that are not durable yet, the oldest first
	durable journalPosition // the position of the last durable record
	memory  memorySize      // the bytes of queue

	writing  *journalWrite // nil if none is under way
	maxBytes int           // the limit for writes after the log has refused one as too large; otherwise 0
	// failure is the error of the last failed write, until a write succeeds. While it is set, the
	// group must refuse requests that add records, so that the queue cannot grow without limit.
	failure error
	writeAt time.Time // when to retry a failed write, or to write delayed records; otherwise zero
	delayed bool      // all records of the queue are from addLater, and wait for writeAt
	waiting []journalWaiter
}

// journalPosition counts the records of a journal. Position 0 is always durable.
type journalPosition uint64

type journalRecord struct {
	key, value []byte // value is nil in a tombstone
	endsStep   bool   // it is the last record of its step
}

func (r *journalRecord) size() int { return journalRecordBytes + len(r.key) + len(r.value) }

// durableResponse is a response that waits for a journal.
type durableResponse interface {
	action
	// fail replaces the result with an error.
	fail(err error)
}

func respondWithError(r durableResponse, err error, fx *effects) {
	r.fail(err)
	fx.Do(r)
}

type journalWaiter struct {
	position journalPosition
	response durableResponse
}

// add adds a record, or a tombstone if value is nil. The journal keeps both slices. Delayed records stop waiting, and are written
// together with this one.
func (j *journal) add(key, value []byte) {
	if j.delayed {
		j.delayed = false
		j.writeAt = time.Time{}
	}
	j.push(key, value)
}

// mayDelay reports whether addLater may be called. That is so if the queue is empty or has only
// delayed records.
func (j *journal) mayDelay() bool { return len(j.queue) == 0 || j.delayed }

// addLater adds a record that no response depends on. Call it only if mayDelay is true. The record
// is written together with the next record from add, or after journalDelay.
func (j *journal) addLater(now time.Time, key, value []byte) {
	if !j.delayed {
		j.delayed = true
		j.writeAt = now.Add(journalDelay)
	}
	j.push(key, value)
}

func (j *journal) push(key, value []byte) {
	r := journalRecord{key: key, value: value}
	j.queue = append(j.queue, r)
	j.memory += memorySize(r.size())
}

// end returns the position of the newest record.
func (j *journal) end() journalPosition { return j.durable + journalPosition(len(j.queue)) }

// isDurable reports whether the records up to a position are durable.
func (j *journal) isDurable(position journalPosition) bool { return position <= j.durable }

// busy reports whether some records are not durable yet.
func (j *journal) busy() bool { return len(j.queue) > 0 }

// runWhenDurable runs r, which usually sends a response, as soon as the records up to position are durable. If a write fails
// before that, r gets the error and runs then.
func (j *journal) runWhenDurable(position journalPosition, r durableResponse, fx *effects) {
	switch {
	case j.isDurable(position):
		fx.Do(r)
	case j.failure != nil:
		respondWithError(r, j.failure, fx)
	default:
		j.waiting = append(j.waiting, journalWaiter{position, r})
	}
}

// flush marks the end of a step in the queue. It begins a write, unless one is under way or writeAt has not come yet. Each step
// that adds records calls it, and so does the tick at writeAt.
func (j *journal) flush(now time.Time, fx *effects) {
	if len(j.queue) == 0 {
		return
	}
	j.queue[len(j.queue)-1].endsStep = true
	if j.writing != nil || j.writeAt.After(now) {
		return
	}
	j.delayed = false
	j.writeAt = time.Time{}
	j.writing = &journalWrite{records: slices.Clone(j.queue[:j.nextWriteLength()]), timeMS: now.UnixMilli()}
	fx.Write(j.writing)
}

// written handles the result of a write. It ignores writes that are not the journal's own.
func (j *journal) written(now time.Time, w coordinator.Write, err error, fx *effects) {
	done, ok := w.(*journalWrite)
	if !ok || done != j.writing {
		return
	}
	j.writing = nil
	switch {
	case err == nil:
		j.advance(len(done.records), fx)
	case errors.Is(offsetCommitError(err), kerr.InvalidCommitOffsetSize) && len(done.records) > 1:
		// offsetCommitError gives this code if the log has refused the batch as too large. Try again with half the size.
		j.maxBytes = done.Size() / 2
	default:
		j.writeAt = now.Add(journalRetry)
		j.fail(membershipError(err, errNotAvailable), fx) // translates the log's error into one for members
	}
	j.flush(now, fx)
}

// advance drops n records that are durable, and sends the responses that waited for them.
func (j *journal) advance(n int, fx *effects) {
	for i := range j.queue[:n] {
		j.memory -= memorySize(j.queue[i].size())
	}
	j.durable += journalPosition(n)
	j.failure = nil
	j.queue = slices.Delete(j.queue, 0, n)
	for _, w := range j.waiting {
		if j.isDurable(w.position) {
			fx.Do(w.response)
		}
	}
	j.waiting = slices.DeleteFunc(j.waiting, func(w journalWaiter) bool { return j.isDurable(w.position) })
	if len(j.queue) == 0 { // free the arrays, and let the next write try the full size again
		j.queue = nil
		j.waiting = nil
		j.maxBytes = 0
	}
}

// fail gives all waiting responses an error.
func (j *journal) fail(err error, fx *effects) {
	j.failure = err
	for _, w := range j.waiting {
		respondWithError(w.response, err, fx)
	}
	j.waiting = nil
}
