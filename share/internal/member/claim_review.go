package member

import (
	"time"
)

// While a broker claims a member of a share group, all brokers hold back records from it. The claim first waits for the member to
// finish the records that it holds, and then delivers one suspect record alone. This file decides when the claim ends.

const (
	// abandonedHeadStart is the time allowed for a new member's first record to reach the client, before other records follow.
	abandonedHeadStart = time.Second
	// CooldownFactor sets how long a member gets no extra delivery after a claim has timed out. It is a multiple of
	// that claim's timeout.
	CooldownFactor = 4
	// maxDoublings limits how often the timeout of a member's claims is doubled.
	maxDoublings = 12
)

// ReviewClaim is called before each request of a claim. It reports whether the claim goes on, and otherwise ends it. It reads
// Now, LockDuration, Needed, HoldsRecords and SessionClosed.
//
// A claim waits for the member to finish its other jobs. One of them might hang, so the claim has a timeout. But the jobs might
// also just be long, so after a claim has timed out, the member's next claim waits twice as long.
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
		// The member has a record in an extra delivery, beyond the delivery limit. It must get no other until it has finished this one.
		c.timerStartedAt = facts.Now
		goesOn = true
	case facts.HoldsRecords && c.deliveredFor.Abandoned:
		// A new member has a record that may make workers exit as soon as they start. It only matters that this record comes first.
		goesOn = age < abandonedHeadStart
	case m.attemptsUnderWay > 0 && c.isGranted(): // a fetch may have acquired the record, and not reported it yet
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

// startCooldown is called when a claim has timed out. The member gets no extra delivery until the given time.
func (m *Machine[F, P]) startCooldown(end time.Duration) {
	m.timeoutsInARow++
	m.cooldownEnd = end
	// The member may have had records from other brokers. Assume that it has, so that it is not claimed again as a new member.
	if m.isNew() {
		m.history = servedElsewhere
	}
}
