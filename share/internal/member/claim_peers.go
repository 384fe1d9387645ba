package member

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file has both sides of the exchange between a claiming broker and the others.

// minClaimPause and MaxClaimPause bound the time between two requests of a claim.
const (
	minClaimPause = 2 * time.Millisecond
	MaxClaimPause = time.Second
)

// ClaimPause returns the time between two requests of a claim of this age. It is an eighth of the age, within bounds, so
// a short claim is granted quickly, and a long one causes few requests.
func ClaimPause(age time.Duration) time.Duration {
	return min(max(age/8, minClaimPause), MaxClaimPause)
}

// PeersReported takes the combined response of the other brokers to a claim. resumeFetch is true if the response has changed
// the Machine's state. A waiting fetch must then try again.
func (m *Machine[F, P]) PeersReported(id ClaimID, report sharestatus.Claimed) (resumeFetch bool) {
	// Some claims are only for a new member, which has never had a record. Served means that another broker has given it one.
	if report.Served && m.isNew() {
		m.history = servedElsewhere
		resumeFetch = true
	}
	if !m.claim.is(id) {
		return resumeFetch // the report is for a claim that has ended
	}
	holdsNothingElsewhere := report.Free
	switch {
	case holdsNothingElsewhere && !m.claim.isGranted():
		m.claim.state = Granted
		return true
	case !holdsNothingElsewhere && m.claim.isGranted():
		m.claim.state = Requested
		return true
	}
	return resumeFetch
}

// AnswerOtherBroker takes the claim of another broker, and returns this broker's report. The caller has already made sure that
// later attempts to acquire records see that claim.
//
// Free in the report means that the member holds no record from this broker, and is not about to get one. It could get one from an
// attempt under way, or under this broker's own claim. The Machine checks only these two. The caller must clear Free if the member
// holds records.
//
// If both brokers claim the member, each would wait for the other. So the broker with the higher id gives up its claim,
// unless that claim is already granted or has delivered.
func (m *Machine[F, P]) AnswerOtherBroker(otherBroker, thisBroker int32) sharestatus.Claimed {
	canYield := m.claim.state == Requested && !m.claim.hasDelivered()
	if canYield && otherBroker < thisBroker {
		m.endClaim()
	}
	mayGetRecords := m.claim.state != Unclaimed || m.attemptsUnderWay != 0
	return sharestatus.Claimed{
		Free:   !mayGetRecords,
		Served: m.history == servedHere,
	}
}
