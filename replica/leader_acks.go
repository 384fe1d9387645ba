package replica

import (
	"slices"
	"sync/atomic"
)

// leaderAcks keeps a change of the leader from losing records that were produced with acks=1.
//
// While other brokers can evict this one, such a produce waits for the in-sync followers. But acks=1 must not fail because of a
// follower. So one that has kept a produce waiting for too long gets an excuse.
//
// Otherwise the leader acknowledges before any follower has the records. A hand-over (handover.go) therefore does
// two things. It makes new produces wait for the followers, and it waits until the next leader has the records that were
// acknowledged before.
//
// This needs no lock. A produce raises end and then reads waitBelowEpoch. A hand-over raises waitBelowEpoch and then reads end. In any
// interleaving, either the produce waits, or the hand-over sees its records.
type leaderAcks struct {
	end            atomic.Int64           // records below this offset may have been acknowledged without waiting for followers
	waitBelowEpoch atomic.Int32           // produces in a leader epoch below this one wait for the followers
	doneBelowEpoch atomic.Int32           // the hand-overs of the epochs below this one are done
	excuse         atomic.Pointer[excuse] // the last one of this leadership, or nil
	waiters        waiters                // the produces that wait
}

// beginHandOver makes the produces of this leader epoch wait for the followers from now on.
func (a *leaderAcks) beginHandOver(epoch int32) { a.waitBelowEpoch.Store(epoch + 1) }

func (a *leaderAcks) handOverHasBegun(epoch int32) bool { return epoch < a.waitBelowEpoch.Load() }

// finishHandOver records that the next leader has all records that were acknowledged in this leader epoch.
func (a *leaderAcks) finishHandOver(epoch int32) { a.doneBelowEpoch.Store(epoch + 1) }

func (a *leaderAcks) handOverIsFinished(epoch int32) bool { return epoch < a.doneBelowEpoch.Load() }

// AcknowledgeNow reports whether a produce with acks=1 may get its response without the followers. If not, the caller waits with
// NotifyReplicated. canBeEvicted means that fail-over is on.
//
// The loop usually runs twice. The first round raises acks.end to cover the records. The second round reads waitBelowEpoch after
// that, as leaderAcks requires, and returns.
func (c *Committer) AcknowledgeNow(result *AppendResult, canBeEvicted bool) bool {
	if canBeEvicted && !c.acks.excuse.Load().holds(c.roleState.Load()) {
		return false
	}
	for {
		end := c.acks.end.Load()
		switch {
		case c.shared.stopping.Load(): // the broker is shutting down, so all its leaderships will move
			return false
		case c.acks.handOverHasBegun(result.LeaderEpoch):
			return false
		case end > result.LastOffset: // a later hand-over will wait for these records
			return true
		}
		c.acks.end.CompareAndSwap(end, result.LastOffset+1)
	}
}

// NotifyReplicated calls notify when all in-sync replicas have the records below offset. epoch is the leader epoch of their append.
// cancel ends the wait, and returns true if that has prevented the call of notify. The results are the same as those of NotifyAt.
//
// NotifyAt waits for the high watermark, which would not do here. The high watermark stands still while the ISR is smaller than
// min.insync.replicas, and a produce with acks=1 must succeed even then.
func (c *Committer) NotifyReplicated(offset int64, epoch int32, notify func(error)) (cancel func() bool, done bool) {
	return c.await(&c.acks.waiters, (*role).replicatedEnd, offset, epoch, notify)
}

// completeReplicatedProduces completes the produces whose records all in-sync replicas have.
func (c *Committer) completeReplicatedProduces() {
	isReplicated := func(w *waiter) bool {
		r := c.roleState.Load()
		return r.leads() && w.offset <= r.replicatedEnd()
	}
	for _, w := range c.acks.waiters.remove(isReplicated) {
		w.notify(nil)
	}
}

// ReleaseAcks is called when the broker is sure again that it still leads. While it is unsure, the Produce handler skips
// AcknowledgeNow, and waits with NotifyReplicated.
func (r *Replicas) ReleaseAcks(canBeEvicted bool) {
	for _, c := range r.shared.unsettled.list() { // "unsettled" are the partitions that this broker leads and that are not idle
		c.ReleaseAcks(canBeEvicted)
	}
}

// ReleaseAcks completes the waiting produces that AcknowledgeNow allows by now. The broker must be sure that it still leads.
func (c *Committer) ReleaseAcks(canBeEvicted bool) {
	mayAcknowledge := func(w *waiter) bool {
		current := c.roleState.Load()
		if !current.leads() || w.offset > current.safeEnd() {
			return false
		}
		return c.AcknowledgeNow(&AppendResult{LeaderEpoch: current.leaderEpoch, LastOffset: w.offset - 1}, canBeEvicted)
	}
	for _, w := range c.acks.waiters.remove(mayAcknowledge) {
		w.notify(nil)
	}
}

// acknowledgedRecordsAreOn reports whether these in-sync replicas have all records that the leader has acknowledged without waiting.
func (c *Committer) acknowledgedRecordsAreOn(r *role, replicas ...int32) bool {
	return min(c.acks.end.Load(), r.log.EndOffset()) <= r.endOn(replicas)
}

// replicatedEnd returns the offset below which all in-sync replicas have a leader's records. Replicas that a pending
// AlterPartition would add to the ISR count too.
func (r *role) replicatedEnd() int64 { return min(r.endOn(r.maximalISR()), r.safeEnd()) }

// endOn returns the offset below which these in-sync replicas have a leader's records.
func (r *role) endOn(replicas []int32) int64 {
	committed := r.log.HighWatermark()
	end := r.log.EndOffset()
	if r.followers == nil { // there is no follower to wait for
		return end
	}
	r.followers.mu.Lock()
	defer r.followers.mu.Unlock()
	for i := range r.followers.all {
		if f := &r.followers.all[i]; slices.Contains(replicas, f.id) {
			end = min(end, f.end)
		}
	}
	// In-sync replicas have all committed records, even if they have not fetched from this leader yet and f.end is unknown.
	return max(end, committed)
}
