package share

import (
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file lets the member of a job queue keep its records during a long job.
//
// The client may send nothing to the leader meanwhile. Its connection then says little: the client may close it
// because it is idle, and that of a frozen worker stays open. But a client that lives sends heartbeats to the
// group's coordinator. So the leader asks there.

const (
	// silentAfter is the time without a request after which a member is silent. Clients keep idle connections for longer.
	silentAfter = 10 * time.Second
	// holderCheckInterval is the time between two calls of checkHolders.
	holderCheckInterval = 2 * time.Second
)

// checkHolders looks after the sessions that hold records of job queues.
func (m *Manager) checkHolders() {
	open := map[string][]*session{} // by group; these need the coordinator's report
	for _, s := range m.sessions.all() {
		if s.checkHolder() {
			open[s.key.group] = append(open[s.key.group], s)
		}
	}
	if len(open) == 0 {
		return
	}
	groups, err := m.cfg.DescribeGroups(m.ctx, slices.Collect(maps.Keys(open)))
	if err != nil && m.ctx.Err() == nil && m.groupFailures.Allow() {
		m.cfg.Logger.Warn("cannot ask a coordinator whether workers are alive; they keep their records meanwhile", "err", err)
	}
	for name, g := range groups {
		leaders := countLeaders(m.cfg.View.Snapshot(), g.Topics)
		for _, s := range open[name] {
			s.stretchLocks(leaders)
			if s.endIfDead(&g) {
				m.cfg.Logger.Warn("a worker is no longer in its group, so its jobs are delivered again; it has died, or has exceeded its max.poll.interval.ms",
					"group", name, "member", s.key.member)
			}
		}
	}
}

// countLeaders returns the number of brokers that lead partitions of some topics.
func countLeaders(view *cluster.Snapshot, topics [][16]byte) int {
	leaders := map[int32]bool{}
	for _, id := range topics {
		if t, known := view.TopicByID(id); known {
			for i := range t.Partitions {
				leaders[t.Partitions[i].Leader] = true
			}
		}
	}
	return len(leaders)
}

// checkHolder keeps the connection open while the member holds jobs. It ends a silent session that has neither jobs
// nor a connection. It reports whether more depends on the coordinator's report.
func (s *session) checkHolder() (needsReport bool) {
	s.mu.Lock()
	holds := s.holdsJobs()
	if !holds && s.disconnected && s.isSilent() {
		s.closeAndUnlock(true)
		return false
	}
	defer s.mu.Unlock()
	if !holds {
		return false
	}
	s.keepOpen()
	return s.mayBeDead() || s.queuesJobsOfOtherBrokers()
}

// stretchLocks multiplies the duration of the member's locks by the number of the queue's leaders. The client gets
// jobs from each of them, and may begin with those of the others.
func (s *session) stretchLocks(leaders int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if leaders <= 1 || !s.queuesJobsOfOtherBrokers() {
		return
	}
	for _, p := range s.attached() {
		p.apply(func(m *stateMachine) { m.LocksOf(s.holder).Stretch(leaders, p.rules()) })
	}
}

// endIfDead ends the session of a silent member that its group no longer has. But a client that leaves by itself
// may have exceeded its max.poll.interval.ms, and may still finish its job. Then its connection decides.
func (s *session) endIfDead(g *sharestatus.Group) (ended bool) {
	s.mu.Lock()
	isMember := g.Members.Has(s.key.member)
	s.leftGroup = !isMember && (s.leftGroup || g.Left.Has(s.key.member))
	if isMember || s.leftGroup && !s.disconnected || !s.mayBeDead() || s.closed.Load() {
		s.mu.Unlock()
		return false
	}
	s.closeAndUnlock(true)
	return true
}

// The caller of the following methods holds mu.

func (s *session) rules() *queue.Rules { return &s.m.cfg.Settings(s.key.group).Queue }

func (s *session) isSilent() bool { return s.m.now()-s.lastRequest >= silentAfter }

// mayBeDead reports whether only the group's coordinator can tell that the member has died.
func (s *session) mayBeDead() bool { return s.isSilent() && (s.disconnected || s.rules().SessionLock) }

// outlivesConnection reports whether the client may have closed its connection only because it was idle during a
// job. librdkafka drops its records with the connection.
func (s *session) outlivesConnection() bool { return !s.librdkafka && s.isSilent() && s.holdsJobs() }

// queuesJobsOfOtherBrokers reports whether a lock can expire in spite of the prefetch, while its record waits in the client.
func (s *session) queuesJobsOfOtherBrokers() bool {
	rules := s.rules()
	return rules.Prefetch != 0 && !rules.SessionLock && !s.librdkafka && len(s.m.cfg.View.Snapshot().Brokers()) > 1
}

// holdsJobs reports whether the member holds records of a job queue.
func (s *session) holdsJobs() bool {
	return s.rules().IsJobQueue() && slices.ContainsFunc(s.attached(), func(p *partition) bool {
		some, _ := p.holds(s.holder)
		return some
	})
}
