package replica

import (
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// enoughInSync reports whether the ISR satisfies min.insync.replicas.
func (r *role) enoughInSync() bool {
	return enoughInSync(len(r.isr), len(r.replicas), r.log.Config().MinInsyncReplicas)
}

// idleWithoutFollowers reports whether a partition has one replica, and all its records are committed.
func (r *role) idleWithoutFollowers() bool {
	return r.log != nil && len(r.replicas) == 1 && r.followers == nil && r.log.HighWatermark() == r.log.EndOffset()
}

// advanceHighWatermark advances a leader's high watermark as far as possible. It returns the
// role, and whether the high watermark moved.
func (p *Partition) advanceHighWatermark() (r *role, moved bool) {
	p.roleMu.Lock()
	defer p.roleMu.Unlock()
	r = p.role.Load()
	return r, p.advanceHighWatermarkLocked(r)
}

// advanceHighWatermarkLocked does the same for the current role. The caller holds p.roleMu,
// because only the leader of the current epoch may move the high watermark.
func (p *Partition) advanceHighWatermarkLocked(r *role) (moved bool) {
	if !r.leads() || !r.enoughInSync() {
		return false
	}
	hw := r.localEnd()
	if fs := r.followers; fs != nil {
		now, leaderEnd := time.Now(), r.log.EndOffset()
		fs.mu.Lock()
		hw = highWatermark(hw, leaderEnd, r.maximalISR(), fs.all, now, p.shared.lagMax, p.shared.alive)
		fs.mu.Unlock()
	}
	before := r.log.HighWatermark()
	moved = hw > before && r.log.AdvanceHighWatermark(hw) > before
	p.awaitStableOffset(r.log)
	return moved
}

// awaitStableOffset notifies readers of committed records later, if the last stable offset can
// follow the high watermark only after an append that is under way has ended.
func (p *Partition) awaitStableOffset(log *commitlog.Log) {
	if !log.Producers.StableOffsetPending() || p.awaitingStableOffset.Swap(true) {
		return
	}
	go func() {
		for {
			log.Producers.AwaitStableOffset()
			p.awaitingStableOffset.Store(false)
			p.watchers.notify(Commits, nil)
			if !log.Producers.StableOffsetPending() || p.awaitingStableOffset.Swap(true) {
				return
			}
		}
	}()
}

// localEnd is the end of this leader's log that counts for the high watermark. With
// flush.messages=1 only synced records count.
func (r *role) localEnd() int64 {
	if r.log.Config().FlushMessages <= 1 {
		return min(r.log.Flusher.SyncedOffset(), r.log.EndOffset())
	}
	return r.log.EndOffset()
}

// updateHighWatermark advances the high watermark, if this broker leads, and notifies
// everything that waits for it. It is called after an append or an fsync.
func (p *Partition) updateHighWatermark() {
	if r, moved := p.advanceHighWatermark(); moved {
		p.completeWaiters(r)
		p.watchers.notify(Commits, nil)
	}
}
