package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A replica of a durable topic acknowledges only the records on its disk. This file has what a leader does until they are there.

// safeEnd returns the offset below which this replica may acknowledge records.
func (r *role) safeEnd() int64 {
	if r.log.Durability.IsOn() {
		return r.log.Durability.End()
	}
	return r.log.EndOffset()
}

// needsSync reports whether the topic's settings demand that more of the log's records reach the disk.
func (r *role) needsSync() bool {
	if r.log.Durability.IsOn() {
		return r.log.Durability.End() < r.log.EndOffset()
	}
	return r.exceedsFlushMessages()
}

// exceedsFlushMessages reports whether flush.messages demands a sync of a log that is not durable.
func (r *role) exceedsFlushMessages() bool {
	return !r.log.Durability.IsOn() && r.log.EndOffset()-r.log.Flusher.SyncedOffset() >= r.log.Config().FlushMessages
}

// afterSync commits the records that have just reached the disk, and completes the produces that have waited for that. woken is as in
// announce.
func (c *Committer) afterSync(woken *Wakeups) {
	if r, moved := c.advance(); moved {
		c.announce(r, Commits, woken)
	}
	c.completeDiskWaits()
}

// awaitDisk waits until the records below upTo are on the disk, and commits them if it can. r is the role of their append. It fails if
// the leadership has ended meanwhile.
func (c *Committer) awaitDisk(r *role, upTo int64) error {
	if err := r.log.Durability.Await(upTo); err != nil {
		return c.roleState.translateLogError(err)
	}
	if !c.roleState.Load().hasLedSince(r.leaderEpoch) {
		return fmt.Errorf("append to %v: leader epoch %d has ended: %w", c.roleState.tp, r.leaderEpoch, kerr.NotLeaderForPartition)
	}
	c.updateHighWatermark()
	return nil
}

// NotifyOnDisk is like NotifyAt, but waits only for this broker's disk.
func (c *Committer) NotifyOnDisk(offset int64, epoch int32, notify func(error)) (cancel func() bool, done bool) {
	cancel, done = c.await(&c.diskWaits, (*role).safeEnd, offset, epoch, notify)
	if done {
		c.updateHighWatermark() // now, because afterSync may do it only after the producer's next request
	}
	return cancel, done
}

// completeDiskWaits completes the produces with acks=1 whose records have reached the disk.
func (c *Committer) completeDiskWaits() {
	isOnDisk := func(w *waiter) bool {
		r := c.roleState.Load()
		return r.leads() && w.offset <= r.safeEnd()
	}
	for _, w := range c.diskWaits.remove(isOnDisk) {
		w.notify(nil)
	}
	c.completeReplicatedProduces()
}
