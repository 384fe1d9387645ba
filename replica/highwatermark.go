package replica

import (
	"container/heap"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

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

// NotifyAt waits until the high watermark has reached offset: one above the last offset of an
// append that this broker made as leader in the given epoch.
//
// If done is true, the high watermark is already there. Then notify is not called, and cancel
// is nil. Otherwise notify is called exactly once, without any lock held, perhaps before
// NotifyAt returns. It must not block. Its argument is nil, or an error that wraps
// kerr.NotLeaderForPartition if this broker has stopped leading since, KafkaStorageError if the
// directory failed, UnknownTopicOrPartition if the partition was deleted, or
// NotEnoughReplicasAfterAppend if the records are committed on fewer replicas than
// min.insync.replicas.
//
// cancel ends the wait. If it returns true, notify is never called. If it returns false, notify
// has been called or another goroutine is about to call it.
func (p *Partition) NotifyAt(offset int64, epoch int32, notify func(error)) (cancel func() bool, done bool) {
	r := p.role.Load()
	if r.ledSince(epoch) && r.log.HighWatermark() >= offset {
		return nil, true // the common case needs no lock
	}
	entry := &waiter{offset: offset, notify: notify, index: -1}
	p.waiters.mu.Lock()
	r = p.role.Load()
	err := r.checkRequest(p.tp, true, NoEpoch)
	switch {
	case err != nil:
	case !r.ledSince(epoch):
		err = fmt.Errorf("%v: leader epoch %d has ended: %w", p.tp, epoch, kerr.NotLeaderForPartition)
	case r.log.HighWatermark() >= offset:
		p.waiters.mu.Unlock()
		return nil, true
	default:
		heap.Push(&p.waiters.queue, entry)
	}
	p.waiters.mu.Unlock()
	if err != nil {
		notify(err)
	}
	return func() bool { return p.waiters.cancel(entry) }, false
}

// completeWaiters completes the produces that the high watermark has reached.
func (p *Partition) completeWaiters(r *role) {
	hw := r.log.HighWatermark()
	reached := p.waiters.remove(func(w *waiter) bool { return w.offset <= hw })
	if len(reached) == 0 {
		return
	}
	var err error
	if !enoughInSync(len(r.maximalISR()), len(r.replicas), r.log.Config().MinInsyncReplicas) {
		err = fmt.Errorf("%v: in-sync replicas %v: %w", p.tp, r.isr, kerr.NotEnoughReplicasAfterAppend)
	}
	for _, w := range reached {
		w.notify(err)
	}
}
