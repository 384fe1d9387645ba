package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/election"
)

// This file tracks whether an elected leader has started to lead. A leader that may have lost records responds to
// LeaderAndIsr with LEADER_NOT_AVAILABLE while it compares its log with the others (see replica/elections.go).
//
// partition.leaderStatus says whether the leader can be trusted to have all committed records:
//
//   - LeaderConfirmed: it can be trusted.
//   - LeaderUnconfirmed: it has not said yet that it leads.
//   - LeaderWaiting: it has said that it is still comparing logs.
//
// Until the leader is confirmed, members whose brokers are not registered stay in the ISR. They may have records that the leader
// has lost.

func (s *state) resetLeaderStatus(p *partition) {
	switch {
	case p.leaderStatus == election.LeaderConfirmed:
	// The previous leader was trusted to have all committed records. Its successor inherits that trust without a confirmation
	// of its own, so the status stays.
	case s.describeReplica(p, p.state.Leader).Uninterrupted:
		// There is no trust to inherit. But the new leader has been running since the ISR was written, so it cannot have lost records.
		p.leaderStatus = election.LeaderConfirmed
	default:
		p.leaderStatus = election.LeaderUnconfirmed
	}
}

// handleLeaderResponse processes a leader's response to LeaderAndIsr. It returns true if
// the leader has now confirmed that it leads, and offline members can leave the ISR.
func (s *state) handleLeaderResponse(p *partition, response roleResponse) bool {
	if p.state.Leader != response.leader || p.state.LeaderEpoch != response.leaderEpoch {
		return false
	}
	switch response.errorCode {
	case 0, kerr.StaleControllerEpoch.Code: // despite its name, that code means that the broker already leads in this leader epoch
		was := p.leaderStatus
		p.leaderStatus = election.LeaderConfirmed
		p.leaderServes = true // unlike the status, this is never inherited from a previous leader
		if was != election.LeaderConfirmed {
			s.queueLinkCheck(p) // queues the partition for a repair, if it may depend on a broken link
		}
		offline := func(id int32) bool { return s.deadOrDirFailed(id, p.TopicPartition) }
		return was != election.LeaderConfirmed && slices.ContainsFunc(p.state.ISR, offline)
	case kerr.LeaderNotAvailable.Code:
		p.leaderStatus = election.LeaderWaiting
		p.leaderServes = false
	}
	return false
}

func (t *term) onLeadersConfirmed(partitions []*partition) error {
	if len(partitions) == 0 {
		return nil
	}
	sortPartitions(partitions)
	return t.removeFromISRs(partitions, t.st.deadOrDirFailed)
}
