package replica

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxActiveReassigned is how many reassigned partitions a fetcher copies at a time. With more, it would cost too
// much to remove them from the session for each pause.
const maxActiveReassigned = 128

// queuedMaxWaitMS is how long the leader may wait for records while partitions are queued. The active ones may
// be empty.
const queuedMaxWaitMS = 5

// reassignedPartitions are the partitions of a fetcher that a reassignment adds to this broker, until they have
// caught up. They are fetched in groups and share one pause. The fetcher goes on with the partitions in sync
// meanwhile, because producers wait for these.
type reassignedPartitions struct {
	queued      []*fetchedPartition            // some may have left the fetcher, or are delayed
	active      map[*fetchedPartition]struct{} // all of them are in the session, except during a pause
	chunk       chunk
	gotRecords  bool      // the last response had records for the active ones
	pausedUntil time.Time // zero without a pause
}

// allow reports whether the partition may be in the session now.
func (r *reassignedPartitions) allow(c *fetchedPartition) bool {
	if !c.catchingUp {
		return true
	}
	_, active := r.active[c]
	return active && r.pausedUntil.IsZero()
}

// count counts the bytes of a response for a partition that is catching up. behind is how many records it lacked
// before.
func (r *reassignedPartitions) count(c *fetchedPartition, bytes int, behind int64) {
	if !c.catchingUp {
		return
	}
	copied, now := c.role.log.EndOffset()-c.position.offset, c.p.behind.Load()
	if behind == 0 { // this was the first response
		behind = now + copied
	}
	r.chunk.add(bytes, copied, behind-now, 0)
	r.gotRecords = r.gotRecords || bytes > 0
	if now == 0 { // it may soon be in sync, and then producers wait for it
		c.catchingUp = false
		delete(r.active, c)
	}
}

// activateReassigned ends the pause if it is over, and activates queued partitions if others have caught up.
func (f *fetcher) activateReassigned(now time.Time) {
	r := &f.reassigned
	if now.Before(r.pausedUntil) {
		return
	}
	if !r.pausedUntil.IsZero() {
		r.pausedUntil = time.Time{}
		for c := range r.active {
			f.session.add(c)
		}
	}
	for len(r.queued) > 0 && len(r.active) < maxActiveReassigned {
		c := r.queued[0]
		r.queued[0] = nil
		r.queued = r.queued[1:]
		if _, delayed := f.delayed[c]; f.partitions[c.p] == c && !delayed {
			r.active[c] = struct{}{}
			f.session.add(c)
		}
	}
}

// limitForReassigned lets a request wait no longer than the pause lasts, and bounds the bytes that are copied
// before the next pause.
func (f *fetcher) limitForReassigned(req *kmsg.FetchRequest, now time.Time) {
	r := &f.reassigned
	r.gotRecords = false
	if !r.pausedUntil.IsZero() {
		req.MaxWaitMillis = min(req.MaxWaitMillis, int32(r.pausedUntil.Sub(now).Milliseconds())+1)
		return
	}
	if len(r.queued) > 0 {
		req.MaxWaitMillis = min(req.MaxWaitMillis, queuedMaxWaitMS)
	}
	if len(r.active) > 0 && !f.throttles.Follower.Limited() {
		req.MaxBytes = min(req.MaxBytes, chunkBytes)
	}
}

// pauseReassigned begins a pause if a whole chunk is copied. begun is the start of the last request. If the leader
// has held all active partitions back, for example because of its throttle, they go to the end of the queue.
func (f *fetcher) pauseReassigned(begun time.Time) {
	r := &f.reassigned
	if !r.gotRecords {
		if r.pausedUntil.IsZero() && len(r.queued) > 0 {
			for c := range r.active {
				f.leaveOut(c)
				f.begin(c)
			}
		}
		return
	}
	now := time.Now()
	r.chunk.took += now.Sub(begun)
	length := r.chunk.pause()
	if length == 0 || f.throttles.Follower.Limited() {
		return
	}
	r.pausedUntil = now.Add(length)
	for c := range r.active {
		f.session.remove(c)
	}
}
