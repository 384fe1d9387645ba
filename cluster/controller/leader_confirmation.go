package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// After a power failure the members of an ISR may have different records, and restart at
// different times. If offline members left the ISR, the first broker to restart would be
// the only one in sync. It would lead, and the others would delete the records that only
// they have. Therefore an offline member stays in the ISR until the leader has all records.
// A new leader that may lack records asks the other replicas for them. In the meantime it
// responds to LeaderAndIsr with LEADER_NOT_AVAILABLE (see replica/elections.go).

// leaderStatus is what the controller knows about a partition's leader.
type leaderStatus int8

const (
	leaderConfirmed   leaderStatus = iota // it leads, or has been running since the ISR was written
	leaderUnconfirmed                     // it has not confirmed in this term that it leads
	leaderWaiting                         // it lacks committed records, and asks other replicas for them
)

// keepInISR returns a function that reports whether an offline member must stay in the ISR, because
// leader may lack records that only this member has, or because the member is only evicted.
// leader is −1 if the partition has none.
func (s *state) keepInISR(p *partition) func(leader, member int32) bool {
	return func(leader, member int32) bool {
		if s.needsEvicted(p, member) {
			return true
		}
		if p.leaderStatus == leaderConfirmed || s.brokers[member] != nil {
			return false
		}
		return p.state.Leader == leader || !s.hasAllRecords(p, leader)
	}
}

// hasAllRecords reports whether a broker has been running since the ISR was written that
// this controller found. If it registered later, it may have lost records since. If it has
// not responded in this term, it may be down, and its session may not have expired yet.
func (s *state) hasAllRecords(p *partition, id int32) bool {
	b := s.brokers[id]
	return b != nil && b.hasResponded && b.Epoch <= p.mzxid
}

// noteElection updates the leader status after an election: does the new leader have to
// confirm that it leads?
func (s *state) noteElection(p *partition) {
	if p.leaderStatus != leaderConfirmed && s.hasAllRecords(p, p.state.Leader) {
		p.leaderStatus = leaderConfirmed
	} else if p.leaderStatus == leaderWaiting {
		p.leaderStatus = leaderUnconfirmed
	}
}

// handleLeaderResponse processes a leader's response to LeaderAndIsr. It returns true if
// the leader has now confirmed that it leads, and offline members can leave the ISR.
func (s *state) handleLeaderResponse(p *partition, broker int32, response leaderResponse) bool {
	if p.state.Leader != broker || p.state.LeaderEpoch != response.leaderEpoch {
		return false
	}
	switch response.errorCode {
	case 0, kerr.StaleControllerEpoch.Code: // it leads now, or was already the leader in this epoch
		was := p.leaderStatus
		p.leaderStatus = leaderConfirmed
		return was != leaderConfirmed && slices.ContainsFunc(p.state.ISR, func(id int32) bool { return s.offline(id, p.TopicPartition) })
	case kerr.LeaderNotAvailable.Code:
		p.leaderStatus = leaderWaiting
	}
	return false
}

// onLeadersConfirmed removes offline members from the ISRs of partitions whose leader has
// confirmed.
func (t *term) onLeadersConfirmed(partitions []*partition) error {
	if len(partitions) == 0 {
		return nil
	}
	sortPartitions(partitions)
	return t.removeFromISRs(partitions, t.st.offline)
}
