package replica

import (
	"container/heap"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A produce with acks=all waits until the high watermark has passed its records, or until this broker's role as leader ends.

// NotifyAt arranges for notify to be called when the high watermark has reached offset. It does not block. offset is one
// above the last offset of an append that this broker made as leader in the given epoch.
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
func (c *Committer) NotifyAt(offset int64, epoch int32, notify func(error)) (cancel func() bool, done bool) {
	return c.await(&c.waiters, func(r *role) int64 { return r.log.HighWatermark() }, offset, epoch, notify)
}

// await implements NotifyAt, and NotifyReplicated for produces with acks=1. The function reached returns how far the partition has
// progressed. If that is below offset, await adds a waiter to ws.
func (c *Committer) await(
	ws *waiters, reached func(*role) int64, offset int64, epoch int32, notify func(error),
) (cancel func() bool, done bool) {
	r := c.roleState.Load()
	if r.hasLedSince(epoch) && reached(r) >= offset {
		return nil, true // the common case needs no lock
	}
	entry := &waiter{offset: offset, notify: notify, index: -1}
	done, err := c.addWaiter(ws, entry, reached, epoch)
	if done {
		return nil, true
	}
	if err != nil {
		notify(err)
	}
	return func() bool { return ws.cancel(entry) }, false
}

// addWaiter adds entry to ws, unless the leadership has ended (err) or the offset is reached (done). It checks both under the
// lock, because an earlier change would not wake the new waiter.
func (c *Committer) addWaiter(ws *waiters, entry *waiter, reached func(*role) int64, epoch int32) (done bool, err error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	r := c.roleState.Load()
	if err := r.checkLeader(c.roleState.tp, NoEpoch); err != nil {
		return false, err
	}
	if !r.hasLedSince(epoch) {
		return false, fmt.Errorf("%v: leader epoch %d has ended: %w", c.roleState.tp, epoch, kerr.NotLeaderForPartition)
	}
	if reached(r) >= entry.offset {
		return true, nil
	}
	heap.Push(&ws.queue, entry)
	return false, nil
}

// completeWaiters completes the produces that the high watermark has reached.
func (c *Committer) completeWaiters(r *role) {
	hw := r.log.HighWatermark()
	reached := c.waiters.remove(func(w *waiter) bool { return w.offset <= hw })
	if len(reached) == 0 {
		return
	}
	var err error
	// If the ISR has shrunk since the append, the records may be on too few replicas, and the producers must learn that.
	// The replicas that are being added to the ISR count too, because the high watermark waits for them.
	if !enoughInSync(len(r.maximalISR()), len(r.replicas), r.log.Config().MinInsyncReplicas) {
		err = fmt.Errorf("%v: in-sync replicas %v: %w", c.roleState.tp, r.isr, kerr.NotEnoughReplicasAfterAppend)
	}
	for _, w := range reached {
		w.notify(err)
	}
}

// failWaiters completes all waiting produces with an error.
func (c *Committer) failWaiters(err error) {
	c.waiters.failAll(err)
	c.acks.waiters.failAll(err)
	c.diskWaits.failAll(err)
}

// failWaitersWithReasonOf fails the waiting produces with the reason why r cannot serve as leader. It builds no error if there
// are no waiters, as in most partitions.
func (c *Committer) failWaitersWithReasonOf(r *role) {
	if c.waiters.empty() && c.acks.waiters.empty() && c.diskWaits.empty() {
		return
	}
	err := r.checkLeader(c.roleState.tp, NoEpoch)
	// err is nil if the reason has gone away since the caller saw it. The waiters must then go on waiting, because a nil
	// error would acknowledge their produces.
	if err != nil {
		c.failWaiters(err)
	}
}
