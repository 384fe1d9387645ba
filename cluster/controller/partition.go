package controller

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

type partition struct {
	protocol.TopicPartition
	topic         *topic
	assignment    zkmeta.ReplicaAssignment
	status        status
	state         zkmeta.PartitionState // zero unless hasStateZnode is set
	zkVersion     int32
	hasStateZnode bool
	// leaderStatus says whether the leader can be trusted to have all committed records; see leader_status.go.
	leaderStatus election.LeaderStatus
	leaderServes bool  // the present leader has confirmed to this controller that it leads
	move         *move // the running reassignment, or nil
	// mzxid is the ZooKeeper transaction that had last changed the state when this controller first read it. A broker's epoch is the
	// transaction of its registration, so a broker with a higher epoch has registered after that state was written.
	mzxid int64
}

// status is the state of a partition in the controller, like Kafka's PartitionState.
type status int

const (
	statusNew        status = iota // has no state in ZooKeeper yet
	statusOnline                   // has a live leader
	statusOffline                  // has no live leader
	statusDeleting                 // its topic is being deleted; it gets no leader
	statusUnreadable               // its state in ZooKeeper cannot be parsed; the controller ignores it
)

func (s status) String() string {
	return [...]string{"new", "online", "offline", "deleting", "unreadable"}[s]
}

// preferred returns the preferred leader, or zkmeta.NoLeader if the assignment is empty.
func (p *partition) preferred() int32 {
	if len(p.assignment.Replicas) == 0 {
		return zkmeta.NoLeader
	}
	return p.assignment.Replicas[0]
}

func (p *partition) inUse() bool { return p.hasStateZnode && p.status != statusDeleting }

// setState records the state that a partition now has in ZooKeeper, and updates its status.
func (s *state) setState(p *partition, ps zkmeta.PartitionState, zkVersion int32) {
	first := !p.hasStateZnode
	if p.regainsPreferredInISR(ps) {
		s.wantsRebalanceSoon = true
	}
	if ps.Leader != p.state.Leader {
		p.leaderServes = false
	}
	p.state = ps
	s.dropVoidDepartures(p)
	p.zkVersion = zkVersion
	p.hasStateZnode = true
	s.indexPreferred(p)
	if len(ps.ELR) > 0 {
		s.withELR[p.TopicPartition] = p
	} else {
		delete(s.withELR, p.TopicPartition)
	}
	s.queueLinkCheck(p)
	if first {
		s.adoptMove(p) // an earlier controller may have left a move unfinished
	} else if p.move != nil {
		s.queueMove(p) // the new state may allow the move's next step
	}
	if p.status == statusDeleting {
		return // it stays excluded from elections
	}
	if ps.Leader != zkmeta.NoLeader && s.onlineOrShuttingDown(ps.Leader, p.TopicPartition) {
		p.status = statusOnline
		s.removeLeaderless(p)
	} else {
		s.setOffline(p)
	}
}

func (s *state) setOffline(p *partition) {
	p.status = statusOffline
	s.leaderless[p.TopicPartition] = p
}

func (s *state) excludeFromElections(p *partition, why status) {
	p.status = why
	s.removeLeaderless(p)
}

// removeLeaderless removes a partition from leaderless. It frees the map when that becomes empty: the map may have held all
// partitions, and a Go map never shrinks.
func (s *state) removeLeaderless(p *partition) {
	before := len(s.leaderless)
	delete(s.leaderless, p.TopicPartition)
	if before > 0 && len(s.leaderless) == 0 {
		s.leaderless = map[protocol.TopicPartition]*partition{}
	}
}

func inOrder[K comparable](partitions map[K]*partition) []*partition {
	all := slices.Collect(maps.Values(partitions))
	sortPartitions(all)
	return all
}

func sortPartitions(all []*partition) {
	slices.SortFunc(all, func(a, b *partition) int {
		if a.topic == b.topic { // saves the comparison of the names
			return cmp.Compare(a.Partition, b.Partition)
		}
		return a.TopicPartition.Compare(b.TopicPartition)
	})
}
