package controller

import (
	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// choose returns the state of a partition after an event, or false if it stays as it is.
func (s *state) choose(p *partition, e election.Event) (zkmeta.PartitionState, bool) {
	d := election.Choose(s.forElection(p), e)
	return d.State, d.Decided
}

// forElection returns what the controller knows about a partition without asking anybody.
func (s *state) forElection(p *partition) election.Partition {
	return election.Partition{
		State:     p.state,
		Replicas:  p.assignment.Replicas,
		Replica:   func(id int32) election.Replica { return s.describeReplica(p, id) },
		Leader:    p.leaderStatus,
		Links:     s.links.Links,
		MinInSync: p.topic.minInSync,
	}
}

func (s *state) describeReplica(p *partition, id int32) election.Replica {
	b := s.brokers[id]
	if b == nil {
		_, evicted := s.evicted[id]
		return election.Replica{Evicted: evicted}
	}
	return election.Replica{
		Registered:  true,
		Online:      !b.offline[p.TopicPartition],
		Stopping:    b.shuttingDown,
		Demoted:     s.demoted[id],
		Unreachable: s.links.Unreachable[id],
		Down:        s.links.Down[id],
		// A broker that has not responded in this term may be down, although its session has not expired.
		Uninterrupted: b.hasResponded && b.Epoch <= p.mzxid,
	}
}
