package replica

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// A leader does not change the ISR itself. It proposes a new ISR to the controller (AlterPartition), and applies the result.
// The ISR and the pending proposal are part of the leader's role. A role is immutable, so each step stores a changed copy.

// mayProposeISR reports whether this broker leads, has followers, and has no pending proposal.
func (r *role) mayProposeISR() bool { return r.leads() && r.proposedISR == nil && r.followers != nil }

// proposeISR proposes the ISR that its callback returns; nil means no change. The callback runs under
// roleState.swapMu, so neither the high watermark nor the role changes meanwhile. A partition has at
// most one pending proposal. While there is one, proposeISR does nothing.
func (t *followerTracker) proposeISR(decide func(r *role) []int32) {
	if t.shared.isrProposals == nil {
		return // no controller to ask
	}
	if t.storeProposal(decide) {
		t.shared.isrProposals.submit(t)
	}
}

// storeProposal puts the ISR that decide returns into the role, and reports whether there is such a proposal.
func (t *followerTracker) storeProposal(decide func(r *role) []int32) bool {
	t.roleState.swapMu.Lock()
	defer t.roleState.swapMu.Unlock()
	r := t.roleState.Load()
	if !r.mayProposeISR() {
		return false
	}
	isr := decide(r)
	if isr == nil {
		return false
	}
	withProposal := *r
	withProposal.proposedISR = isr
	t.roleState.Store(&withProposal)
	return true
}

// maybeShrinkISR proposes an ISR without the members that lag, if there are any.
func (t *followerTracker) maybeShrinkISR(now time.Time) {
	smallerISR := func(r *role) []int32 { // returns nil if no member lags
		r.followers.mu.Lock()
		defer r.followers.mu.Unlock()
		return shrinkISR(r.isr, r.followers.all, r.log.EndOffset(), now, t.shared.lagMax)
	}
	// This first check avoids swapMu if no member lags. proposeISR repeats it under the lock.
	if r := t.roleState.Load(); r.mayProposeISR() && smallerISR(r) != nil {
		t.proposeISR(smallerISR)
	}
}

// maybeExpandISR proposes an ISR with all followers that are caught up.
//
// Usually a follower's own fetch causes that proposal. But the fetch has no such effect if another proposal is
// pending, if this broker does not know yet that the follower is alive, or if the controller rejects the proposal.
// If the partition is idle, the follower's fetch session does not mention it again, so this method is the second chance.
// Kafka does not need this check: its followers fetch each partition again and again.
//
// It does no harm if a follower has crashed and lost records since it reported its offset. The controller then refuses
// that follower, because the proposal has its old broker epoch (KIP-903).
func (t *followerTracker) maybeExpandISR() {
	caughtUp := func(r *role) []int32 {
		next := slices.Clip(r.isr) // so that append copies it
		for _, id := range r.followers.withEnd(r.log.EndOffset()) {
			if t.shouldJoinISR(r, id) {
				next = append(next, id)
			}
		}
		if len(next) == len(r.isr) {
			return nil
		}
		return next
	}
	if r := t.roleState.Load(); r.mayProposeISR() && len(r.isr) < len(r.replicas) {
		t.proposeISR(caughtUp)
	}
}

// reportRecovered asks the controller to end the state Recovering, which a partition has after an unclean election (KIP-704).
// Any proposal ends it, so the unchanged ISR will do. The state should end soon: if this broker restarted during it,
// the broker would lead again without comparing its log with the other replicas, even if it had lost its disk.
func (t *followerTracker) reportRecovered() {
	t.proposeISR(func(r *role) []int32 { return slices.Clone(r.isr) })
}

// isrResult is the controller's answer to a proposal.
type isrResult int8

const (
	isrAccepted isrResult = iota // isr and partitionEpoch are the new state
	// isrRefused: the ISR stays. A proposed member is not eligible; it can be proposed again.
	isrRefused
	// isrSuperseded: the controller knows a newer state and will send it with LeaderAndIsr.
	// Until then the proposal stays pending, because it may be part of that state.
	isrSuperseded
)

// isrCounters count the controller's results.
type isrCounters struct{ shrinks, expands, failures metrics.Counter }

func (c *isrCounters) count(proposed *role, result isrResult) {
	switch {
	case result != isrAccepted:
		c.failures.Inc()
	case len(proposed.proposedISR) > len(proposed.isr):
		c.expands.Inc()
	case len(proposed.proposedISR) < len(proposed.isr):
		c.shrinks.Inc()
	}
}

// applyISRResult applies the controller's result for a proposal. The first argument is the role in which the
// proposal was made. If the current role no longer holds this proposal, the result is outdated.
func (t *followerTracker) applyISRResult(proposed *role, result isrResult, isr []int32, partitionEpoch int32) {
	t.shared.isrCounters.count(proposed, result)
	switch result {
	case isrSuperseded:
		return // the proposal stays pending until LeaderAndIsr arrives
	case isrAccepted:
		t.shared.isrLog.changed(t, proposed, isr)
	}
	next, watermarkMoved := t.endProposal(proposed, result, isr, partitionEpoch)
	if next == nil {
		return
	}
	if watermarkMoved {
		t.committer.announce(next, Commits, nil)
	}
	// During a planned change of the leader, produces with acks=1 wait until the ISR has their records. A smaller ISR may have them.
	t.committer.completeReplicatedProduces()
	if result == isrAccepted {
		t.maybeExpandISR() // other followers may have fetched meanwhile
	}
}

// endProposal stores a role without the proposal, and returns it. It returns nil if the result is outdated.
func (t *followerTracker) endProposal(proposed *role, result isrResult, isr []int32, partitionEpoch int32) (_ *role, watermarkMoved bool) {
	t.roleState.swapMu.Lock()
	defer t.roleState.swapMu.Unlock()
	r := t.roleState.Load()
	if !r.holdsProposalOf(proposed) {
		return nil, false
	}
	next := *r
	next.proposedISR = nil
	if result == isrAccepted && partitionEpoch >= r.partitionEpoch { // never replace a newer state by an older one
		next.isr = slices.Clone(isr)
		next.partitionEpoch = partitionEpoch
	}
	t.roleState.Store(&next)
	watermarkMoved = t.committer.advanceLocked(&next) // with fewer members the high watermark can rise
	return &next, watermarkMoved
}

// holdsProposalOf compares the addresses of the proposed ISRs, because a later proposal can have the same members.
func (r *role) holdsProposalOf(proposed *role) bool {
	return len(r.proposedISR) > 0 && &r.proposedISR[0] == &proposed.proposedISR[0]
}
