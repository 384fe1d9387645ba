package queue

import (
	"iter"
	"sort"
)

// The key index chains the unfinished records of each key in the order of their offsets. Only the first record of a chain may
// be delivered. A blocked record has no span, and is only in this index.

// keyState is the position of a record in the chain of its key.
type keyState int8

const (
	// firstOfKey means that all earlier records with the key are done.
	firstOfKey keyState = iota
	// blocked means that the record waits for an earlier record with its key.
	blocked
	// endedEarly means that the record will never be delivered, for example because it has expired while it waited. An earlier
	// record with its key is not done yet. The record has a span until it is archived.
	endedEarly
	// doneEarly is the state after endedEarly. The record is done, but stays in the chain until the earlier records are done.
	doneEarly
	// unlinked means that the record is done, and has left its chain.
	unlinked
)

// keyedRecord is a record in the key index.
type keyedRecord struct {
	offset int64
	hash   uint64 // the hash of its key
	next   uint32 // the position in keyIndex.records of the next record with its key, or 0 if there is none
	state  keyState

	removedFromLog bool // by log compaction
	// deliveryCount is normally 0 while the record waits for its key. It is higher if the record was delivered before the group
	// turned on the ordering.
	deliveryCount int16
}

func (r *keyedRecord) isDone() bool { return r.state == doneEarly || r.state == unlinked }

// keyIndex chains the unfinished records that have the same key. It knows only the hashes of the keys. Two keys with
// the same hash share a chain, which may delay their records but never breaks their order. The zero value is empty.
type keyIndex struct {
	records         []keyedRecord // sorted by offset; those that are done stay until the method rebuild drops them
	front           int           // all records before this position are unlinked
	unfinishedCount int           // the number of records that are not done
	blockedCount    int64         // the number of records in the state blocked

	slots     []keySlot // a hash table that finds the last record of each chain (keyindex_table.go)
	usedSlots int       // one for each key
}

// maxIndexRecords keeps the positions within 32 bits. At this size, the queue reads no more keys.
const maxIndexRecords = 1 << 31

// add adds a record with a higher offset than all others. It reports whether the record must wait for an earlier one.
func (x *keyIndex) add(r keyedRecord) (isBlocked bool) {
	x.growIfHalfFull()
	return x.link(r)
}

// link appends a record to the chain of its key. The hash table must have a free slot.
func (x *keyIndex) link(r keyedRecord) (isBlocked bool) {
	position := uint32(len(x.records))
	r.next = 0
	r.state = firstOfKey
	slot := x.slotFor(r.hash)
	if slot.isEmpty() {
		x.usedSlots++
	} else if last := &x.records[slot.position()]; last.state != unlinked { // the key's chain is not empty
		last.next = position
		r.state = blocked
		x.blockedCount++
	}
	slot.set(position)
	x.records = append(x.records, r)
	x.unfinishedCount++
	return r.state == blocked
}

func (x *keyIndex) lastAdded() *keyedRecord { return &x.records[len(x.records)-1] }

// markEndedEarly is called for a blocked record that will never be delivered. The caller gives it a span.
func (x *keyIndex) markEndedEarly(r *keyedRecord) {
	r.state = endedEarly
	x.blockedCount--
}

// successors iterates over the records that wait behind r.
func (x *keyIndex) successors(r *keyedRecord) iter.Seq[*keyedRecord] {
	return func(yield func(*keyedRecord) bool) {
		for next := r.next; next != 0; next = x.records[next].next {
			if successor := &x.records[next]; successor.state == blocked && !yield(successor) {
				return
			}
		}
	}
}

// from returns the records at and above an offset. Some of them can be done.
func (x *keyIndex) from(offset int64) []keyedRecord {
	records := x.records[x.front:]
	start := sort.Search(len(records), func(i int) bool { return records[i].offset >= offset })
	return records[start:]
}

// recordsIn returns the records of a range. Some of them can be done.
func (x *keyIndex) recordsIn(r Range) []keyedRecord {
	records := x.from(r.First)
	end := sort.Search(len(records), func(i int) bool { return records[i].offset > r.Last })
	return records[:end]
}

// finish marks the records at the offsets first to last as done. They must not be in the state blocked. It calls unblocked for
// each waiting record that thereby becomes the first of its key.
func (x *keyIndex) finish(first, last int64, unblocked func(*keyedRecord)) {
	records := x.from(first)
	for i := 0; i < len(records) && records[i].offset <= last; i++ {
		switch r := &records[i]; r.state {
		case endedEarly:
			r.state = doneEarly
			x.unfinishedCount--
		case firstOfKey:
			x.removeFirst(r, unblocked)
			x.unfinishedCount--
		}
	}
	for x.front < len(x.records) && x.records[x.front].state == unlinked {
		x.front++
	}
}

// removeFirst removes the first record of a key. The next record that is not done becomes the first.
func (x *keyIndex) removeFirst(r *keyedRecord, unblocked func(*keyedRecord)) {
	r.state = unlinked
	for r.next != 0 {
		r = &x.records[r.next]
		switch r.state {
		case blocked:
			r.state = firstOfKey
			x.blockedCount--
			unblocked(r)
			return
		case endedEarly: // unblocked is not called: the record has a span already, and gets no delivery
			r.state = firstOfKey
			return
		}
		r.state = unlinked // it was done early
	}
}

// firstBlockedBelow returns the lowest offset below limit in the state blocked. If there is none, it returns limit.
func (x *keyIndex) firstBlockedBelow(limit int64) int64 {
	for i := x.front; i < len(x.records) && x.records[i].offset < limit; i++ {
		if x.records[i].state == blocked {
			return x.records[i].offset
		}
	}
	return limit
}

// dropBlockedBelow drops the blocked records below an offset, and returns their number.
func (x *keyIndex) dropBlockedBelow(offset int64) (dropped int64) {
	for i := x.front; i < len(x.records) && x.records[i].offset < offset; i++ {
		if r := &x.records[i]; r.state == blocked {
			r.state = unlinked
			dropped++
		}
	}
	if dropped > 0 {
		x.unfinishedCount -= int(dropped)
		x.blockedCount -= dropped
		x.rebuild(noSpareKeys) // takes them out of the middle of their chains
	}
	return dropped
}
