package member

import (
	"time"
)

const (
	// abandonedHeadStart is the time that an abandoned record (Need.Abandoned) gets to reach the new member, before other records
	// follow.
	abandonedHeadStart = time.Second
	// CooldownFactor sets how long a member gets no extra delivery after a claim has timed out. It is a multiple of
	// that claim's timeout.
	CooldownFactor = 4
	// maxDoublings limits how often the timeout of a member's claims is doubled.
	maxDoublings = 12
)

// ReviewClaim is called each time before this broker sends its claim to the other brokers. It reports whether the claim goes on, and
// otherwise ends it. In facts, the caller must set Now, LockDuration, HoldsRecords, SessionClosed and Needed. Needed means that a
// record still waits to be delivered alone, and that this member may get it.
//
// A claim waits for the member to finish the records that it holds. It is "granted" once the other brokers report that the member holds
// none of theirs. The member might hang on a record, so the claim has a timeout. But it might also just be slow, so after a timeout,
// its next claim waits twice as long.
func (m *Machine[F, P]) ReviewClaim(id ClaimID, facts Facts) (goesOn bool) {
	c := &m.claim
	if !c.is(id) {
		return false
	}
	age := facts.Now - c.timerStartedAt
	timeout := facts.LockDuration << min(m.timeoutsInARow, maxDoublings)
	switch {
	case facts.SessionClosed:
		goesOn = false
	case facts.HoldsRecords && c.deliveredFor.Extra:
		// The member works on an extra delivery, one beyond the record's delivery limit. It must get no other record until it has
		// finished this one.
		c.timerStartedAt = facts.Now
		goesOn = true
	case facts.HoldsRecords && c.deliveredFor.Abandoned:
		// The member has got the abandoned record. That record only has to arrive first, so others may follow soon.
		goesOn = age < abandonedHeadStart
	case m.attemptsUnderWay > 0 && c.isGranted(): // a running fetch may be acquiring the record right now
		goesOn = true
	case facts.Needed && age >= timeout:
		m.startCooldown(facts.Now + CooldownFactor*timeout)
		goesOn = false
	default:
		goesOn = facts.Needed
	}
	if !goesOn {
		m.endClaim()
	}
	return goesOn
}

// startCooldown keeps the member from being claimed again right after its claim has timed out.
func (m *Machine[F, P]) startCooldown(cooldownEnd time.Duration) {
	m.timeoutsInARow++
	m.cooldownEnd = cooldownEnd // until then, no claim has the reason Extra
	// Only a new member is claimed for the reason Abandoned. Assume that this one is not new, but has had records from other brokers.
	if m.isNew() {
		m.history = servedElsewhere
	}
}
