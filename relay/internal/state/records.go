package state

import "iter"

// Records are the half messages and timers that wait. While a half message's check is not written to the check topic, the record
// is in the stage Checking, and has no due time.
//
// Invariants: a record is in the schedule unless it is in the stage Checking. Every record with an id is in the index ids, and no
// two have the same id.
type Records struct {
	ops   *encoder
	usage *Usage // counts the locations that are still needed, so that their segments are not deleted

	table    table    // has the records; a Slot is a record's index in it
	schedule schedule // a heap of slots, by due time
	ids      idIndex  // finds a slot by the record's id; a decision names its record by that id

	undecided  int // the number of half messages
	unanswered int // the number of half messages with more than one check
	withoutID  int // the number of timers without an id
}

// Len returns the number of records.
func (rs *Records) Len() int { return rs.table.len }

// Undecided returns the number of half messages that wait for a decision. unanswered counts those
// that got no decision after their first check, so that they were checked again.
func (rs *Records) Undecided() (all, unanswered int) { return rs.undecided, rs.unanswered }

// WithoutID returns the number of timers that have no id. Nothing can refer to such a timer while it waits.
func (rs *Records) WithoutID() int { return rs.withoutID }

// Get returns the record in a slot. ok is false if the slot is free.
func (rs *Records) Get(s Slot) (r Record, ok bool) {
	if !rs.table.has(s) {
		return Record{}, false
	}
	return rs.table.at(s).record(), true
}

// Find returns the record with an id.
func (rs *Records) Find(id ID) (s Slot, r Record, ok bool) {
	if s, ok = rs.ids.find(id); ok {
		r = rs.table.at(s).record()
	}
	return s, r, ok
}

// Prefetch loads the index entries of these ids into the processor's cache, which makes their next Find or Add faster. The
// caller may pass at most PrefetchGroup ids.
func (rs *Records) Prefetch(ids []ID) {
	var hashes [PrefetchGroup]idHash
	for i, id := range ids {
		hashes[i] = hashOf(id)
	}
	rs.ids.prefetch(hashes[:len(ids)])
}

// Next returns the record that is due first.
func (rs *Records) Next() (s Slot, r Record, ok bool) {
	if len(rs.schedule.slots) == 0 {
		return 0, Record{}, false
	}
	s = rs.schedule.slots[0]
	return s, rs.table.at(s).record(), true
}

// First returns the n records that are due first. It is for small n.
func (rs *Records) First(n int) (first []Record) {
	for _, s := range rs.schedule.first(n) {
		first = append(first, rs.table.at(s).record())
	}
	return first
}

// From iterates over the records in the order of their slots, beginning at first. The caller is allowed to change rs meanwhile.
func (rs *Records) From(first Slot) iter.Seq2[Slot, Record] {
	return func(yield func(Slot, Record) bool) {
		for s := range rs.table.from(first) {
			if !yield(s, rs.table.at(s).record()) {
				return
			}
		}
	}
}

// Add adds a record. No other record may have its id.
func (rs *Records) Add(r Record) Slot {
	s := rs.table.freeSlot()
	rs.ops.putRecord(s, r)
	rs.table.set(s, pack(r))
	rs.link(s)
	return s
}

// Update replaces the record in a slot.
func (rs *Records) Update(s Slot, r Record) {
	rs.ops.putRecord(s, r)
	rs.unlink(s)
	rs.table.set(s, pack(r))
	rs.link(s)
}

// Remove removes the record in a slot.
func (rs *Records) Remove(s Slot) {
	rs.ops.op(opRemoveRecord, int64(s))
	rs.unlink(s)
	rs.table.delete(s)
}

// Move sets a new location for the record in a slot.
func (rs *Records) Move(s Slot, location int64) {
	rs.ops.op(opMoveRecord, int64(s), location)
	e := rs.table.at(s)
	rs.usage.remove(e.location, e.size)
	e.location = location
	rs.usage.add(e.location, e.size)
}

// link adds a record of the table to the indexes and counters.
func (rs *Records) link(s Slot) {
	rs.linkExceptIDIndex(s)
	if rs.table.at(s).id != (ID{}) {
		rs.ids.add(s)
	}
}

// linkExceptIDIndex is like link, but leaves rs.ids unchanged.
func (rs *Records) linkExceptIDIndex(s Slot) {
	e := rs.table.at(s)
	if e.stage() != Checking {
		rs.schedule.add(s)
	}
	rs.usage.add(e.location, e.size)
	rs.count(e, 1)
}

// unlink reverses link.
func (rs *Records) unlink(s Slot) {
	e := rs.table.at(s)
	if e.stage() != Checking {
		rs.schedule.remove(s)
	}
	if e.id != (ID{}) {
		rs.ids.remove(s)
	}
	rs.usage.remove(e.location, e.size)
	rs.count(e, -1)
}

// count updates the counters. delta is 1 if the record is added, and −1 if it is removed.
func (rs *Records) count(e *entry, delta int) {
	if e.id == (ID{}) {
		rs.withoutID += delta
	}
	if e.stage().IsHalf() {
		rs.undecided += delta
		if e.checkCount() > 1 {
			rs.unanswered += delta
		}
	}
}

// index links all records. A new leader calls it after it has replayed the operations, because the replay only fills the table.
// index builds rs.ids in one go, which is faster than adding the ids one by one.
func (rs *Records) index() {
	rs.schedule.slots = make([]Slot, 0, rs.table.len)
	withID := 0
	for s := range rs.table.from(0) {
		rs.linkExceptIDIndex(s)
		if rs.table.at(s).id != (ID{}) {
			withID++
		}
	}
	rs.ids.build(withID)
}
