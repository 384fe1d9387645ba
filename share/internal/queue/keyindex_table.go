package queue

import (
	"math/bits"
	"unsafe"
)

// A keyIndex has an array of records, in which the records of each key form a chain. All but the first of a chain are blocked, or have
// "ended early", for example because they have expired. This file has the hash table that finds the last record of a key. Nothing is
// ever deleted from the array or the table. Instead, both are rebuilt from the unfinished records.

// keySlot is an entry of the hash table: 1 + the position of a key's last record, or 0 if the slot is empty.
type keySlot uint32

func (s *keySlot) isEmpty() bool       { return *s == 0 }
func (s *keySlot) position() uint32    { return uint32(*s) - 1 }
func (s *keySlot) set(position uint32) { *s = keySlot(position + 1) }

// slotFor returns the slot of a key, or else an empty one. It uses linear probing.
func (x *keyIndex) slotFor(hash uint64) *keySlot {
	mask := uint64(len(x.slots) - 1) // the size is a power of two, so "& mask" is the remainder
	for i := hash & mask; ; i = (i + 1) & mask {
		slot := &x.slots[i]
		if slot.isEmpty() || x.records[slot.position()].hash == hash {
			return slot
		}
	}
}

// growIfHalfFull asks for room for 50 % more keys. The table's size is rounded up to a power of two, so it usually doubles. It grows less
// or not at all if many keys have only done records, because the rebuild drops those keys.
func (x *keyIndex) growIfHalfFull() {
	if 2*x.usedSlots >= len(x.slots) {
		x.rebuild(x.usedSlots / 2)
	}
}

const (
	// toleratedDone is a number of done records that is too small to be worth a rebuild.
	toleratedDone = 16
	// noSpareKeys is the argument of a rebuild that reserves no room for further keys.
	noSpareKeys = 0
)

// dropDoneIfMany frees the memory of the records that are done, if they are many.
func (x *keyIndex) dropDoneIfMany() {
	doneCount := len(x.records) - x.unfinishedCount
	if doneCount > max(toleratedDone, x.unfinishedCount/2) {
		x.rebuild(noSpareKeys)
	}
}

// rebuild drops the records that are done, and chains the rest again. The new hash table has room for spareKeys more keys.
func (x *keyIndex) rebuild(spareKeys int) {
	old := x.records[x.front:] // the records before x.front are all done
	// Each key has at least one record that is not blocked: its first.
	maxKeyCount := x.unfinishedCount - int(x.blockedCount)
	x.reset(x.unfinishedCount, maxKeyCount+spareKeys)
	// old and x.records may share an array. That is safe, because a record never moves to a later position.
	for _, r := range old {
		if r.isDone() {
			continue
		}
		hadEndedEarly := r.state == endedEarly
		// link appends a copy of r with a fresh state: first of its key, or blocked. So an early end must be marked again.
		isBlocked := x.link(r)
		if isBlocked && hadEndedEarly {
			x.markEndedEarly(x.lastAdded())
		}
	}
}

// reset empties the index, and prepares it for so many records and keys. It replaces an array by a smaller one only if it is far too
// large, so that an index of steady size allocates nothing.
func (x *keyIndex) reset(recordCount, keyCount int) {
	const (
		minSlots = 16
		// These numbers of spare elements are tolerated in any case, so that a small index keeps its arrays.
		recordsSlack, slotsSlack = 64, 128
	)
	*x = keyIndex{records: x.records[:0], slots: x.slots}
	if cap(x.records) > 2*recordCount+recordsSlack {
		x.records = make([]keyedRecord, 0, recordCount+recordCount/4)
	}
	slotCount := max(minSlots, 1<<bits.Len(uint(2*keyCount))) // the next power of two, so the table is at most half full
	if len(x.slots) < slotCount || len(x.slots) > 4*slotCount+slotsSlack {
		x.slots = make([]keySlot, slotCount)
	} else {
		clear(x.slots)
	}
}

func (x *keyIndex) bytes() int64 {
	const slotBytes = 4
	return int64(cap(x.records))*int64(unsafe.Sizeof(keyedRecord{})) + slotBytes*int64(cap(x.slots))
}
