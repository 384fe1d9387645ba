package controller

import (
	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Package election has the rules for choosing a leader and an ISR. This file builds their input from the controller's state.

// choose returns the leader and the ISR of a partition after an event, or false if they stay as they are.
func (s *state) choose(p *partition, e election.Event) (zkmeta.PartitionState, bool) {
	d := election.Choose(s.forElection(p), e)
	return d.State, d.Decided
}

// forElection returns the input of election.Choose for a partition. It fills in only what the controller has in memory.
func (s *state) forElection(p *partition) election.Partition {
	return election.Partition{
		State:        p.state,
		Replicas:     p.assignment.Replicas,
		Replica:      func(id int32) election.Replica { return s.describeReplica(p, id) },
		LeaderStatus: p.leaderStatus,
		Links:        s.links.Links,
		MinInSync:    p.topic.minInSync,
	}
}

// describeReplica returns what an election must know about the replica of p on the broker id.
func (s *state) describeReplica(p *partition, id int32) election.Replica {
	b := s.brokers[id]
	if b == nil {
		_, evicted := s.evicted[id]
		return election.Replica{Evicted: evicted, LastBrokerEpoch: s.admissions.Last(id)}
	}
	return election.Replica{
		Registered:  true,
		Online:      !b.offline[p.TopicPartition],
		Stopping:    b.shuttingDown,
		Demoted:     s.demoted[id],
		Unreachable: s.links.Unreachable[id], // it does not get the controller's requests
		Down:        s.links.Down[id],        // it probably serves no client either
		// Uninterrupted means that the replica cannot have lost records since the ISR was written. Two things must hold. The broker
		// has responded to this controller; otherwise it may be down although its session has not expired. And it has not
		// registered again since then. Both numbers are zxids, which order all writes in ZooKeeper: b.Epoch is that of the
		// registration, and p.mzxid that of the partition's state.
		Uninterrupted:   b.hasResponded && b.Epoch <= p.mzxid,
		StopsFetching:   b.shuttingDown && b.MetadataInParts, // only Gracchus sets the second field
		LastBrokerEpoch: b.Epoch,
	}
}
