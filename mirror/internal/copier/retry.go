package copier

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// A partition that cannot be copied from the source cluster leaves its fetcher, and waits in Copier.waiting for a growing pause.
// This file keeps that list, and decides which failures are logged.

var retryWaits = backoff.Policy{First: 50 * time.Millisecond, Max: 2 * time.Second}

// longRetryWait is the pause between the attempts for a partition whose problem needs an operator, or whose verification fails.
const longRetryWait = 5 * time.Second

// giveBack records an error of partitions, and queues them for another attempt after a pause.
func (c *Copier) giveBack(err error, partitions ...*Partition) {
	now := time.Now()
	for _, p := range partitions {
		c.recordFailure(p, err)
		p.dueAt = now.Add(p.retryPause)
	}
	c.enqueue(partitions...)
}

// enqueue adds partitions to the waiting list. Each gets a fetcher when it is due.
func (c *Copier) enqueue(partitions ...*Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = append(c.waiting, partitions...)
	async.Signal(c.wake)
}

// takeDue removes and returns the waiting partitions whose pause is over. next is when the first of the remaining ones is due.
// A partition is taken up to half its pause early, so that several partitions share one attempt.
func (c *Copier) takeDue() (due []*Partition, next time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	next = now.Add(refreshInterval)
	var remaining []*Partition
	for _, p := range c.waiting {
		switch {
		case p.closed.Load(): // it is no longer copied
		case p.dueAt.Sub(now) <= p.retryPause/2:
			due = append(due, p)
		default:
			remaining = append(remaining, p)
			if p.dueAt.Before(next) {
				next = p.dueAt
			}
		}
	}
	c.waiting = remaining
	return due, next
}

// recordFailure sets a partition's state from an error, lengthens its pause, and logs the error. A temporary error is logged
// only once the pause has reached its maximum, because every change of leaders causes such errors.
func (c *Copier) recordFailure(p *Partition, err error) {
	if source.StateOf(err) == mirrorstatus.Diverged {
		p.divergedErr = err
	}
	if p.divergedErr != nil {
		err = p.divergedErr // its log still differs from the source's, whatever else fails
	}
	state := source.StateOf(err)
	changed := p.progress.recordError(err)
	previousWait := p.retryPause
	p.retryPause = retryWaits.Next(p.retryPause)
	if changed {
		c.changes.Add(1)
	}
	switch {
	case p.closed.Load():
	case state.NeedsOperator():
		p.retryPause = longRetryWait
		if changed && c.logLimit.Allow() {
			c.logger.Error("a partition has stopped following its source", "partition", p.name.String(), "state", state, "err", err)
		}
	case state == mirrorstatus.Retrying && p.retryPause == retryWaits.Max:
		isNews := changed || previousWait != retryWaits.Max // the state is new, or the pause has only now reached its maximum
		if isNews && c.logLimit.Allow() {
			c.logger.Warn("cannot copy a partition; it will be tried again", "partition", p.name.String(), "err", err)
		}
	}
}

// recordSuccess resets the pause of a partition after a successful fetch. was is its previous state.
func (c *Copier) recordSuccess(p *Partition, was mirrorstatus.State) {
	// Shorter failures were not logged, so neither is their end.
	hadFailedLong := p.retryPause >= retryWaits.Max && was != mirrorstatus.Starting
	if hadFailedLong && c.logLimit.Allow() {
		c.logger.Info("a partition follows its source again", "partition", p.name.String(), "offset", p.fetchOffset)
	}
	p.retryPause = 0
	if was != mirrorstatus.Following {
		c.changes.Add(1)
	}
}
