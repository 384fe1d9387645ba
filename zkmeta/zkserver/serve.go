package zkserver

import (
	"errors"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// This file dispatches the requests of ZooKeeper clients. In a response, the xid is the client's number of the request, and the
// zxid is that of the server's latest transaction.

// maxResponseBytes limits the response to a multiRead, which can read the same large node many times.
const maxResponseBytes = 16 << 20

// errorCode returns the ZooKeeper error code in err, or ErrSystem if it has none.
func errorCode(err error) zkproto.Error {
	if code, ok := errors.AsType[zkproto.Error](err); ok {
		return code
	}
	return zkproto.ErrSystem
}

// serve serves one request of a client. It handles those about the connection and its session itself, and passes those about
// nodes and watches to the method perform.
func (l *loop) serve(c *conn, r request) {
	if !c.handshakeDone {
		l.connect(c, r.body.(*zkproto.ConnectRequest)) // always the first request of a connection
		return
	}
	s := c.session.Load()
	if s == nil || s.conn != c {
		l.closeWhenSent(c) // the session was rejected, or has moved to another connection
		return
	}
	xid := r.header.XID
	mustAuthenticate := l.cfg.RequireSASL && !c.internal && !c.authenticated()
	isAuthentication := r.header.Op == zkproto.OpSASL || r.header.Op == zkproto.OpAuth
	if mustAuthenticate && !isAuthentication {
		l.respond(c, xid, l.zxid, nil, zkproto.ErrSessionClosedRequiresSASL)
		l.closeWhenSent(c)
		return
	}
	switch {
	case r.header.Op == zkproto.OpReconfig:
		l.respond(c, xid, l.zxid, nil, zkproto.ErrReconfigDisabled)
		return
	case r.body == nil, r.header.Op == zkproto.OpDeleteContainer:
		// The operation is unknown (so it has no body), or is not meant for clients. ZooKeeper closes the connection, too.
		l.respond(c, xid, l.zxid, nil, zkproto.ErrUnimplemented)
		l.closeWhenSent(c)
		return
	case r.malformed && r.header.Op == zkproto.OpAuth: // any failed authentication closes the connection; see auth
		l.closeWhenSent(c)
		return
	case r.malformed:
		l.respond(c, xid, l.zxid, nil, zkproto.ErrMarshalling)
		return
	}
	switch r.header.Op {
	case zkproto.OpPing:
		l.respond(c, zkproto.XIDPing, l.zxid, nil, nil)
	case zkproto.OpAuth:
		l.auth(c, xid, r.body.(*zkproto.AuthRequest))
	case zkproto.OpSASL:
		l.respondToSASL(c, xid, r.auth)
	case zkproto.OpCloseSession:
		if !l.acceptsWrites() { // the disk is full, and the end of a session must be stored
			l.respond(c, xid, l.zxid, nil, zkproto.ErrQuotaExceeded)
			return
		}
		l.endSession(s)
		l.respond(c, xid, l.zxid, nil, nil)
		l.closeWhenSent(c)
	default:
		body, err := l.perform(c, s, r)
		l.respond(c, xid, l.zxid, body, err)
	}
}

// auth adds an identity to the connection. A failure closes the connection, so that the client
// does not continue with fewer permissions than it expects.
func (l *loop) auth(c *conn, xid int32, r *zkproto.AuthRequest) {
	const noZXID = 0
	switch {
	case r.Scheme == "digest" && len(c.identities) < maxIdentities:
		if id := digestIdentity(r.Auth); !slices.Contains(c.identities, id) {
			c.identities = append(c.identities, id)
		}
		l.respond(c, xid, noZXID, nil, nil)
	case r.Scheme == "ip" && len(c.identities) > 0:
		// A connection that has an IP address gets it as an identity when it opens, so there is nothing to add.
		// If there is no identity at all, the connection has no IP address, and the request fails below.
		l.respond(c, xid, noZXID, nil, nil)
	default:
		l.respond(c, xid, noZXID, nil, zkproto.ErrAuthFailed)
		l.closeWhenSent(c)
	}
}

// perform executes a request and returns the body of the response. Several operations may share one type of request body.
func (l *loop) perform(c *conn, s *session, r request) (zkproto.Record, error) {
	op := r.header.Op
	switch req := r.body.(type) {
	case *zkproto.PathWatchRequest:
		return l.read(c, op, req)
	case *zkproto.PathRequest:
		switch op {
		case zkproto.OpSync:
			// There is only one server, and it responds in order. So there is nothing to
			// catch up with.
			return &zkproto.PathResponse{Path: req.Path}, nil
		case zkproto.OpGetEphemerals:
			return l.getEphemerals(s, req.Path), nil
		case zkproto.OpGetAllChildrenNumber:
			if _, err := l.nodeFor(c, req.Path, zkproto.PermRead); err != nil {
				return nil, err
			}
			return &zkproto.GetAllChildrenNumberResponse{Total: int32(l.tree.descendants(req.Path))}, nil
		}
		return l.getACL(c, req.Path)
	case *zkproto.MultiRequest:
		if op == zkproto.OpMultiRead {
			return l.multiRead(c, req)
		}
		return l.multi(c, req)
	case *zkproto.SetWatchesRequest:
		l.setWatches(c, req)
		return nil, nil
	case *zkproto.SetWatches2Request:
		l.setWatches(c, &req.SetWatchesRequest)
		for _, path := range req.Persistent {
			l.watches.add(c, path, dataPersistent|childPersistent)
		}
		for _, path := range req.PersistentRecursive {
			l.watches.add(c, path, recursive)
		}
		return nil, nil
	case *zkproto.AddWatchRequest:
		err := l.addWatch(c, req.Path, req.Mode)
		return &zkproto.ErrorResponse{}, err // ZooKeeper's response to a successful addWatch has a body, with the error code 0
	case *zkproto.WatchesRequest:
		bits, err := watcherBits(req.Type)
		if err != nil {
			return nil, err
		}
		found := false
		switch op {
		case zkproto.OpCheckWatches:
			found = l.watches.has(c, req.Path, bits)
		case zkproto.OpRemoveWatches:
			found = l.watches.remove(c, req.Path, bits)
		}
		if !found {
			return nil, zkproto.ErrNoWatcher
		}
		return nil, nil
	case *zkproto.Empty: // whoAmI
		resp := &zkproto.WhoAmIResponse{}
		for _, w := range c.identities {
			user := w.id
			if w.scheme == "digest" {
				user, _, _ = strings.Cut(w.id, ":") // the id is "user:hash of the password"
			}
			resp.ClientInfo = append(resp.ClientInfo, zkproto.ClientInfo{AuthScheme: w.scheme, User: user})
		}
		return resp, nil
	}
	if op == zkproto.OpCheck {
		return nil, l.check(c, r.body.(*zkproto.CheckVersionRequest))
	}
	// All remaining operations change nodes.
	return l.transact(func() (zkproto.Record, error) { return l.write(c, op, r.body) })
}
