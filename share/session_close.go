package share

import (
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file closes a share session, in two steps: close runs with the session's lock, and cleanUp without it.

// connectionClosed ends the session, unless its member may be busy with a long job.
func (s *session) connectionClosed(draining <-chan struct{}) {
	var closed *closedSession
	s.mu.Lock()
	switch {
	case async.IsClosed(draining): // the broker is stopping; releasing the records would count as failed deliveries
		closed = s.close(keepLocks)
	case s.outlivesConnection():
		s.disconnected = true
	default:
		closed = s.close(releaseRecords)
	}
	s.mu.Unlock()
	closed.cleanUp()
}

// closeMode says what happens to the records of a session that closes.
type closeMode int8

const (
	releaseRecords closeMode = iota // they become available
	keepLocks                       // they stay acquired
)

// close ends the session. It returns nil if the session was closed before. The caller holds mu, and calls cleanUp on
// the result after it has released mu.
func (s *session) close(mode closeMode) *closedSession {
	wasClosed := s.closed.Swap(true)
	if wasClosed {
		return nil
	}
	t := &s.manager.sessions
	t.mu.Lock()
	delete(t.byKey, s.key)
	t.mu.Unlock()
	closed := &closedSession{session: s, mode: mode, entries: s.entries, fetch: s.fetch, cleanStop: s.cleanStop}
	s.entries = nil
	s.byID = nil
	s.fetch = nil
	if s.unwatchConnection != nil {
		s.unwatchConnection()
	}
	return closed
}

// closedSession has the work that is left after session.close.
type closedSession struct {
	session   *session
	mode      closeMode
	entries   []*entry
	fetch     *Call
	cleanStop *cleanStop
}

// cleanUp ends the session's fetch, and detaches the session from its share-partitions. It does nothing if c is nil.
func (c *closedSession) cleanUp() {
	if c == nil {
		return
	}
	s := c.session
	if c.fetch != nil {
		c.fetch.End()
	}
	for _, e := range c.entries {
		if e.part != nil && c.cleanStop != nil {
			c.cleanStop.giveBack(e.part) // these deliveries do not count towards the delivery limit
		}
		if e.part != nil && c.mode == releaseRecords {
			e.part.endSession(s.holder)
		}
		e.detach()
	}
	s.manager.memory.release(s.key.bytes() + entryBytes*int64(len(c.entries)))
}
