package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file lets a new leader rebuild the state from the stored operations. operations.go lists the operations and their fields.

// Replay applies stored operations. It does not update the indexes, so call it only before Index, which builds them. After an
// error the state is unusable.
//
// A replay begins with a checkpoint. A checkpoint is written in parts, with the operations of later changes in between. Such an
// operation may name a record that the replay has not seen yet. It has no effect then, and a later part of the checkpoint has
// the record's final state.
func (s *State) Replay(ops []byte) error {
	d := &decoder{buf: ops}
	for d.at < len(ops) {
		at := d.at
		kind := d.bytes(1)[0]
		s.replayOne(kind, d)
		if d.bad {
			return fmt.Errorf("%w: operation of type %d at byte %d", ErrMalformed, ops[at], at)
		}
	}
	return nil
}

// ErrMalformed means that stored operations cannot be replayed.
var ErrMalformed = errors.New("malformed relay state")

// decoder reads the fields of operations. After an error it sets bad, and returns the lowest
// allowed value for each field.
type decoder struct {
	buf []byte
	at  int
	bad bool
}

func (d *decoder) number(least, most int64) int64 {
	v, n := binary.Varint(d.buf[d.at:])
	if d.bad || n <= 0 || v < least || v > most {
		d.bad = true
		return least
	}
	d.at += n
	return v
}

func (d *decoder) offset() int64 { return d.number(0, math.MaxInt64) }

func (d *decoder) int32() int32 { return int32(d.number(0, math.MaxInt32)) }

func (d *decoder) slot() Slot { return Slot(d.int32()) }

func (d *decoder) tag() tag { return tag(d.number(0, math.MaxUint32)) }

func (d *decoder) bytes(n int) []byte {
	if d.bad || n > len(d.buf)-d.at {
		d.bad = true
		return make([]byte, n)
	}
	d.at += n
	return d.buf[d.at-n : d.at]
}

func (d *decoder) id() ID { return ID(d.bytes(len(ID{}))) }

func (s *State) replayOne(kind byte, d *decoder) {
	table := &s.Records.table
	qs := &s.Queues
	switch kind {
	case opPosition:
		s.Position = max(s.Position, d.offset())
	case opPutRecord:
		slot := d.slot()
		e := d.entry()
		if !d.bad {
			table.set(slot, e)
		}
	case opRemoveRecord:
		table.delete(d.slot())
	case opMoveRecord:
		slot := d.slot()
		location := d.offset()
		if table.has(slot) {
			table.at(slot).location = location
		}
	case opAddDecision:
		outcome := Outcome(d.number(1, math.MaxUint8))
		s.History.add(decision{outcome: outcome, id: d.id()})
	case opAddTopic:
		qs.addName(d.topicName())
	case opForgetTopics:
		d.bad = len(qs.byTarget) > 0 // a remaining queue would still need its name
		qs.names = nil
		qs.numbers = map[string]int{}
	case opPushQueued, opOpenBatch, opPopQueued, opMoveQueued:
		qs.replay(kind, d)
	case opSetWindowBounds, opAddDedupID, opForgetDedupIDs:
		s.Window.replay(kind, d)
	default:
		d.bad = true
	}
}

// entry reads the fields of a pending record.
func (d *decoder) entry() entry {
	var e entry
	e.source = d.offset()
	e.location = e.source + d.offset() // stored as the distance from the original offset
	e.due = d.number(math.MinInt64, math.MaxInt64)
	e.size = d.int32()
	e.tag = d.tag()
	if hasID := d.number(0, 1) == 1; hasID {
		e.id = d.id()
	}
	invalidStage := e.stage() == free || e.stage() > Committed // free marks an empty slot, and Committed is the last stage
	d.bad = d.bad || invalidStage
	return e
}

// replay applies an operation to the queue of one target partition.
func (qs *Queues) replay(kind byte, d *decoder) {
	topicNumber := int(d.number(1, int64(len(qs.names))))
	partition := int32(d.number(int64(Unassigned), math.MaxInt32)) // Unassigned (−1): the topic's partitions are not known yet
	if d.bad {
		return
	}
	target := protocol.TopicPartition{Topic: qs.topicName(topicNumber), Partition: partition}
	q := qs.byTarget[target]
	if q == nil {
		if kind != opPushQueued { // only a push creates a queue
			d.bad = true
			return
		}
		q = qs.create(target, topicNumber)
	}
	records := int64(len(q.Records)) // at least 1, except before a queue's first push: qs.drop removes a queue that becomes empty
	switch kind {
	case opPushQueued:
		rec := Queued{Location: d.offset(), Size: d.int32(), tag: d.tag()}
		numberNamesTopic := rec.Kind() != Check // the number in a check's tag counts the checks instead
		unknownName := numberNamesTopic && rec.tag.number() > len(qs.names)
		unknownKind := rec.Kind() >= Kinds
		d.bad = d.bad || unknownKind || unknownName
		q.Records = append(q.Records, rec)
	case opOpenBatch:
		q.Open = Batch{
			ProducerID: d.number(0, math.MaxInt64),
			Epoch:      int16(d.number(0, math.MaxInt16)),
			Sequence:   d.int32(),
			Count:      int(d.number(0, records)),
		}
	case opPopQueued:
		qs.drop(q, int(d.number(1, records)))
	case opMoveQueued:
		i := d.number(0, records-1)
		q.Records[i].Location = d.offset()
	}
}
