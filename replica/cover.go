package replica

// A replica acknowledges only the offsets that are "covered": synced, or below the log's stored limit (commitlog.Limit). The limit is
// renewed in the background, so nearly all offsets are covered at once. This file has what a leader does for offsets that are not.

// needsCover reports whether the log has records that wait for a higher offset limit.
func (r *role) needsCover() bool {
	return r.log.Limit().CoveredEnd() < r.log.EndOffset() && r.log.Limit().IsNeeded()
}

// makeAcknowledgeable does what the log needs before its records are acknowledged: the fsync that flush.messages demands, or
// else a higher offset limit.
func (r *role) makeAcknowledgeable() error {
	if r.unsynced() {
		return r.log.Flusher.Sync(r.log.EndOffset())
	}
	return r.log.Limit().Cover(r.log.EndOffset())
}

// awaitCover waits until the offsets below upTo are covered, and commits them if it can. r is the role of their append.
func (c *Committer) awaitCover(r *role, upTo int64) error {
	if err := r.log.Limit().Cover(upTo); err != nil {
		return c.roleState.translateLogError(err)
	}
	return c.afterDiskWait(r)
}

// NotifyCovered is like NotifyAt, but waits only until the offsets below offset are covered.
func (c *Committer) NotifyCovered(offset int64, epoch int32, notify func(error)) (cancel func() bool, done bool) {
	cancel, done = c.await(&c.uncovered, (*role).coveredEnd, offset, epoch, notify)
	if done {
		c.updateHighWatermark() // now, because the syncer may do it only after the producer's next request
	} else {
		c.shared.syncer.request(c) // the limit may have been lowered after the append, as for an idle log
	}
	return cancel, done
}

// coveredEnd returns the offset below which a leader may acknowledge records. With flush.messages=1, an append with acks=1 has
// waited for the sync itself.
func (r *role) coveredEnd() int64 {
	if !r.log.Limit().IsNeeded() {
		return r.log.EndOffset()
	}
	return r.log.Limit().CoveredEnd()
}

// completeCoveredProduces completes the produces with acks=1 that have waited for the offset limit.
func (c *Committer) completeCoveredProduces() {
	covered := func(w *waiter) bool {
		r := c.roleState.Load()
		return r.leads() && w.offset <= r.coveredEnd()
	}
	for _, w := range c.uncovered.remove(covered) {
		w.notify(nil)
	}
	c.completeReplicatedProduces()
}
