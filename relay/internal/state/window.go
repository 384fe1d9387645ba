package state

import "crypto/sha256"

// DedupID is the hash of a relay.dedup.id. It has 192 bits, so nobody can find two ids that collide.
type DedupID [24]byte

// DedupIDOf returns the hash of an id.
func DedupIDOf(id []byte) DedupID {
	sum := sha256.Sum256(id)
	return DedupID(sum[:len(DedupID{})])
}

// windowChunk is the number of entries in a chunk. A chunk has 16 KiB.
const windowChunk = 512

// Window is the deduplication window of a relay partition. It has the header relay.dedup.id of each record that was forwarded
// recently, oldest first. It holds fewer than 2³¹ ids.
//
// The ids are numbered consecutively: w.first is the number of the oldest id, and w.next is the number that the next id gets. Their
// entries are stored in arrays of a fixed size, the chunks. chunks[0] contains the entry of the oldest id.
type Window struct {
	ops *encoder // records each change as an operation for the log, from which a later leader rebuilds the window

	chunks      []*[windowChunk]windowEntry
	first, next int64
	index       *windowIndex // finds the number of an id by its hash; nil before the first id
}

type windowEntry struct {
	id     DedupID
	timeMS int64
}

// Len returns the number of ids.
func (w *Window) Len() int { return int(w.next - w.first) }

// wasUsed reports whether the numbers have left 0.
func (w *Window) wasUsed() bool { return w.next > 0 }

// FirstTimeMS returns the time of the id that was added first, which Forget removes first. The window must not be empty.
func (w *Window) FirstTimeMS() int64 { return w.at(w.first).timeMS }

// Has reports whether the window has an id with a time between afterMS and beforeMS.
func (w *Window) Has(id DedupID, afterMS, beforeMS int64) bool {
	if w.index == nil {
		return false
	}
	// The index stores only the low 31 bits of each number (numberMask). They suffice to compute the number's distance from w.first,
	// because that distance is below 2³¹.
	for lowBits := range w.index.candidates(windowHashOf(id)) {
		distance := (lowBits - w.first) & numberMask
		number := w.first + distance
		if e := w.at(number); e.id == id && afterMS < e.timeMS && e.timeMS < beforeMS {
			return true
		}
	}
	return false
}

// Add adds an id. The window may already have the same id with another time.
func (w *Window) Add(id DedupID, timeMS int64) {
	if w.index == nil {
		w.index = newWindowIndex(0)
	}
	w.index.add(windowHashOf(id), w.next)
	w.ops.addDedupID(w.next, windowEntry{id, timeMS})
	w.set(w.next, windowEntry{id, timeMS})
}

// Forget removes the oldest ids while their time is before beforeMS, but at most limit of them. It
// returns how many it removed.
func (w *Window) Forget(beforeMS int64, limit int) (n int) {
	for ; n < limit && w.Len() > 0 && w.FirstTimeMS() < beforeMS; n++ {
		w.index.remove(windowHashOf(w.at(w.first).id), w.first)
		w.advance(w.first + 1)
	}
	if n > 0 {
		w.ops.op(opForgetDedupIDs, w.first)
	}
	return n
}

// RenewFirst is for an oldest id whose time is in the future, because the clock has gone back. That id would keep Forget from reaching
// the later ones. RenewFirst makes it the newest id, with a new time. The window must not be empty.
func (w *Window) RenewFirst(timeMS int64) {
	oldest := *w.at(w.first)
	w.Add(oldest.id, timeMS)
	const onlyOldEntry = 1
	w.Forget(oldest.timeMS+1, onlyOldEntry)
}

func (w *Window) at(number int64) *windowEntry {
	return &w.chunks[number/windowChunk-w.first/windowChunk][number%windowChunk]
}

// set stores an entry. number must be between w.first and w.next, inclusive.
func (w *Window) set(number int64, e windowEntry) {
	i := int(number/windowChunk - w.first/windowChunk)
	for i >= len(w.chunks) {
		w.chunks = append(w.chunks, nil)
	}
	if w.chunks[i] == nil {
		w.chunks[i] = new([windowChunk]windowEntry)
	}
	*w.at(number) = e
	w.next = max(w.next, number+1)
}

// advance raises w.first to the given number, and frees the chunks that lie completely below it.
func (w *Window) advance(first int64) {
	n := min(int(first/windowChunk-w.first/windowChunk), len(w.chunks))
	clear(w.chunks[:n])
	w.chunks = w.chunks[n:]
	w.first = first
}
