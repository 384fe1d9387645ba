package zkserver

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file ends silent sessions, and deletes empty container nodes.

// expireIfDue ends the sessions and containers whose time has come. The loop calls it in each round.
func (l *loop) expireIfDue() {
	now := l.clock.now()
	if now < l.nextCheck {
		return
	}
	if l.acceptsWrites() { // both steps write, so they wait while the disk is full
		late := now - l.nextCheck
		l.expire(now, late)
		l.reapContainers(now)
	}
	l.planNextCheck()
}

// planNextCheck computes when expire and reapContainers have to run next. A request in the meantime can postpone
// its session's deadline. The check then runs earlier than necessary, which is harmless.
func (l *loop) planNextCheck() {
	l.nextCheck = l.clock.now() + time.Hour
	for _, s := range l.sessions {
		l.nextCheck = min(l.nextCheck, s.deadline())
	}
	if len(l.tree.containers) > 0 {
		l.nextCheck = min(l.nextCheck, l.nextContainerCheck)
	}
	if l.full { // nothing can expire before the disk has room
		l.nextCheck = l.nextRoomCheck
	}
}

// expire ends the sessions whose clients have sent nothing for the session timeout.
//
// The parameter late says how long this call is overdue. If that is more than a tick, the process was suspended or had no CPU
// time, and requests could be waiting unread. Each session's timeout then starts again. A session gets no second
// such extension before its client has sent something, so a dead client's session still expires.
func (l *loop) expire(now, late time.Duration) {
	if late > l.cfg.TickTime {
		l.log.Warn("zkserver: the process was suspended or had no CPU time; sessions get another timeout", "for", late)
		for _, s := range l.sessions {
			heardSinceExtension := s.lastHeard.Load() != int64(s.extendedAt)
			if heardSinceExtension {
				s.touch(now)
				s.extendedAt = now
			}
		}
	}
	var due []*session
	for _, s := range l.sessions {
		if s.deadline() <= now {
			due = append(due, s)
		}
	}
	slices.SortFunc(due, func(a, b *session) int { return cmp.Compare(a.id, b.id) })
	for _, s := range due {
		l.log.Info("zkserver: session expired", "session", sessionKey(s.id), "timeout", s.timeout)
		c := s.conn
		l.endSession(s)
		if c != nil {
			l.drop(c)
		}
	}
}

// reapContainers deletes the container nodes whose last child was deleted. A container that has never had a child stays.
func (l *loop) reapContainers(now time.Duration) {
	if now < l.nextContainerCheck {
		return
	}
	l.nextContainerCheck = now + containerInterval
	for _, path := range slices.Sorted(maps.Keys(l.tree.containers)) {
		if n := l.tree.get(path); n.childrenCreated > 0 && len(n.children) == 0 {
			l.zxid++
			l.removeNode(path, n)
			l.fireAllWatches()
		}
	}
}
