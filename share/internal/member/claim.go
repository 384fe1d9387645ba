package member

import (
	"time"
)

// A claim goes through these steps:
//
//  1. StartClaim begins it. The caller sends the claim to all other brokers, and repeats that request until the claim ends.
//  2. The other brokers give the member no more records, and report whether it still holds any of theirs (claim_peers.go).
//  3. When the member holds nothing, Fetch lets it have the one record.
//  4. The claim ends when it is no longer needed, or has timed out (claim_review.go).

// ClaimState is the state of this broker's claim for the member.
type ClaimState int8

const (
	// Unclaimed means that this broker has no claim.
	Unclaimed ClaimState = iota
	// Requested means that the member may still hold records from other brokers.
	Requested
	// Granted means that the member holds no record from other brokers, and gets none.
	Granted
	// Probed is like Granted, but this broker has also given the member's fetch an empty response, to test whether the member is
	// alive. Only a live member sends another fetch. Without the test, the record could go to the waiting fetch of a crashed member.
	Probed
)

// ClaimID tells the claims of one Machine apart, so that a late event for an ended claim is not taken for one of the current claim.
type ClaimID int

// claim is this broker's claim for the member. The zero value is no claim.
type claim[F comparable] struct {
	state ClaimState
	id    ClaimID
	// timerStartedAt is the time from which the timeout counts. Each delivery restarts the timer, and so can ReviewClaim.
	timerStartedAt time.Duration
	// probedFetch is the fetch that has got the empty response, in the state Probed.
	probedFetch F
	// deliveredFor has the reasons for the claim's last delivery. It is the zero value before the first one.
	deliveredFor Need
}

func (c *claim[F]) is(id ClaimID) bool { return c.state != Unclaimed && c.id == id }
func (c *claim[F]) isGranted() bool    { return c.state == Granted || c.state == Probed }
func (c *claim[F]) hasDelivered() bool { return c.deliveredFor != Need{} }

func (m *Machine[F, P]) endClaim() { m.claim = claim[F]{} }

// CurrentClaim returns the state and the id of the claim. When the state becomes Unclaimed, the caller stops repeating the
// claim, and tells the other brokers that it has ended.
func (m *Machine[F, P]) CurrentClaim() (ClaimState, ClaimID) { return m.claim.state, m.claim.id }

// Facts is what the caller has found out for an event. Each event lists the fields that it reads.
type Facts struct {
	Now            time.Duration
	LockDuration   time.Duration // the group's share.record.lock.duration.ms
	Needed         bool          // a share-partition needs an exclusive delivery, and the member is eligible for it
	HoldsRecords   bool          // the member holds records from this broker
	HasPeers       bool          // the cluster has other live brokers
	ClaimedByOther bool          // another broker has claimed the member
	SessionClosed  bool
}

// StartClaim claims the member, unless a broker has done so already. If it returns true, the caller begins to send the
// claim to the other brokers. It reads Now, HasPeers and ClaimedByOther.
func (m *Machine[F, P]) StartClaim(facts Facts) (started bool) {
	if m.claim.state != Unclaimed || facts.ClaimedByOther {
		return false
	}
	m.lastClaim++
	m.claim = claim[F]{state: Requested, id: m.lastClaim, timerStartedAt: facts.Now}
	if !facts.HasPeers {
		m.claim.state = Granted
	}
	return true
}

// Decision says what a fetch does while this broker claims its member.
type Decision int8

const (
	// ClaimEnded means that there is no claim any more. The fetch acquires records in the normal way.
	ClaimEnded Decision = iota
	// Wait means that the fetch gets nothing now, and may wait.
	Wait
	// RespondEmpty means that the fetch ends at once without records. See Probed.
	RespondEmpty
	// Deliver means that the fetch acquires one record. If it gets one, call RecordResponse, and then RecordExclusiveDelivery.
	Deliver
)

// Fetch decides what a fetch's attempt to acquire records may do under the claim. It can end the claim, or move it to
// Probed. It reads the facts Needed, HoldsRecords and HasPeers.
func (m *Machine[F, P]) Fetch(fetch F, facts Facts) Decision {
	c := &m.claim
	if c.state == Unclaimed {
		return ClaimEnded
	}
	deliveryInFlight := c.hasDelivered() && facts.HoldsRecords // the member still works on its exclusive record
	if !facts.Needed && !deliveryInFlight {
		m.endClaim()
		return ClaimEnded
	}
	hasOtherAttempt := m.attemptsUnderWay != 1 // the count includes this attempt; another one may be acquiring records
	if !c.isGranted() || facts.HoldsRecords || hasOtherAttempt {
		return Wait
	}
	provesAlive := c.state == Probed && c.probedFetch != fetch // the member has sent a new fetch after the empty response
	// In a cluster, the member may have crashed on a record of another broker, so test first whether it is alive (see Probed).
	if facts.HasPeers && !provesAlive {
		c.state = Probed
		c.probedFetch = fetch
		return RespondEmpty
	}
	return Deliver
}

// RecordExclusiveDelivery records that the member has got an exclusive delivery under a claim. The claim may have ended meanwhile.
// The member has the record nevertheless, so the fields outside m.claim are updated in any case.
func (m *Machine[F, P]) RecordExclusiveDelivery(id ClaimID, need Need, now time.Duration) {
	if m.claim.is(id) {
		m.claim.deliveredFor = need
		m.claim.timerStartedAt = now
	}
	m.timeoutsInARow = 0 // the next claim has the shortest timeout again
	if need.Extra {
		// The record is beyond its delivery limit, and the member may hang on it. It gets no further such record before it acknowledges.
		m.extraUnacknowledged = true
	}
}
