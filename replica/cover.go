package replica

// A replica acknowledges only the offsets that are "covered" (commitlog.Limit). In a durable topic, each append waits for that. In other
// topics, nearly all offsets are covered at once. This file has what a leader does for offsets that are not covered yet.

// needsCover reports whether the log has records that are not covered.
func (r *role) needsCover() bool { return r.coveredEnd() < r.log.EndOffset() }

// requestCover covers all records of the log in the background. afterCover follows.
func (c *Committer) requestCover(r *role) {
	if r.log.Durability.IsOn() {
		r.log.Durability.Request()
	} else {
		c.shared.syncer.request(c)
	}
}

// afterCover commits the records that have just been covered, and completes the produces that have waited for that. woken is as in
// announce.
func (c *Committer) afterCover(woken *Wakeups) {
	if r, moved := c.advance(); moved {
		c.announce(r, Commits, woken)
	}
	c.completeCoveredProduces()
}

// makeAcknowledgeable does what the log needs before its records are acknowledged: it runs the fsync that flush.messages
// demands, or else waits until they are covered.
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
		c.updateHighWatermark() // now, because afterCover may do it only after the producer's next request
	} else if r := c.roleState.Load(); r.leads() {
		c.requestCover(r) // the limit may have been lowered after the append, as for an idle log
	}
	return cancel, done
}

// coveredEnd returns the offset below which this replica may acknowledge records.
func (r *role) coveredEnd() int64 { return r.log.Limit().CoveredEnd() }

// completeCoveredProduces completes the produces with acks=1 whose records are covered.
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
