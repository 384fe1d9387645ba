package zkserver

import (
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// This file has what the server's loop does to connections: it sends them output, and closes them.

// respond stages the response to a request. If err is not nil, the response contains only the error
// code.
func (l *loop) respond(c *conn, xid int32, zxid int64, body zkproto.Record, err error) {
	h := zkproto.ReplyHeader{XID: xid, Zxid: zxid}
	if err != nil {
		h.Err = errorCode(err)
	}
	l.stage(c, func(b []byte) []byte { return zkproto.AppendResponse(b, h, body) })
}

// stage appends output for a connection. It is sent after the commit.
func (l *loop) stage(c *conn, fill func([]byte) []byte) {
	if c.closing || c.disconnected {
		return
	}
	l.markStaged(c)
	c.staged = fill(c.staged)
	c.sent.Add(1)
	l.stats.sent++
}

func (l *loop) markStaged(c *conn) {
	if !c.hasStaged {
		c.hasStaged = true
		l.stagedConns = append(l.stagedConns, c)
	}
}

func (l *loop) flush() {
	for i, c := range l.stagedConns {
		c.hasStaged = false
		l.stagedConns[i] = nil
		accepted := c.flush(c.closing)
		if !accepted {
			l.log.Warn("zkserver: disconnecting a client that does not read its events", "client", c.nc.RemoteAddr().String())
			l.drop(c)
		}
	}
	l.stagedConns = l.stagedConns[:0]
}

func (l *loop) closeWhenSent(c *conn) {
	l.markStaged(c)
	c.closing = true
}

// drop closes a connection at once, without its staged output.
func (l *loop) drop(c *conn) {
	c.closing = true
	c.staged = nil
	c.close()
	l.detach(c)
}

// dropLargestWatcher closes the external connection whose watches take the most memory.
func (l *loop) dropLargestWatcher() {
	var most *conn
	for _, s := range l.sessions {
		c := s.conn
		if c == nil || c.internal {
			continue
		}
		if most == nil || c.watchBytes > most.watchBytes {
			most = c
		}
	}
	if l.refusals.Allow() {
		l.log.Warn("zkserver: too many watches; disconnecting the client with the most", "client", most.nc.RemoteAddr().String(),
			"watches", len(most.watched), "others_refused", l.refusals.Suppressed())
	}
	l.drop(most)
}

// detach removes a connection from the state. Its session remains until it expires.
func (l *loop) detach(c *conn) {
	c.closing = true
	l.watches.drop(c)
	if s := c.session.Load(); s != nil && s.conn == c {
		s.conn = nil
	}
}
