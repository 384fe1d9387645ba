package replica

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// A follower that is far behind has a backlog. The fetcher replicates it with pauses, so that it does not slow down producers.
// During a pause, it leaves such partitions out of its fetch session, and keeps fetching those that are in sync.
//
// This file decides which partitions are paced, and which of them have their turn. catch_up_pauses.go times the pauses.

// maxActiveBacklogs is how many partitions with a backlog a fetcher replicates at a time. With more, it would cost too much to
// remove them from the session for each pause.
const maxActiveBacklogs = 128

// backlogs has the partitions of a fetcher that have a backlog, until they have caught up. Up to maxActiveBacklogs of them are
// "active", that is, being fetched. The rest are queued. The active partitions share one pause.
//
// A partition that a reassignment adds to this broker always starts in backlogs. Any other partition is added only if it is
// behind while producers write to partitions with the same leader and log directory, the "competing" producers.
//
// fetchedPartition.catchingUp is true while a partition is in backlogs. All other partitions replicate at full speed.
type backlogs struct {
	queued []*fetchedPartition            // may include partitions that have left the fetcher, or wait for a retry
	active map[*fetchedPartition]struct{} // all of them are in the session, except during a pause

	pacer          pacing.Pacer // adds up the work since the last pause, and computes the next pause from it
	chunksPerPause int          // how many chunks of about 1 MiB are fetched between two pauses
	skippedPause   bool         // the leader's log grows so fast that the last pause was left out
	pausedUntil    time.Time    // zero without a pause

	lastResponse struct {
		hadBacklogRecords bool // it had records for an active partition
		inSyncBytes       int  // the bytes that it had for in-sync partitions
		brokerWasQuiet    bool // no producer was active anywhere on this broker
	}

	// competingProducers tracks the producers of the partitions that have this fetcher's leader and log directory.
	competingProducers *pacing.Producers
}

func (b *backlogs) isPaused() bool { return !b.pausedUntil.IsZero() }

// maybeBeginCatchUp is called when a response has brought records (bytes > 0) for a partition outside of backlogs. It moves the
// partition into backlogs if it lags while competing producers are active. If the partition is in sync, it notes that producers
// are active. lagBefore is the number of committed records that the log lacked before the response.
func (f *fetcher) maybeBeginCatchUp(fp *fetchedPartition, bytes int, lagBefore int64) {
	lagAfter := fp.partition.replicator.lag.Load()
	switch {
	case lagAfter == 0 && fp.role.log.MirrorState() == mirrorconfig.Following:
		return // a mirror has copied these records from another cluster, so no producer waits for them
	case lagAfter == 0 && lagBefore == 0:
		// The partition was and is in sync. So the bytes are new records, which shows that producers are active.
		f.backlogs.competingProducers.Note()
		fp.partition.shared.noteProducer(fp.partition)
		f.backlogs.lastResponse.inSyncBytes += bytes
	case lagAfter > 0 && f.backlogs.competingProducers.Active():
		// The partition has a backlog, and replicating it at full speed would slow down the producers. Move it to backlogs.
		fp.catchingUp = true
		f.leaveOut(fp) // it returns to the session when it becomes active
		f.addOrQueue(fp)
	}
}

// mayFetch reports whether the partition may be in the session now.
func (b *backlogs) mayFetch(fp *fetchedPartition) bool {
	if !fp.catchingUp {
		return true
	}
	_, active := b.active[fp]
	return active && !b.isPaused()
}

// addProgress tells the pacer what a response has brought for a partition that is catching up. The partition leaves backlogs if it
// has caught up. lagBefore is its lag before the response.
func (b *backlogs) addProgress(fp *fetchedPartition, bytes int, lagBefore int64) {
	transferred := fp.role.log.EndOffset() - fp.sentPosition.offset
	lagAfter := fp.partition.replicator.lag.Load()
	var arrived int64 // the records that the leader has got since the previous response
	// A partition leaves backlogs when its lag reaches 0. So lagBefore is 0 only for its first response.
	hadPreviousResponse := lagBefore != 0
	if hadPreviousResponse {
		arrived = transferred + lagAfter - lagBefore
	}
	b.pacer.Add(pacing.Work{Bytes: bytes, Transferred: transferred, Arrived: arrived})
	b.lastResponse.brokerWasQuiet = !fp.partition.shared.producers.Active()
	b.lastResponse.hadBacklogRecords = b.lastResponse.hadBacklogRecords || bytes > 0
	if lagAfter == 0 { // it may soon be in sync, and then producers wait for it
		fp.catchingUp = false
		delete(b.active, fp)
	}
}

// activateBacklogs moves queued partitions into the session, as far as there is room.
func (f *fetcher) activateBacklogs() {
	b := &f.backlogs
	for len(b.queued) > 0 && len(b.active) < maxActiveBacklogs {
		fp := b.queued[0]
		b.queued[0] = nil
		b.queued = b.queued[1:]
		isCurrent := f.partitions[fp.partition] == fp // false if the partition has left the fetcher, or has a new role
		_, waitsForRetry := f.delays.dueAt[fp]
		if isCurrent && !waitsForRetry {
			b.active[fp] = struct{}{}
			f.session.add(fp)
		}
	}
}

// rotateBacklogs sends the active partitions to the end of the queue, so that the queued ones get their turn. It is called when the
// leader has held all active partitions back, for example because of its throttle.
func (f *fetcher) rotateBacklogs() {
	if len(f.backlogs.queued) == 0 {
		return
	}
	for fp := range f.backlogs.active {
		f.leaveOut(fp) // removes it from the session and from the active partitions
		f.addOrQueue(fp)
	}
}
