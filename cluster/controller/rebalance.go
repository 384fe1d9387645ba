package controller

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A "rebalance" in this file moves leaderships back to the preferred replicas. A timer triggers the method rebalance, which selects
// the partitions. continueRebalance then holds their elections in batches.
//
// Rebalances run every leader.imbalance.check.interval.seconds. Unless the operator has set that interval (ImbalanceCheckGiven),
// a broker that returns to its ISRs gets its leaderships back sooner.

// rebalance finds brokers that have lost too many leaderships. Then continueRebalance makes preferred
// replicas leaders again.
func (e *elector) rebalance() error {
	leaders := e.cfg.Settings.Broker().Leaders
	e.rebalanceAfter(leaders.ImbalanceCheck)
	e.imbalanced = e.st.imbalanced(leaders.ImbalancePercentage)
	if !leaders.ImbalanceCheckGiven {
		// Mark the brokers that get only some leaderships back now, because they are still outside the other ISRs. Later rebalances
		// give such a "returning" broker the rest, even if its imbalance is below the percentage by then.
		e.st.updateReturning(e.imbalanced)
	}
	if len(e.imbalanced) > 0 {
		e.logger.Info("moving leaderships back to preferred replicas", "partitions", len(e.imbalanced))
	}
	return nil
}

// continueRebalance holds the elections for the next batch of e.imbalanced. Partitions that were deleted or got their preferred
// leader in the meantime are skipped.
func (e *elector) continueRebalance() error {
	n := min(e.sizer.size(), len(e.imbalanced))
	defer e.sizer.recordStep(n, time.Now())
	next := slices.DeleteFunc(e.imbalanced[:n:n], func(p *partition) bool {
		return !e.st.isCurrent(p) || p.status == statusDeleting || p.state.Leader == p.preferred()
	})
	e.imbalanced = e.imbalanced[n:]
	return e.electAll(election.PreferredRequested, next, nil)
}

// rebalanceAfter schedules the next rebalance, if auto.leader.rebalance.enable is set.
func (e *elector) rebalanceAfter(wait time.Duration) {
	if e.cfg.Settings.Broker().Leaders.AutoRebalance {
		if e.rebalanceTimer != nil {
			e.rebalanceTimer.Stop()
		}
		e.rebalanceAt = time.Now().Add(wait)
		e.rebalanceTimer = time.AfterFunc(wait, func() { e.inbox.put(func(ev *events) { ev.rebalance = true }) })
	}
}

// firstRebalance is the time from a controller's election to its first rebalance, as in Kafka.
const firstRebalance = 5 * time.Second

// returnDelay is the time from a broker's return to an ISR until the rebalance that gives it its leaderships back.
// Meanwhile the broker starts to serve clients, and more of its replicas catch up.
const returnDelay = 3 * time.Second

// rebalanceSoon brings the next rebalance forward, because a preferred replica may be able to lead again. An
// operator who has set the interval gets rebalances only at that interval.
func (e *elector) rebalanceSoon() {
	e.st.wantsRebalanceSoon = false
	// A rebalance that is due within soonEnough keeps its time. Scheduling it again could even delay it.
	const soonEnough = 5 * time.Second
	if !e.cfg.Settings.Broker().Leaders.ImbalanceCheckGiven && time.Until(e.rebalanceAt) > soonEnough {
		e.rebalanceAfter(returnDelay)
	}
}

// regainsPreferredInISR reports whether the next state brings the preferred replica back into the ISR, without making it the leader.
func (p *partition) regainsPreferredInISR(next zkmeta.PartitionState) bool {
	id := p.preferred()
	rejoins := slices.Contains(next.ISR, id) && !slices.Contains(p.state.ISR, id)
	// The first state of a partition is no return, and a partition that is being reassigned (p.move) does not count either.
	return rejoins && p.hasStateZnode && p.move == nil && next.Leader != id
}
