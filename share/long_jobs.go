package share

import (
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file lets a member keep its records during a long job. It applies only to job queues.
//
// The client might send nothing to the leader during the job. The state of its connection then proves little: a healthy
// client can close an idle connection, and the connection of a frozen worker stays open. But a healthy client sends
// heartbeats to the group's coordinator, so the leader asks the coordinator whether the member is alive.
//
// A member may also need longer locks. Each leader gives it jobs independently, so a job can wait in the client behind those from
// other brokers. The lock duration is therefore multiplied by the number of leaders (stretch_locks.go).

const (
	// silentAfter is the time without a request after which a member counts as silent. It is shorter than the time after which
	// clients close an idle connection, so a member is already silent when that happens.
	silentAfter = 10 * time.Second
	// holderCheckInterval is the time between two calls of checkHolders.
	holderCheckInterval = 2 * time.Second
)

// checkHolders checks the sessions that hold records of job queues. It keeps their connections open, lengthens their
// locks, and ends the sessions of dead members.
func (m *Manager) checkHolders() {
	undecided := map[string][]*session{} // the sessions that need the coordinator's report, by group
	for _, s := range m.sessions.all() {
		needsReport := s.checkHolder()
		if needsReport {
			undecided[s.key.group] = append(undecided[s.key.group], s)
		}
	}
	if len(undecided) == 0 {
		return
	}
	groups, err := m.cfg.DescribeGroups(m.ctx, slices.Collect(maps.Keys(undecided)))
	if err != nil && m.ctx.Err() == nil && m.groupFailures.Allow() {
		m.cfg.Logger.Warn("cannot ask a coordinator whether workers are alive; they keep their records meanwhile", "err", err)
	}
	for name, g := range groups {
		leaderCount := countLeaders(m.cfg.View.Snapshot(), g.Topics)
		for _, s := range undecided[name] {
			s.stretchLocks(leaderCount)
			ended := s.endIfDead(&g)
			if ended {
				m.cfg.Logger.Warn("a worker is no longer in its group, so its jobs are delivered again; "+
					"it has died, or has exceeded its max.poll.interval.ms",
					"group", name, "member", s.key.member)
			}
		}
	}
}

// checkHolder keeps the connection open while the member holds jobs. It ends a silent session that has neither jobs nor
// a connection. needsReport is true if the member may be dead, or may need longer locks. Both decisions need the
// coordinator's description of the group.
func (s *session) checkHolder() (needsReport bool) {
	var closed *closedSession
	s.mu.Lock()
	switch {
	case s.holdsJobs():
		s.keepOpen()
		needsReport = s.mayBeDead() || s.mayWaitBehindOtherBrokers()
	case s.disconnected && s.isSilent():
		closed = s.close(releaseRecords)
	}
	s.mu.Unlock()
	closed.cleanUp() // does nothing for nil
	return needsReport
}

// endIfDead ends the session of a silent member that is no longer in its group.
func (s *session) endIfDead(g *sharestatus.Group) (ended bool) {
	var closed *closedSession
	s.mu.Lock()
	isMember := g.Members.Has(s.key.member)
	if isMember {
		s.leftGroup = false
	} else if g.Left.Has(s.key.member) {
		s.leftGroup = true // the session must remember it, because g.Left lists only the most recent members that have left
	}
	// A client leaves the group by itself when it exceeds max.poll.interval.ms. While it is connected, it might still finish its job.
	mayFinishJob := s.leftGroup && !s.disconnected
	if !isMember && !mayFinishJob && s.mayBeDead() {
		closed = s.close(releaseRecords)
	}
	s.mu.Unlock()
	closed.cleanUp()
	return closed != nil
}

// The caller of the following methods holds s.mu.

func (s *session) isSilent() bool { return s.manager.now()-s.lastRequest >= silentAfter }

// mayBeDead reports whether the coordinator must be asked if a silent member still lives. For a connected member, that matters only
// if its locks last as long as the session (SessionLock). Ordinary locks expire by themselves.
func (s *session) mayBeDead() bool { return s.isSilent() && (s.disconnected || s.rules().SessionLock) }

// outlivesConnection reports whether the session stays after its connection has closed. The client may have closed the
// connection only because it was idle during a job.
func (s *session) outlivesConnection() bool {
	return !s.client.dropsRecordsOnDisconnect && s.isSilent() && s.holdsJobs()
}

// holdsJobs reports whether the member holds records of a job queue.
func (s *session) holdsJobs() bool {
	return s.rules().IsJobQueue() && slices.ContainsFunc(s.attached(), func(p *partition) bool {
		return p.sessionHoldsRecords(s.holder)
	})
}
