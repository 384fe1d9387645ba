package zkserver

import (
	"bytes"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// A session's id is sessionBase plus the zxid of the transaction that created it. Zxids are
// durable and never reused, so session ids are unique, also after a restart. sessionBase makes the top byte of an id 1.
// In ZooKeeper that byte is the server's number, and 1 is an ordinary one (0x80 and 0xff have special meanings).
const sessionBase int64 = 1 << 56

const passwordBytes = 16

// session is one client's session. The loop owns it, except for lastHeard, which the reader
// of the connection updates with every request.
type session struct {
	id        int64
	password  []byte
	timeout   time.Duration
	conn      *conn        // nil while the client is not connected
	lastHeard atomic.Int64 // when the client last sent something

	// extendedAt is when the server last restarted the timeout after a pause of its own, or -1 if it never did.
	extendedAt time.Duration
}

func (s *session) touch(now time.Duration) { s.lastHeard.Store(int64(now)) }

func (s *session) deadline() time.Duration { return time.Duration(s.lastHeard.Load()) + s.timeout }

// sessionKey returns the key under which a session is stored: its id in 16 hexadecimal digits.
func sessionKey(id int64) string { return fmt.Sprintf("%016x", uint64(id)) }

// sessionFormat is the first byte of a stored session. The timeout in milliseconds and the
// password follow.
const sessionFormat = 1

func (s *session) encode() []byte {
	b := append(make([]byte, 0, 32), sessionFormat)
	return zkproto.AppendBuffer(zkproto.AppendLong(b, s.timeout.Milliseconds()), s.password)
}

func decodeSession(key string, value []byte) (*session, error) {
	id, err := strconv.ParseUint(key, 16, 64)
	if err != nil || len(key) != 16 {
		return nil, fmt.Errorf("bad key")
	}
	if len(value) == 0 || value[0] != sessionFormat {
		return nil, fmt.Errorf("unknown format")
	}
	d := zkproto.NewDecoder(value[1:])
	s := &session{id: int64(id), extendedAt: -1}
	s.timeout = time.Duration(d.Long()) * time.Millisecond
	s.password = bytes.Clone(d.Buffer())
	if d.Err() != nil || s.timeout <= 0 || len(s.password) != passwordBytes {
		return nil, fmt.Errorf("damaged")
	}
	return s, nil
}

// connect serves the first request of a connection. It creates or resumes a session.
func (l *loop) connect(c *conn, r *zkproto.ConnectRequest) {
	c.handshakeDone = true
	if r.LastZxidSeen > l.zxid {
		// The client has seen a transaction that this store does not have. It was connected
		// to another server, or the store was replaced.
		l.log.Warn("zkserver: rejecting a client that has seen a later transaction", "client", c.nc.RemoteAddr().String(),
			"client_zxid", r.LastZxidSeen, "zxid", l.zxid)
		l.closeWhenSent(c)
		return
	}
	timeout := min(max(time.Duration(r.TimeoutMS)*time.Millisecond, l.cfg.MinSessionTimeout), l.cfg.MaxSessionTimeout)
	timeout = max(timeout.Truncate(time.Millisecond), time.Millisecond) // it is sent and stored in whole milliseconds
	var s *session
	if r.SessionID == 0 {
		s = l.createSession(c, timeout)
	} else {
		s = l.resumeSession(c, r, timeout)
	}
	if s == nil {
		l.closeWhenSent(c)
		return
	}
	s.touch(l.clock.now())
	l.nextCheck = min(l.nextCheck, s.deadline())
	s.conn = c
	c.session.Store(s)
	l.respondToConnect(c, r, &zkproto.ConnectResponse{
		TimeoutMS: int32(s.timeout.Milliseconds()), SessionID: s.id, Password: s.password,
	})
}

// createSession returns a new session, or nil if the server refuses one.
func (l *loop) createSession(c *conn, timeout time.Duration) *session {
	client := c.nc.RemoteAddr().String()
	// The limit does not apply to the process that embeds the server, so that other clients cannot lock it out.
	if !c.internal && len(l.sessions) >= l.cfg.MaxSessions {
		if l.refusals.Allow() {
			l.log.Warn("zkserver: too many sessions", "limit", l.cfg.MaxSessions,
				"refused", client, "others_refused", l.refusals.Suppressed())
		}
		return nil
	}
	if !l.acceptsWrites() { // the disk is full, so the session could not be stored
		return nil
	}
	l.zxid++
	s := &session{id: sessionBase + l.zxid, password: make([]byte, passwordBytes), timeout: timeout, extendedAt: -1}
	_, _ = rand.Read(s.password) // never fails
	l.sessions[s.id] = s
	l.dirtySessions[s.id] = struct{}{}
	l.log.Debug("zkserver: new session", "session", sessionKey(s.id), "timeout", timeout, "client", client)
	return s
}

// resumeSession returns the session that r names, and closes its previous connection. If there is no such session, it tells the
// client so, and returns nil.
func (l *loop) resumeSession(c *conn, r *zkproto.ConnectRequest, timeout time.Duration) *session {
	client := c.nc.RemoteAddr().String()
	s := l.sessions[r.SessionID]
	if s == nil || subtle.ConstantTimeCompare(s.password, r.Password) != 1 {
		l.log.Debug("zkserver: session has expired, or the password is wrong", "session", sessionKey(r.SessionID), "client", client)
		// A response with the session id 0 and the timeout 0 tells the client that its session has expired.
		l.respondToConnect(c, r, &zkproto.ConnectResponse{Password: make([]byte, passwordBytes)})
		return nil
	}
	if s.timeout != timeout && l.acceptsWrites() { // while the disk is full, the session keeps its old timeout
		s.timeout = timeout
		l.dirtySessions[s.id] = struct{}{}
	}
	if old := s.conn; old != nil && old != c {
		l.drop(old)
	}
	l.log.Debug("zkserver: session resumed", "session", sessionKey(s.id), "timeout", s.timeout, "client", client)
	return s
}

func (l *loop) respondToConnect(c *conn, r *zkproto.ConnectRequest, resp *zkproto.ConnectResponse) {
	resp.HasReadOnly = r.HasReadOnly // the response has the optional read-only byte only if the request had it
	l.stage(c, func(b []byte) []byte { return zkproto.AppendFrame(b, resp) })
}

// endSession ends a session in a new transaction. It deletes the session's ephemeral nodes.
func (l *loop) endSession(s *session) {
	l.zxid++
	for _, path := range slices.Sorted(maps.Keys(l.tree.ephemerals[s.id])) {
		l.removeNode(path, l.tree.get(path))
	}
	delete(l.sessions, s.id)
	l.dirtySessions[s.id] = struct{}{}
	l.fireAllWatches()
}
