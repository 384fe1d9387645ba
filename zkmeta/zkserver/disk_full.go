package zkserver

import (
	"fmt"
	"time"
)

const roomCheckInterval = time.Second

// revertToStore is called after a commit that failed because the disk is full. The memory is then ahead of the store, so
// revertToStore loads it from the store again. Connections with staged output are closed without that output, so their clients
// know that the results are unknown. Other connections continue, with their watches.
//
// Until there is room, every change is rejected with ErrQuotaExceeded, and no session is
// created, closed or expired. All other requests are served.
func (l *loop) revertToStore(cause error) error {
	if !l.full {
		l.log.Error("zkserver: the disk is full: changes are rejected until there is room", "err", cause)
	}
	l.full = true
	l.nextRoomCheck = l.clock.now() + roomCheckInterval
	l.nextCheck = l.nextRoomCheck // the next check for expired sessions, which needs room too
	for i, c := range l.stagedConns {
		c.hasStaged = false
		l.stagedConns[i] = nil
		l.drop(c)
	}
	l.stagedConns = l.stagedConns[:0]
	before := l.sessions
	l.tree = newTree()
	l.sessions = map[int64]*session{}
	l.zxid = 0
	if err := l.load(); err != nil {
		return fmt.Errorf("read the store again: %w", err)
	}
	// The loaded sessions lack what is kept only in memory: their connections, and the times from which their timeouts count.
	for id, old := range before {
		loaded := l.sessions[id]
		if loaded == nil {
			continue // it was created by the failed commit, and its connection is closed
		}
		loaded.lastHeard.Store(old.lastHeard.Load())
		loaded.extendedAt = old.extendedAt
		if c := old.conn; c != nil {
			loaded.conn = c
			c.session.Store(loaded)
		}
	}
	return nil
}

// acceptsWrites reports whether the store has room for changes. While the store is full, it checks for room at most once in
// each roomCheckInterval.
func (l *loop) acceptsWrites() bool {
	if !l.full {
		return true
	}
	if l.clock.now() < l.nextRoomCheck {
		return false
	}
	l.nextRoomCheck = l.clock.now() + roomCheckInterval
	l.full = !l.store.HasRoom()
	if !l.full {
		l.log.Info("zkserver: the disk has room again: changes are accepted")
	}
	return !l.full
}
