package state

import (
	"fmt"
	"math"
	"slices"
)

// This file stores the deduplication window (window.go) as operations in the partition's log, and rebuilds it from them. The window's
// ids are numbered consecutively, from w.first up to, but not including, w.next. It keeps them in chunks of windowChunk entries.

func (e *encoder) addDedupID(number int64, entry windowEntry) {
	e.op(opAddDedupID, number, entry.timeMS)
	e.buf = append(e.buf, entry.id[:]...)
}

// replay applies one operation to the window. d.number(least, most) reads the next number of the operation, and sets d.bad if
// it is out of that range. d.bad means that the stored data is malformed.
func (w *Window) replay(kind byte, d *decoder) {
	switch kind {
	case opSetWindowBounds: // sets the range of numbers; it is valid only before the window has had any id
		if w.wasUsed() {
			d.bad = true
		}
		if d.bad {
			return
		}
		w.first = d.number(0, math.MaxInt64/2)         // the limit keeps later sums from overflowing
		w.next = d.number(w.first, w.first+numberMask) // the hash index of the ids has room for at most numberMask ids
	case opAddDedupID:
		number := d.number(w.first, w.next)
		var e windowEntry
		e.timeMS = d.number(math.MinInt64, math.MaxInt64)
		e.id = DedupID(d.bytes(len(DedupID{})))
		if !d.bad {
			w.set(number, e)
		}
	case opForgetDedupIDs:
		w.advance(d.number(w.first, w.next))
	}
}

// Index builds the hash index of the ids after the replay. It fails if a number of the window has got no id.
func (w *Window) Index() error {
	if w.Len() == 0 {
		return nil
	}
	lastChunk := int((w.next-1)/windowChunk - w.first/windowChunk) // w.chunks[0] is the chunk that has the number w.first
	if lastChunk >= len(w.chunks) || slices.Contains(w.chunks, nil) {
		return fmt.Errorf("%w: the checkpoint lacks ids", ErrMalformed)
	}
	w.index = newWindowIndex(w.Len())
	// Add the ids in groups, so that their misses in the processor's cache overlap.
	hashes := make([]windowHash, 0, PrefetchGroup)
	for from := w.first; from < w.next; from += PrefetchGroup {
		hashes = hashes[:0]
		for number := from; number < min(from+PrefetchGroup, w.next); number++ {
			e := w.at(number)
			if *e == (windowEntry{}) {
				return fmt.Errorf("%w: the checkpoint lacks the id %d", ErrMalformed, number)
			}
			hashes = append(hashes, windowHashOf(e.id))
		}
		w.index.addAll(hashes, from)
	}
	return nil
}

// End returns the number of the next id.
func (w *Window) End() int64 { return w.next }

// Checkpoint encodes about maxBytes of ids for a checkpoint. It takes the ids whose numbers are at
// least from and below end. It returns the number at which the next part begins. The window may
// change between two calls.
func (w *Window) Checkpoint(from, end int64, maxBytes int) (part []byte, next int64) {
	var e encoder
	for next = max(from, w.first); next < end && len(e.buf) < maxBytes; next++ {
		e.addDedupID(next, *w.at(next))
	}
	return e.buf, next
}
