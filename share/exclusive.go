package share

import (
	"context"

	"github.com/gracchus-mq/gracchus/share/internal/member"
)

// The state machine in package member decides on exclusive deliveries. This file gathers the facts that each decision needs, and
// acquires the record. claim_sender.go sends the claim to the other brokers.

// acquireUnlessClaimed runs one attempt of a fetch. A member without a claim gets records as usual. A claimed member gets at most the
// one record of the claim. If records are held back from the member, the attempt sets f.withheld, which shortens the wait of the fetch.
func (f *fetch) acquireUnlessClaimed() {
	s := f.session
	plan := s.exclusive.beginAttempt()
	defer s.exclusive.endAttempt()

	hasOwnClaim := false
	switch plan {
	case member.UseClaim: // this broker has claimed the member earlier
		hasOwnClaim = true
	case member.ClaimIfNeeded: // the member is new, so its very first record may have to be exclusive
		hasOwnClaim = f.claimIfNeeded()
	}
	if hasOwnClaim {
		claimGoesOn := f.useClaim()
		if claimGoesOn {
			return
		}
	}
	isClaimedByOtherBroker := s.manager.claims.isClaimed(s.key, s.manager.now())
	if isClaimedByOtherBroker {
		f.withheld = true
		return
	}
	f.acquireOrdinarily()
	f.recordDeliveries(member.Need{}) // the zero Need: these deliveries are ordinary ones
	// acquireOrdinarily sets f.withheld too, for example when it skips a record that needs an exclusive delivery. Start the claim for
	// such a record now. A later attempt will use it.
	if f.withheld {
		_ = f.claimIfNeeded()
	}
}

// claimIfNeeded tries to claim the member if a share-partition needs an exclusive delivery. It returns true if there is such a
// need and this broker now has a claim.
func (f *fetch) claimIfNeeded() (hasClaim bool) {
	s := f.session
	if p, _ := s.findNeed(f.parts); p == nil {
		return false
	}
	var ctx context.Context
	s.exclusive.lock()
	now := s.manager.now()
	facts := member.Facts{Now: now, HasPeers: s.manager.hasPeers(), ClaimedByOther: s.manager.claims.isClaimed(s.key, now)}
	started := s.exclusive.machine.StartClaim(facts)
	if started {
		ctx, s.exclusive.stopRepeating = context.WithCancel(s.manager.ctx)
	}
	state, id := s.exclusive.machine.CurrentClaim()
	s.exclusive.unlock()
	if started {
		s.startRepeating(ctx, id)
	}
	return state != member.Unclaimed
}

// findNeed returns the first of parts that needs an exclusive delivery for which the member is eligible, or nil.
// Extra deliveries take precedence.
func (s *session) findNeed(parts []*partition) (found *partition, why member.Need) {
	s.exclusive.lock()
	eligible := s.exclusive.machine.Eligible(s.manager.now())
	s.exclusive.unlock()
	for _, p := range parts {
		need := p.exclusiveNeed().And(eligible)
		if need.Extra {
			return p, need
		}
		if need.Abandoned && found == nil {
			found = p
			why = need
		}
	}
	return found, why
}

// useClaim acquires the record of this broker's claim, if the member is ready for it. It returns false if the claim has
// ended.
func (f *fetch) useClaim() (claimGoesOn bool) {
	s := f.session
	facts := member.Facts{HoldsRecords: s.held() > 0, HasPeers: s.manager.hasPeers()}
	p, need := s.findNeed(f.parts)
	facts.Needed = p != nil

	s.exclusive.lock()
	decision := s.exclusive.machine.Fetch(f.call, facts)
	_, id := s.exclusive.machine.CurrentClaim()
	s.exclusive.unlock()

	claimGoesOn = decision != member.ClaimEnded
	f.withheld = claimGoesOn // even a delivery holds back all records but one
	switch decision {
	case member.RespondEmpty:
		// The member might have crashed already, and the record would be blamed for that. So respond at once, without records. The
		// member's next fetch proves that it is alive.
		f.mustRespond = true
	case member.Deliver:
		f.acquireExclusive(p, need, id)
	}
	return claimGoesOn
}

// acquireExclusive acquires one record of a share-partition under a claim.
func (f *fetch) acquireExclusive(p *partition, need member.Need, id member.ClaimID) {
	s := f.session
	// Some groups limit how many records a member holds. f.prefetch counts them, so update it as an ordinary attempt does.
	if f.prefetch != nil {
		f.prefetch.mu.Lock()
		defer f.prefetch.mu.Unlock()
		f.prefetch.updateHeld(s.manager.now())
	}
	limits := f.limits
	limits.MaxRecords = 1
	limits.Exact = true
	// An abandoned record needs no filter. It is available again, so it is normally the share-partition's next record.
	filter := anyRecord
	if need.Extra {
		filter = onlyExtraDelivery
	}
	f.acquire(p, &limits, filter)
	if f.records == 0 {
		return
	}
	if f.prefetch != nil {
		f.prefetch.pace.Delivered(f.records, s.manager.now())
	}
	f.recordDeliveries(need)
	s.exclusive.lock()
	defer s.exclusive.unlock()
	s.exclusive.machine.RecordExclusiveDelivery(id, need, s.manager.now())
}
