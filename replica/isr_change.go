package replica

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// proposeISR proposes the ISR that decide returns; nil means no change. decide runs under
// p.roleMu, so neither the high watermark nor the role changes meanwhile. A partition has at
// most one pending proposal. While there is one, proposeISR does nothing.
func (p *Partition) proposeISR(decide func(r *role) []int32) {
	if p.shared.isrProposals == nil {
		return // no controller to ask
	}
	p.roleMu.Lock()
	r := p.role.Load()
	var next []int32
	if r.leads() && r.pending == nil && r.followers != nil {
		next = decide(r)
	}
	if next != nil {
		waiting := *r
		waiting.pending = next
		p.role.Store(&waiting)
	}
	p.roleMu.Unlock()
	if next != nil {
		p.shared.isrProposals.submit(p)
	}
}

// maybeShrinkISR proposes an ISR without the members that lag, if there are any.
func (p *Partition) maybeShrinkISR(now time.Time) {
	laggards := func(r *role) []int32 {
		r.followers.mu.Lock()
		defer r.followers.mu.Unlock()
		return shrinkISR(r.isr, r.followers.all, r.log.EndOffset(), now, p.shared.lagMax)
	}
	if r := p.role.Load(); r.leads() && r.pending == nil && r.followers != nil && laggards(r) != nil {
		p.proposeISR(laggards)
	}
}

// maybeExpandISR proposes an ISR with all followers that are caught up. Usually the follower's
// own fetch does this. It does not if another proposal was pending, if this broker did not know
// yet that the follower is alive, or if the controller rejected the proposal. The follower does
// not fetch an idle partition again, because its fetch session does not mention it. Kafka does
// not need this check: its followers fetch each partition again and again. (A follower that
// lacks records does fetch again.)
//
// The leader's knowledge may be older than the follower's last crash. The controller detects
// that by the broker epoch in the proposal (KIP-903).
func (p *Partition) maybeExpandISR() {
	caughtUp := func(r *role) []int32 {
		next := r.isr[:len(r.isr):len(r.isr)]
		for _, id := range r.followers.at(r.log.EndOffset()) {
			if p.shouldJoinISR(r, id) {
				next = append(next, id)
			}
		}
		if len(next) == len(r.isr) {
			return nil
		}
		return next
	}
	if r := p.role.Load(); r.leads() && r.pending == nil && r.followers != nil && len(r.isr) < len(r.replicas) {
		p.proposeISR(caughtUp)
	}
}

// isrResult is the controller's result to a proposal.
type isrResult int8

const (
	isrDecided isrResult = iota // isr and partitionEpoch are the new state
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
	case result != isrDecided:
		c.failures.Inc()
	case len(proposed.pending) > len(proposed.isr):
		c.expands.Inc()
	default:
		c.shrinks.Inc()
	}
}

// applyISRResult applies the controller's result to a proposal that was made in role proposed. If the
// role no longer holds this proposal, the result is outdated.
func (p *Partition) applyISRResult(proposed *role, result isrResult, isr []int32, partitionEpoch int32) {
	if result == isrSuperseded {
		return
	}
	p.roleMu.Lock()
	r := p.role.Load()
	if len(r.pending) == 0 || &r.pending[0] != &proposed.pending[0] {
		p.roleMu.Unlock()
		return
	}
	next := *r
	next.pending = nil
	if result == isrDecided && partitionEpoch >= r.partitionEpoch {
		next.isr, next.partitionEpoch = slices.Clone(isr), partitionEpoch
	}
	p.role.Store(&next)
	moved := p.advanceHighWatermarkLocked(&next)
	p.roleMu.Unlock()
	if moved {
		p.completeWaiters(&next)
		p.watchers.notify(Commits, nil)
	}
	if result == isrDecided {
		p.maybeExpandISR() // other followers may have fetched meanwhile
	}
}
