package server

import (
	"time"
)

const (
	// minFrameRate is the minimum speed of a large frame, in bytes per second, after frameGrace. Slower frames would keep
	// memory that other requests need.
	minFrameRate = 16 << 10
	frameGrace   = 30 * time.Second

	sweepEvery = 5 * time.Second
)

// sweep does the server's periodic work, until the server stops.
func (s *Server) sweep() {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		select {
		case <-s.stopped:
			return
		case <-tick.C:
		}
		s.failureLog.logDueCounts()
		now := time.Now()
		s.closeOverdue(now)
		s.endIdleReaders(now)
		s.applications.Expire(now)
	}
}

// closeOverdue closes the connections whose clients are silent for too long, or too slow.
func (s *Server) closeOverdue(now time.Time) {
	overdue := s.conns.matching(func(c *conn) bool { return c.timeoutAt(now) != notTimedOut })
	s.clients.fetchResponses.closeAbandoned()
	s.brokers.fetchResponses.closeAbandoned()
	for _, c := range overdue {
		switch c.timeoutAt(now) {
		case notTimedOut: // the client has sent something meanwhile
		case timedOutSilent:
			c.close() // not worth a warning
		case timedOutInFrame:
			c.closeWithReason("its large frame took too long to arrive")
		case timedOutInLogin:
			c.closeWithReason("the TLS handshake and authentication took too long")
		}
	}
}

// connTimeout says which time limit a connection has exceeded.
type connTimeout int

const (
	notTimedOut connTimeout = iota
	timedOutSilent
	timedOutInFrame
	timedOutInLogin
)

func (c *conn) timeoutAt(at time.Time) connTimeout {
	if c.listener.Internal {
		return notTimedOut
	}
	now := at.UnixNano()
	if maxIdle := c.srv.cfg.MaxIdle; maxIdle > 0 && now-c.lastActive.Load() > int64(maxIdle) {
		return timedOutSilent
	}
	if due := c.frames.deadline.Load(); due != 0 && now > due {
		return timedOutInFrame
	}
	if due := c.handshakeDeadline.Load(); due != 0 && now > due {
		loginBegan := due - int64(handshakeTimeout)
		if c.lastActive.Load() == loginBegan { // the client has sent nothing, like the health check of a load balancer
			return timedOutSilent
		}
		return timedOutInLogin
	}
	return notTimedOut
}
