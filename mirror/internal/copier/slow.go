package copier

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// This file reacts to a "miss": a fetch response that lacks records which the source has. The usual cause is that the source must
// read them from tiered storage. Such a read delays the whole response, and needs small fetches. So the affected partitions move
// to a second fetcher for the same broker, the slow fetcher.
//
// A "member" is a partition in the fetch session. It is "unserved" if it is behind the source, and yet has got no records.
// fetcher.reassign takes a member out of the session. The partition gets a fetcher again at its time dueAt: the slow one if its
// slowUntil is set, and otherwise the ordinary one.

// setAsideWaits are the growing pauses of setAside.
var setAsideWaits = backoff.Policy{First: time.Second, Max: 20 * time.Second}

// checkForMiss looks for members that should have got records from a fetch, but did not. Call it only if the source has not
// throttled the fetch. a describes the fetch, and bytes is the size of the records in its response.
func (f *fetcher) checkForMiss(ctx context.Context, a attempt, bytes int64) error {
	// A source must send at least one batch for the first partition of a request, whatever the size limits are.
	first := a.first
	firstIsMember := first != nil && f.session.members[first.name] == first // it may have left the session meanwhile
	// f.serveClock ticks whenever a member gets records (is served). a.tickBefore is its value just before the fetch.
	firstGotNothing := firstIsMember && first.isUnserved(a.tickBefore)
	// If other partitions got records, or the limits are at their minimum, smaller fetches will not help. The partition is at fault.
	if firstGotNothing && (bytes > 0 || f.sizes.isAtMinimum()) {
		f.setAside(first)
		return nil
	}
	// A member may have got no records simply because the response was full. So look for a miss only if the response clearly had
	// room: it was empty, or it came after the whole wait with less than half of the bytes asked for.
	var unserved []*Partition
	timedOutWithRoom := a.took >= maxWait && bytes < a.askedBytes/2
	if bytes == 0 || timedOutWithRoom {
		unserved = f.unservedSince(a.tickBefore)
	}
	if len(unserved) > 0 {
		return f.handleMiss(ctx, a, unserved)
	}
	f.misses = 0
	f.sizes.onSuccess(time.Now(), bytes, a.took)
	return nil
}

// handleMiss reacts to a miss. The slow fetcher shrinks its fetches. The ordinary one moves unserved members to the slow fetcher.
func (f *fetcher) handleMiss(ctx context.Context, a attempt, unserved []*Partition) error {
	f.activity.setLastObstacle(sendsNothing)
	// After the reset, the next request lists all members. Its response then shows whether the first of them is at fault.
	f.session.reset()
	f.misses++
	if f.isSlow {
		// The source has tried to read both the members that it has served and the unserved ones. onMiss needs their number.
		servedCount := int(f.serveClock - a.tickBefore)
		f.sizes.onMiss(time.Now(), a.askedBytes, servedCount+len(unserved))
		return nil
	}
	if f.misses <= 1 { // one miss proves nothing: the records may have arrived after the source's read
		return nil
	}
	f.misses = 0
	return f.moveToSlow(ctx, unserved)
}

// setAside removes a partition from the fetcher for a growing pause, so that it does not delay the others. It is called for a
// partition that was the first of a request and still got no records.
func (f *fetcher) setAside(p *Partition) {
	if p.lastSetAsidePause > 0 { // it was set aside before, and has got no records since
		p.progress.markWithheld() // its status now says that the source sends nothing
	}
	p.lastSetAsidePause = setAsideWaits.Next(p.lastSetAsidePause)
	p.dueAt = time.Now().Add(p.lastSetAsidePause)
	f.reassign(p)
	if f.sizes.isAtMinimum() {
		f.sizes.restart() // the cause of the misses is gone, so the limits may be larger again
	}
}

// moveToSlow moves members to the slow fetcher. If the source says that the next records of some are in tiered storage, only those
// move. Otherwise the cause is unknown, and all move.
func (f *fetcher) moveToSlow(ctx context.Context, members []*Partition) error {
	removedAny, err := f.refreshAndReassign(ctx, members) // asks for the source's offsets, and moves those in tiered storage
	if err != nil {
		return err
	}
	if removedAny { // the members that it has moved, or dropped with an error, were probably the cause
		return nil
	}
	for _, p := range members {
		p.slowUntil = p.sourceEnd // it returns to the ordinary fetcher when it has passed this offset
		f.reassign(p)
	}
	return nil
}

// unservedSince returns the members that are behind, and have got no records since f.serveClock had the value tick.
func (f *fetcher) unservedSince(tick int64) (all []*Partition) {
	for _, p := range f.session.members {
		if p.isUnserved(tick) {
			all = append(all, p)
		}
	}
	return all
}
