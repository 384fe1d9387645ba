package session

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

const passwordSize = 16

var errSessionExpired = errors.New("the session has expired")

type sessionInfo struct {
	id       ID
	password []byte
	timeout  time.Duration
}

// open connects to a server, opens or resumes a session, and authenticates. A session id of 0
// requests a new session. lastZxid is the newest transaction that this client has seen; a server that is behind it refuses the
// connection. The caller limits the duration with ctx.
func (c *Config) open(ctx context.Context, server target, session sessionInfo,
	lastZxid int64,
) (net.Conn, *bufio.Reader, sessionInfo, error) {
	var mechanism sasl.Client
	// Preparing the SASL mechanism can involve other servers, such as Kerberos's KDC, so do it before connecting.
	if c.SASL != nil {
		var err error
		if mechanism, err = c.SASL(ctx, server.server, server.address); err != nil {
			return nil, nil, sessionInfo{}, fmt.Errorf("authenticate to zookeeper: %w", err)
		}
	}
	nc, err := c.dial(ctx, server)
	if err != nil {
		return nil, nil, sessionInfo{}, err
	}
	in := bufio.NewReader(nc)
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) }) // a deadline in the past interrupts I/O
	granted, err := handshake(nc, in, session, lastZxid, c.MaxPacketBytes)
	if err == nil && mechanism != nil {
		err = authenticate(nc, in, mechanism, c.MaxPacketBytes)
	}
	// If ctx has ended, the deadline above is set or will be soon, so the connection is unusable even after a success.
	interrupted := !stop()
	if interrupted && err == nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		err = nc.SetDeadline(time.Time{})
	}
	if err != nil {
		nc.Close()
		return nil, nil, sessionInfo{}, err
	}
	return nc, in, granted, nil
}

func handshake(nc net.Conn, in *bufio.Reader, session sessionInfo, lastZxid int64, maxPacket int) (sessionInfo, error) {
	password := session.password
	if session.id == 0 {
		password = make([]byte, passwordSize) // the request for a new session has zeros
	}
	request := zkproto.ConnectRequest{
		LastZxidSeen: lastZxid,
		TimeoutMS:    int32(session.timeout.Milliseconds()),
		SessionID:    int64(session.id),
		Password:     password,
		HasReadOnly:  true, // send the optional flag ReadOnly, with the value false
	}
	if _, err := nc.Write(zkproto.AppendFrame(nil, &request)); err != nil {
		return sessionInfo{}, fmt.Errorf("connect request: %w", err)
	}
	frame, err := zkproto.ReadFrame(in, maxPacket, nil)
	if err != nil {
		// A server closes the connection without a response if it is behind this client, or
		// is not serving.
		return sessionInfo{}, fmt.Errorf("no response to the connect request: %w", err)
	}
	var response zkproto.ConnectResponse
	if err := zkproto.Unmarshal(frame, &response); err != nil {
		return sessionInfo{}, fmt.Errorf("response to the connect request: %w", err)
	}
	switch {
	case response.TimeoutMS <= 0 || response.SessionID == 0: // this is how a server refuses a session
		if session.id == 0 {
			return sessionInfo{}, errors.New("the server refused to open a session")
		}
		return sessionInfo{}, errSessionExpired
	case response.ReadOnly:
		return sessionInfo{}, errors.New("the server has no quorum and is read-only")
	case session.id != 0 && ID(response.SessionID) != session.id:
		return sessionInfo{}, fmt.Errorf("the server responded with session %v", ID(response.SessionID))
	}
	return sessionInfo{
		id:       ID(response.SessionID),
		password: response.Password,
		timeout:  time.Duration(response.TimeoutMS) * time.Millisecond,
	}, nil
}

// CloseSession closes the session of a process that has died, so that its ephemeral nodes are
// deleted at once, and not only after the session timeout. The function resumes the session with the
// password and then closes it. It tries the servers of cfg until one responds or ctx ends.
// If the session has expired already, it returns nil.
//
// The caller must be sure that the process is dead. A process that is still running loses
// its session, as if it had expired.
func CloseSession(ctx context.Context, cfg Config, id ID, password []byte) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	if id == 0 {
		return nil // the process had no session
	}
	session := sessionInfo{id: id, password: password, timeout: cfg.SessionTimeout}
	servers := newServerList(cfg)
	for {
		server, timeout := servers.next(ctx, session.timeout)
		err := closeSessionAt(ctx, cfg, server, timeout, session)
		if err == nil || errors.Is(err, errSessionExpired) {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("close zookeeper session %v of a dead process: %w", id, errors.Join(context.Cause(ctx), err))
		}
		servers.pause(ctx)
	}
}

func closeSessionAt(ctx context.Context, cfg Config, server target, timeout time.Duration, session sessionInfo) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	const noZxid = 0 // any server will do, however far behind it is
	nc, in, _, err := cfg.open(ctx, server, session, noZxid)
	if err != nil {
		return err
	}
	defer nc.Close()
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	const xid = 1
	if _, err := nc.Write(zkproto.AppendRequest(nil, zkproto.RequestHeader{XID: xid, Op: zkproto.OpCloseSession}, nil)); err != nil {
		return fmt.Errorf("close session: %w", err)
	}
	for { // skip other frames, such as notifications, until the response comes
		frame, err := zkproto.ReadFrame(in, cfg.MaxPacketBytes, nil)
		if err != nil {
			return fmt.Errorf("close session: %w", err)
		}
		h, _, err := zkproto.ParseResponse(frame)
		if err != nil {
			return err
		}
		if h.XID == xid {
			return h.Err.AsError()
		}
	}
}
