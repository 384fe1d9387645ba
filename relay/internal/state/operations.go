package state

import (
	"encoding/binary"
)

// This file encodes the changes of the state as operations. The leader appends the operations to the partition's log in control
// records, and the next leader rebuilds the state from them (replay.go).
//
// An operation is one byte for its type, followed by the fields that are listed after the colon. Numbers are varints with zigzag
// encoding, and an id has 12 bytes.
const (
	opPosition = iota + 1 // sets the next offset to read: offset

	// These operations change the table of the records that wait. "Source" is the offset at which the producer appended a record. A
	// record's tag packs Record.Stage and Record.Checks.
	opPutRecord    // adds or replaces a record: slot, source, location − source, due, size, tag, then 0, or 1 and an id
	opRemoveRecord // removes a record: slot
	opMoveRecord   // says that a record's bytes were written again: slot, location

	// The history has the latest decisions, such as commits, so that the relay can tell a repeated decision from a conflicting one.
	opAddDecision // adds a decision to the history: outcome, id

	// These operations let numbers stand for the names of topics.
	opAddTopic     // gives a topic the next number, from 1 on: length of the name, bytes
	opForgetTopics // frees all numbers: no fields

	// These operations change the queues. The field "queue" is two numbers: that of the topic, and the partition. A queued record's
	// tag packs its Kind, and a number that depends on the Kind:
	//
	//   - For a check, the number counts the half message's checks.
	//   - For a record to the failed topic, the number stands for the target topic at fault, if any.
	//   - For any other record, the number is 0.
	opPushQueued // appends a record to a queue: queue, location, size, tag
	opOpenBatch  // says that the first records are being sent as a batch: queue, producer id, epoch, sequence, count
	opPopQueued  // removes the first records: queue, count
	opMoveQueued // says that a record's bytes were written again: queue, index, location

	// These operations change the deduplication window, which has the recent deduplication ids, numbered consecutively.
	opSetWindowBounds // sets its bounds: number of the first id, number of the next id
	opAddDedupID      // adds an id: number, time, 24 bytes of a hash
	opForgetDedupIDs  // drops the oldest ids: number of the first id that stays
)

// encoder collects encoded operations. A method such as addTopic encodes the operation of that name, opAddTopic.
type encoder struct{ buf []byte }

func (e *encoder) op(kind byte, fields ...int64) {
	e.buf = append(e.buf, kind)
	for _, f := range fields {
		e.buf = binary.AppendVarint(e.buf, f)
	}
}

// take returns the operations so far, and empties the encoder. The next encoded operation overwrites the result.
func (e *encoder) take() []byte {
	ops := e.buf
	e.buf = ops[:0]
	return ops
}

func (e *encoder) putRecord(s Slot, r Record) {
	hasID := int64(0)
	if r.ID != (ID{}) {
		hasID = 1
	}
	e.op(opPutRecord, int64(s), r.Source, r.Location-r.Source, r.Due, int64(r.Size), int64(tagOf(uint8(r.Stage), r.Checks)), hasID)
	if hasID == 1 {
		e.buf = append(e.buf, r.ID[:]...)
	}
}

func (e *encoder) addDecision(id ID, o Outcome) {
	e.op(opAddDecision, int64(o))
	e.buf = append(e.buf, id[:]...)
}

func (e *encoder) addTopic(topic string) {
	e.op(opAddTopic, int64(len(topic)))
	e.buf = append(e.buf, topic...)
}

func (e *encoder) pushQueued(q *Queue, rec Queued) {
	e.op(opPushQueued, int64(q.topicNumber), int64(q.Target.Partition), rec.Location, int64(rec.Size), int64(rec.tag))
}

func (e *encoder) openBatch(q *Queue, b Batch) {
	e.op(opOpenBatch, int64(q.topicNumber), int64(q.Target.Partition), b.ProducerID, int64(b.Epoch), int64(b.Sequence), int64(b.Count))
}
