package queue

import (
	"iter"
	"math/bits"
	"sort"
	"unsafe"
)

// keyState is the place of a record among those with its key.
type keyState int8

const (
	firstOfKey keyState = iota // all earlier records with its key are done
	behindKey
	dying  // it has ended early: it has a span and gets no delivery, although an earlier record is not done
	passed // it was dying and is done; it stays linked until the earlier records are done
	removed
)

// keyed is an unfinished record that has a key.
type keyed struct {
	offset int64
	hash   uint64
	next   uint32 // the position of the next record with its key, or 0
	state  keyState

	compacted bool // the log no longer has it
	// A record behind its key has been delivered before only if the order was turned on later.
	count int16 // of deliveries
}

func (r *keyed) isDone() bool { return r.state == passed || r.state == removed }

const (
	minSlots = 16
	// minRemoved is the number of removed records below which the index is not rebuilt.
	minRemoved = 16
	// maxKeyed keeps positions within 32 bits.
	maxKeyed = 1 << 31
)

// keyIndex links the unfinished records that have the same key. It knows only the hashes of the keys. Two keys with the
// same hash count as one, which never breaks their order. The zero value is empty.
type keyIndex struct {
	records []keyed // sorted by offset; those that are done stay until the next rebuild
	front   int     // all records before this position are removed
	live    int     // records that are not done
	behind  int64   // records in the state behindKey

	// slots is a hash table with linear probing. A slot has 1 + the position of a key's last record, or 0.
	slots []uint32
	keys  int // slots in use
}

func (x *keyIndex) bytes() int64 {
	return int64(cap(x.records))*int64(unsafe.Sizeof(keyed{})) + 4*int64(cap(x.slots))
}

// add adds a record after all others. It reports whether the record must wait for an earlier one.
func (x *keyIndex) add(r keyed) (behind bool) {
	if 2*x.keys >= len(x.slots) {
		x.rebuild(x.keys / 2) // this doubles a table in which all keys have records
	}
	return x.link(r)
}

func (x *keyIndex) link(r keyed) (behind bool) {
	position, mask := uint32(len(x.records)), uint64(len(x.slots)-1)
	slot := r.hash & mask
	for x.slots[slot] != 0 && x.records[x.slots[slot]-1].hash != r.hash {
		slot = (slot + 1) & mask
	}
	wasDying := r.state == dying
	r.next = 0
	r.state = firstOfKey
	if x.slots[slot] == 0 {
		x.keys++
	} else if last := &x.records[x.slots[slot]-1]; last.state != removed {
		last.next = position
		r.state = behindKey
		x.behind++
	}
	x.slots[slot] = position + 1
	x.records = append(x.records, r)
	x.live++
	if wasDying && r.state == behindKey {
		x.endEarly(x.last())
	}
	return r.state == behindKey
}

// last returns the record that was added last.
func (x *keyIndex) last() *keyed { return &x.records[len(x.records)-1] }

// endEarly notes that a record no longer waits behind its key, because it gets no delivery. The caller gives it a span.
func (x *keyIndex) endEarly(r *keyed) {
	r.state = dying
	x.behind--
}

// successors iterates over the records that wait behind one.
func (x *keyIndex) successors(r *keyed) iter.Seq[*keyed] {
	return func(yield func(*keyed) bool) {
		for next := r.next; next != 0; next = x.records[next].next {
			if successor := &x.records[next]; successor.state == behindKey && !yield(successor) {
				return
			}
		}
	}
}

// rebuild drops the records that are done, and links the others again. It leaves room for more keys than it has.
func (x *keyIndex) rebuild(more int) {
	old, live := x.records[x.front:], x.live
	slots := max(minSlots, 1<<bits.Len(uint(2*(live-int(x.behind)+more))))
	*x = keyIndex{records: x.records[:0], slots: x.slots}
	if cap(x.records) > 2*live+4*minRemoved {
		x.records = make([]keyed, 0, live+live/4)
	}
	if len(x.slots) < slots || len(x.slots) > 4*slots+8*minRemoved {
		x.slots = make([]uint32, slots)
	} else {
		clear(x.slots)
	}
	for _, r := range old {
		if !r.isDone() {
			x.link(r)
		}
	}
}

// from returns the records from an offset on, with those that are done.
func (x *keyIndex) from(offset int64) []keyed {
	records := x.records[x.front:]
	return records[sort.Search(len(records), func(i int) bool { return records[i].offset >= offset }):]
}

// in returns the records of a range, with those that are done.
func (x *keyIndex) in(r Range) []keyed {
	records := x.from(r.First)
	return records[:sort.Search(len(records), func(i int) bool { return records[i].offset > r.Last })]
}

// finish notes that the records of a range are done. None of them is behind its key. It passes each record that no longer has to
// wait to released.
func (x *keyIndex) finish(first, last int64, released func(*keyed)) {
	records := x.from(first)
	for i := 0; i < len(records) && records[i].offset <= last; i++ {
		switch r := &records[i]; r.state {
		case dying:
			r.state = passed
			x.live--
		case firstOfKey:
			x.removeFirst(r, released)
			x.live--
		}
	}
	for x.front < len(x.records) && x.records[x.front].state == removed {
		x.front++
	}
}

// removeFirst removes the first record of a key. The next one that is not done takes its place.
func (x *keyIndex) removeFirst(r *keyed, released func(*keyed)) {
	for r.state = removed; r.next != 0; r.state = removed {
		r = &x.records[r.next]
		switch r.state {
		case behindKey:
			r.state = firstOfKey
			x.behind--
			released(r)
			return
		case dying: // it has its span already
			r.state = firstOfKey
			return
		}
	}
}

// compact frees the memory of the records that are done, if they are many.
func (x *keyIndex) compact() {
	if len(x.records)-x.live > max(minRemoved, x.live/2) {
		x.rebuild(0)
	}
}

// firstBehind returns the lowest offset that waits for its key, or else limit.
func (x *keyIndex) firstBehind(limit int64) int64 {
	for i := x.front; i < len(x.records) && x.records[i].offset < limit; i++ {
		if x.records[i].state == behindKey {
			return x.records[i].offset
		}
	}
	return limit
}

// dropBehind removes the records below an offset that wait for their keys, and returns their number.
func (x *keyIndex) dropBehind(offset int64) (dropped int64) {
	for i := x.front; i < len(x.records) && x.records[i].offset < offset; i++ {
		if r := &x.records[i]; r.state == behindKey {
			r.state = removed
			dropped++
		}
	}
	if dropped > 0 {
		x.live -= int(dropped)
		x.behind -= dropped
		x.rebuild(0)
	}
	return dropped
}
