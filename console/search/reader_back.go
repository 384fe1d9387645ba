package search

import (
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/records"
)

// window is a range of offsets, with what a reader has found there so far. Kafka can only fetch forward. To go from newer to older
// messages, a reader therefore reads a whole window that ends at its readPosition, and then the window before that one.
type window struct {
	start      int64 // its first offset
	next       int64 // its first offset that is not read yet
	bytesRead  int64
	matchCount int64
	matches    []Message // the newest of the messages that match, in the order of the log
}

func windowFrom(start int64) window { return window{start: start, next: start} }

// addMatch adds a message. Only the newest matches are needed, so it drops older ones. It does that in bulk, to save copying.
func (w *window) addMatch(m Message, needed int) {
	w.matchCount++
	if len(w.matches) >= 2*needed {
		w.matches = slices.Delete(w.matches, 0, len(w.matches)-needed)
	}
	w.matches = append(w.matches, m)
}

// fillBack reads the next window, and appends up to r.maxReady of its matching messages to r.ready, the newest first.
//
// If a window has far more bytes than expected, fillBack replaces it by the newer half of its unread offsets. For example, if the
// window is 0 to 100 and it has read up to 20, the new window is 60 to 100. Later calls read the offsets below 60.
func (r *reader) fillBack(ctx context.Context) error {
	w := windowFrom(max(r.readPosition-r.windowOffsets, r.low))
	for w.next < r.readPosition {
		isTooLarge := w.bytesRead > 2*r.maxBytes()
		if unread := r.readPosition - w.next; isTooLarge && unread > 1 { // a single offset cannot be halved
			w = windowFrom(w.next + unread/2)
		}
		advanced, err := r.fetchIntoWindow(ctx, &w)
		if err != nil {
			return err
		}
		if !advanced { // the same fetch would repeat for ever
			break
		}
	}
	r.planNextWindow(&w)
	r.readPosition = w.start
	if excess := len(w.matches) - r.maxReady; excess > 0 { // keep the newest, and leave the older ones to the next call
		w.matches = w.matches[excess:]
		r.readPosition = w.matches[0].Offset
	}
	slices.Reverse(w.matches)
	r.ready = append(r.ready, w.matches...)
	return nil
}

// fetchIntoWindow fetches once from w.next on, and adds what it finds to w. advanced is false if it has got past no offset.
func (r *reader) fetchIntoWindow(ctx context.Context, w *window) (advanced bool, err error) {
	c, err := r.fetch(ctx, w.next)
	if err != nil {
		return false, err
	}
	if len(c.Batches) == 0 {
		return false, nil
	}
	isFirstFetchOfWindow := w.next == w.start
	deletedMeanwhile := w.next < r.low // fetch has raised r.low
	if isFirstFetchOfWindow || deletedMeanwhile {
		// Let the window begin with the first batch, which was fetched whole anyway, but not below the start of the log.
		w.start = max(min(w.next, c.Base()), r.low)
		w.next = w.start
	}
	walkedTo, err := c.Walk(w.next, r.readPosition, func(one *records.Record) bool {
		if m := newRaw(one, r.decoder); r.filter.matches(m) {
			w.addMatch(m.message(&previewSelection), r.maxReady)
		}
		return ctx.Err() == nil // checked for each record, because a small chunk can decompress to gigabytes
	})
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return false, err
	}
	if walkedTo == w.next {
		return false, nil
	}
	w.next = walkedTo
	w.bytesRead += c.Used
	return true, nil
}

// planNextWindow chooses the sizes of the next window and of its Fetch requests, from the window that was just read.
func (r *reader) planNextWindow(last *window) {
	const growth = 64 // the most by which a window is larger than the last one
	lastOffsets := float64(max(r.readPosition-last.start, 1))
	lastBytes := float64(max(last.bytesRead, 1))
	// Assume that the next window has as many bytes and messages per offset as the last one.
	nextOffsets := float64(r.maxBytes()) * lastOffsets / lastBytes
	if r.filter.none() && last.matchCount > 0 {
		// Without a filter, the window needs only as many offsets as yield r.maxReady messages.
		nextOffsets = min(nextOffsets, float64(r.maxReady)*lastOffsets/float64(last.matchCount))
	}
	nextOffsets = min(max(nextOffsets, 1), lastOffsets*growth)
	r.windowOffsets = int64(nextOffsets)
	expectedBytes := int64(nextOffsets * lastBytes / lastOffsets)
	r.fetchBytes = min(expectedBytes+firstBytes, r.maxBytes()) // firstBytes is a margin for the estimate
}
