package replica

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// A fetcher replicates backlogs in chunks of about 1 MiB, and pauses after a few chunks, so that it does not slow down producers. It
// fetches a limited number of such partitions at a time, the active ones. The others are queued.
//
// If the leader's log grows so fast that a follower with pauses might never catch up, the fetcher skips the pause (skippedPause). It
// then replicates at full speed, with responses of full size, until the growth slows down.
//
// The fetcher calls resumeCatchUp and limitForCatchUp before each request, and pauseCatchUp after each response. If an operator
// has throttled the followers, the throttle alone sets the speed, and there are no pauses.

// resumeCatchUp ends the pause if it is over, and activates queued partitions if others have caught up.
func (f *fetcher) resumeCatchUp(now time.Time) {
	b := &f.backlogs
	if now.Before(b.pausedUntil) {
		return
	}
	if b.isPaused() {
		b.pausedUntil = time.Time{}
		for fp := range b.active {
			f.session.add(fp)
		}
	}
	f.activateBacklogs()
}

// queuedMaxWaitMS is how long the leader may wait for records while partitions are queued. It is short, because the active
// partitions may have nothing to fetch.
const queuedMaxWaitMS = 5

// limitForCatchUp lets a request wait no longer than the pause lasts, and bounds the bytes that are fetched before the next pause. It
// also resets the counts of the last response.
func (f *fetcher) limitForCatchUp(req *kmsg.FetchRequest, now time.Time) {
	b := &f.backlogs
	inSyncBytes := b.lastResponse.inSyncBytes
	b.lastResponse.hadBacklogRecords = false
	b.lastResponse.inSyncBytes = 0
	if b.isPaused() {
		req.MaxWaitMillis = min(req.MaxWaitMillis, int32(b.pausedUntil.Sub(now).Milliseconds())+1)
		return
	}
	if len(b.queued) > 0 {
		req.MaxWaitMillis = min(req.MaxWaitMillis, queuedMaxWaitMS)
	}
	if len(b.active) > 0 && !b.skippedPause && !f.pool.throttles.Follower.Limited() {
		// The in-sync partitions need room in the same response. They get twice what they had in the last one, so their room
		// grows quickly if it is too small.
		req.MaxBytes = int32(min(int64(req.MaxBytes), b.responseSize()+2*int64(inSyncBytes)))
	}
}

// responseSize returns how many bytes of backlogs a response may have: one chunk while competing producers are active, and otherwise
// all chunks up to the next pause.
func (b *backlogs) responseSize() int64 {
	if b.competingProducers.Active() {
		return int64(b.chunkSize())
	}
	return int64(b.chunksPerPause) * chunkBytes
}

// chunkSize returns about how many bytes a chunk has. A produce may have to wait for them, so chunks are smaller while
// producers are active.
func (b *backlogs) chunkSize() int32 {
	if b.competingProducers.Active() {
		return chunkBytes / 2
	}
	return chunkBytes
}

// minQuietTransferTime makes pauses rarer while the broker is "quiet": none of its partitions has producers. A chunk then ends only when
// it has both reached its size and taken this long. Each pause can last 2 ms longer than planned, so with very frequent pauses the
// fetcher would spend most of its time waiting. It still needs some pauses, because the leader may have clients.
const minQuietTransferTime = 8 * time.Millisecond

// pauseCatchUp begins a pause if enough has been fetched since the last one. sentAt is when the last request was sent.
func (f *fetcher) pauseCatchUp(sentAt time.Time) {
	b := &f.backlogs
	if !b.lastResponse.hadBacklogRecords {
		if !b.isPaused() {
			f.rotateBacklogs() // the active partitions have got nothing, so give the queued ones their turn
		}
		return
	}
	now := time.Now()
	b.pacer.Add(pacing.Work{Took: now.Sub(sentAt)})
	rule := transferRule(b.chunkSize(), b.chunksPerPause)
	if b.lastResponse.brokerWasQuiet && !b.skippedPause {
		rule.StepTime = minQuietTransferTime // the pacer calls a chunk a step
	}
	pause, pauseIsDue := b.pacer.Next(rule)
	if !pauseIsDue {
		return
	}
	b.skippedPause = pause == 0
	if b.skippedPause || f.pool.throttles.Follower.Limited() {
		return
	}
	b.pausedUntil = now.Add(pause)
	for fp := range b.active {
		f.session.remove(fp) // it stays in b.active, and returns to the session after the pause
	}
}
