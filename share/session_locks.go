package share

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file decides how long a member keeps its records with gracchus.lock=session.
//
// During a long job, a client may send nothing to the leader. Its connection then says little: the client may
// close it because it is idle, and that of a frozen worker stays open. But a client that lives sends heartbeats to
// the group's coordinator. So the leader asks there about its silent members.

const (
	// silentAfter is the time without a request after which a member is silent. Clients keep idle connections for longer.
	silentAfter = 10 * time.Second
	// lockCheckInterval is the time between two checks of the sessions.
	lockCheckInterval = 2 * time.Second
	// membersTimeout limits the wait for the coordinators.
	membersTimeout = 5 * time.Second
	// membersWarningInterval limits the warnings about coordinators that do not respond.
	membersWarningInterval = time.Minute
)

// lockWatcher checks the sessions that have session locks. One goroutine uses it.
type lockWatcher struct {
	m         *Manager
	warnAfter time.Duration
}

// run checks the sessions until the Manager stops.
func (w *lockWatcher) run() {
	for async.Sleep(w.m.ctx, lockCheckInterval) == nil {
		silent := map[string][]*session{} // by group
		for _, s := range w.m.sessions.all() {
			if s.checkLocks() {
				silent[s.key.group] = append(silent[s.key.group], s)
			}
		}
		if len(silent) > 0 {
			w.endRemoved(silent)
		}
	}
}

// endRemoved ends the sessions of those silent members that their groups no longer have.
func (w *lockWatcher) endRemoved(silent map[string][]*session) {
	ctx, cancel := context.WithTimeout(w.m.ctx, membersTimeout)
	defer cancel()
	members, err := w.m.cfg.Members(ctx, slices.Collect(maps.Keys(silent)))
	if now := w.m.now(); err != nil && now >= w.warnAfter && w.m.ctx.Err() == nil {
		w.warnAfter = now + membersWarningInterval
		w.m.cfg.Logger.Warn("cannot find out whether workers with session locks are alive; they keep their records meanwhile", "err", err)
	}
	for group, ids := range members {
		for _, s := range silent[group] {
			if !slices.Contains(ids, s.key.member) && s.endIfSilent() {
				w.m.cfg.Logger.Warn("a worker has left its group during a job, so its session locks end; it has died, or has exceeded its max.poll.interval.ms",
					"group", group, "member", s.key.member)
			}
		}
	}
}

// checkLocks reports whether a silent member has session locks. It keeps the connection open while there are such
// locks. It ends a silent session that has neither these locks nor a connection.
func (s *session) checkLocks() (silentWithLocks bool) {
	s.mu.Lock()
	locks, silent := s.hasSessionLocks(), s.isSilent()
	switch {
	case locks && !s.disconnected:
		s.keepOpen()
	case !locks && silent && s.disconnected:
		s.closeAndUnlock(true)
		return false
	}
	s.mu.Unlock()
	return locks && silent
}

// endIfSilent ends the session, unless the member has sent a request meanwhile.
func (s *session) endIfSilent() (ended bool) {
	s.mu.Lock()
	if s.closed.Load() || !s.isSilent() {
		s.mu.Unlock()
		return false
	}
	s.closeAndUnlock(true)
	return true
}

// isSilent reports whether the member has sent no request for some time. The caller holds mu.
func (s *session) isSilent() bool { return s.m.now()-s.lastRequest >= silentAfter }

// hasSessionLocks reports whether the member holds records whose locks do not expire. The caller holds mu.
func (s *session) hasSessionLocks() bool {
	return s.m.cfg.Settings(s.key.group).Queue.SessionLock && slices.ContainsFunc(s.attached(), func(p *partition) bool {
		some, _ := p.holds(s.holder)
		return some
	})
}
