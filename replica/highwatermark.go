package replica

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Committer advances the high watermark of one partition that this broker leads, and notifies the produces and fetches that
// wait for it.
type Committer struct {
	shared    *shared
	roleState *roleState
	watchers  *watchers

	waiters              waiters     // the produces that wait for the high watermark
	acks                 leaderAcks  // the produces with acks=1 that wait for the followers, as during a planned change of leader
	diskWaits            waiters     // the produces with acks=1 that wait for this broker's disk
	awaitingStableOffset atomic.Bool // a goroutine of awaitStableOffset runs
	unsettled            bool        // the periodic checks of ISRs and high watermarks include the partition; guarded by roleState.swapMu
}

// updateHighWatermark advances the high watermark, if this broker leads, and notifies
// everything that waits for it. It is called after an append or an fsync.
func (c *Committer) updateHighWatermark() {
	if r, moved := c.advance(); moved {
		c.announce(r, Commits, nil) // nil: the woken fetches run in goroutines of their own
	}
}

// advance raises a leader's high watermark as far as possible. It returns the current role, and whether the high watermark moved.
func (c *Committer) advance() (r *role, moved bool) {
	c.roleState.swapMu.Lock()
	defer c.roleState.swapMu.Unlock()
	r = c.roleState.Load()
	return r, c.advanceLocked(r)
}

// advanceLocked implements advance; r is the current role. The caller holds roleState.swapMu,
// because only the leader of the current epoch may move the high watermark.
func (c *Committer) advanceLocked(r *role) (moved bool) {
	leads := r.leads()
	// The periodic checks skip idle partitions. This partition is active, so include it if this broker leads it.
	c.setUnsettled(leads)
	if !leads {
		return false
	}
	if r.needsSync() {
		r.log.Durability.Request()
	}
	if !r.enoughInSync() { // below min.insync.replicas, no further records are committed
		return false
	}
	hw := c.committableEnd(r)
	before := r.log.HighWatermark()
	if hw > before {
		after := r.log.AdvanceHighWatermark(hw)
		moved = after > before
	}
	c.awaitStableOffset(r.log)
	return moved
}

// committableEnd returns the offset below which the leader and all followers that count have the records. The members of the ISR
// count, and so do the replicas that a pending AlterPartition would add, and followers that have caught up and may join.
func (c *Committer) committableEnd(r *role) int64 {
	localEnd := r.safeEnd()
	if r.followers == nil {
		return localEnd
	}
	now := time.Now()
	leaderEnd := r.log.EndOffset()
	r.followers.mu.Lock()
	defer r.followers.mu.Unlock()
	mayJoin := func(id int32) bool { return c.shared.admits(r, id) }
	return highWatermark(localEnd, leaderEnd, r.maximalISR(), r.followers.all, now, c.shared.lagMax, mayJoin)
}

// announce tells the waiting produces that the high watermark has moved, and notifies the watchers of the given changes. If the
// parameter woken is not nil, the fetches to wake are collected there for the caller to run. The caller must not hold
// a lock that appends need, such as roleState.logMu.
func (c *Committer) announce(r *role, what Changes, woken *Wakeups) {
	c.completeWaiters(r)
	c.watchers.notify(what, woken)
}

// awaitStableOffset notifies the readers of committed records of a late change of the last stable offset. That offset usually
// moves with the high watermark, but cannot be updated while an append runs. It is then "pending", and a goroutine waits for
// the append. The goroutine loops, because the offset may have become pending again meanwhile.
func (c *Committer) awaitStableOffset(log *commitlog.Log) {
	if !c.claimStableOffsetWait(log) {
		return
	}
	go func() {
		for {
			log.Producers.AwaitStableOffset()
			c.awaitingStableOffset.Store(false)
			c.watchers.notify(Commits, nil)
			if !c.claimStableOffsetWait(log) {
				return
			}
		}
	}()
}

// claimStableOffsetWait reports whether the caller must wait for the last stable offset: the offset is pending,
// and no other goroutine waits for it. If so, awaitingStableOffset is now set.
func (c *Committer) claimStableOffsetWait(log *commitlog.Log) bool {
	if !log.Producers.StableOffsetPending() {
		return false
	}
	alreadyWaiting := c.awaitingStableOffset.Swap(true)
	return !alreadyWaiting
}
