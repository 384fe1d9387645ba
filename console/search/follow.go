package search

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"
)

// Follow is one step of a live view of a topic, like "tail -f". It finds the messages after q.Start.Positions, the oldest first.
// The positions are one offset for each partition, from Page.Next of the previous call. The first call has no positions, and only
// finds the ends of the partitions. A partition that was added since the previous call is read from its beginning.
//
// If the query has no filter, and more than maxBacklog offsets are unread, Follow skips the older ones. It returns their number
// in skipped, together with the unread offsets that retention has deleted.
func (t *Topic) Follow(ctx context.Context, q Query, maxBacklog int64) (page *Page, skipped int64, err error) {
	q.Back = false
	q.Start = Start{Positions: q.Start.Positions} // drop any other kind of start
	f := q.filter()
	readers, err := t.readers(ctx, &q, f)
	if err != nil {
		return nil, 0, err
	}
	var unreadOffsets int64
	for i, r := range readers {
		if q.Start.Positions == nil { // the first call begins at the end
			r.seek(r.high)
		} else if i < len(q.Start.Positions) {
			skipped += max(r.low-q.Start.Positions[i], 0) // deleted since the previous call
		}
		unreadOffsets += r.offsetsLeft()
	}
	withBacklog := slices.DeleteFunc(slices.Clone(readers), (*reader).ended) // those with something to read
	selectsAll := f.none()
	if selectsAll && unreadOffsets > maxBacklog {
		skipped += skipOlder(withBacklog, maxBacklog)
	}
	if len(withBacklog) > 0 {
		err = readFairly(ctx, withBacklog, q.Limit, time.Now().Add(q.Time))
	} else if len(readers) > 0 {
		_, err = readers[0].fetch(ctx, readers[0].readPosition) // there is nothing new, but only a fetch shows whether the user may read
	}
	if err != nil {
		return nil, 0, err
	}
	page = &Page{Undecoded: f.undecoded}
	for _, r := range readers {
		page.Next = append(page.Next, r.readPosition)
		page.Left += max(r.high-r.readPosition, 0)
	}
	err = page.mergeReady(ctx, withBacklog, q.Limit)
	return page, skipped, err
}

// skipOlder moves the readers forward, so that each has at most an equal share of maxBacklog left. It returns the offsets skipped.
func skipOlder(readers []*reader, maxBacklog int64) (skipped int64) {
	for _, r := range readers {
		share := max(maxBacklog/int64(len(readers)), 1)
		if excess := r.offsetsLeft() - share; excess > 0 {
			r.seek(r.readPosition + excess)
			skipped += excess
		}
	}
	return skipped
}

// readFairly reads up to limit messages into the readers' lists r.ready. Each partition gets a share of the limit, and the partitions
// are read in random order, so that a busy one cannot hide the others.
func readFairly(ctx context.Context, readers []*reader, limit int, until time.Time) error {
	for finishedCount, i := range rand.Perm(len(readers)) {
		r := readers[i]
		// Divide what is left of the limit among the remaining readers. Each gets at least 1, until the limit is used up.
		remaining := len(readers) - finishedCount
		r.maxReady = min(limit, max(limit/remaining, 1))
		for len(r.ready) < r.maxReady && !r.ended() {
			if err := r.fill(ctx); err != nil {
				return err
			}
			if time.Now().After(until) {
				return nil
			}
		}
		limit -= len(r.ready)
	}
	return nil
}

// mergeReady moves the messages that the readers have found so far into the page, in the order of their time.
func (p *Page) mergeReady(ctx context.Context, readers []*reader, limit int) error {
	// Page.merge would fetch more for a reader that runs out of messages. Prevent that by ending each reader where it is.
	for _, r := range readers {
		r.stopForward()
	}
	var noDeadline time.Time // it would apply only to fetches
	return p.merge(ctx, readers, limit, noDeadline)
}
