package zkserver

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// This file has the operations that change the tree. Each runs within a transaction, whose number is l.zxid. It first makes all checks,
// and then changes the tree. The order of the checks is ZooKeeper's, because it determines which error a client gets. czxid, mzxid and
// pzxid are the transactions that have created a node, last changed its data, and last changed its list of children. aversion is the
// version of its ACL.

func (l *loop) write(c *conn, op zkproto.Op, body zkproto.Record) (zkproto.Record, error) {
	switch r := body.(type) {
	case *zkproto.CreateRequest:
		return l.create(c, op, r)
	case *zkproto.CreateTTLRequest:
		return l.create(c, op, &r.CreateRequest)
	case *zkproto.SetDataRequest:
		return l.setData(c, r)
	case *zkproto.SetACLRequest:
		return l.setACL(c, r)
	case *zkproto.DeleteRequest: // a check request has the same type
		if op == zkproto.OpCheck {
			return nil, l.check(c, r)
		}
		return nil, l.delete(c, r)
	}
	return nil, zkproto.ErrMarshalling
}

// create serves all kinds of create. It refuses every createTTL.
func (l *loop) create(c *conn, op zkproto.Op, r *zkproto.CreateRequest) (zkproto.Record, error) {
	switch {
	case !r.Mode.Valid():
		return nil, zkproto.ErrBadArguments
	case r.Mode.TTL():
		// Nodes with a time to live are not supported, as in ZooKeeper without zookeeper.extendedTypesEnabled.
		return nil, zkproto.ErrUnimplemented
	case op == zkproto.OpCreateTTL: // the request has a TTL, but its mode is one without a TTL
		return nil, zkproto.ErrBadArguments
	}
	parentPath, _, ok := splitPath(r.Path)
	if !ok {
		return nil, zkproto.ErrBadArguments
	}
	acl, err := l.fixACL(r.ACL, c.identities)
	if err != nil {
		return nil, err
	}
	parent, err := l.nodeFor(c, parentPath, zkproto.PermCreate)
	if err != nil {
		return nil, err
	}
	path := r.Path
	if r.Mode.Sequential() {
		path = fmt.Sprintf("%s%010d", path, parent.childrenCreated)
	}
	if !validPath(path) {
		return nil, zkproto.ErrBadArguments
	}
	if l.tree.get(path) != nil {
		return nil, zkproto.ErrNodeExists
	}
	if parent.ephemeral() {
		return nil, zkproto.ErrNoChildrenForEphemerals
	}
	now := time.Now().UnixMilli()
	n := &node{nodeState: nodeState{
		czxid: l.zxid, mzxid: l.zxid, pzxid: l.zxid, ctime: now, mtime: now,
		data: bytes.Clone(r.Data), acl: internACL(acl),
	}}
	switch {
	case op == zkproto.OpCreateContainer:
		n.owner = containerOwner
	case r.Mode.Ephemeral():
		n.owner = c.session.Load().id
	}
	l.tree.change(parentPath, parent, func(s *nodeState) {
		s.childrenCreated++
		s.pzxid = l.zxid
	})
	l.tree.add(path, n)
	if n.owner == containerOwner {
		l.nextCheck = min(l.nextCheck, l.nextContainerCheck) // wake the loop in time for the next search for empty containers
	}
	l.watchEvents = append(l.watchEvents, watchEvent{event: zkproto.EventNodeCreated, path: path, acl: acl, parentACL: *parent.acl})
	if op == zkproto.OpCreate {
		return &zkproto.PathResponse{Path: path}, nil
	}
	return &zkproto.Create2Response{Path: path, Stat: n.stat()}, nil
}

func (l *loop) delete(c *conn, r *zkproto.DeleteRequest) error {
	parentPath, _, ok := splitPath(r.Path)
	if !ok || slices.Contains(reservedPaths, r.Path) {
		return zkproto.ErrBadArguments
	}
	if _, err := l.nodeFor(c, parentPath, zkproto.PermDelete); err != nil {
		return err
	}
	n := l.tree.get(r.Path)
	if n == nil {
		return zkproto.ErrNoNode
	}
	if r.Version != zkproto.AnyVersion && r.Version != n.version {
		return zkproto.ErrBadVersion
	}
	if len(n.children) > 0 {
		return zkproto.ErrNotEmpty
	}
	l.removeNode(r.Path, n)
	return nil
}

func (l *loop) removeNode(path string, n *node) {
	parentPath, _, _ := splitPath(path)
	parent := l.tree.get(parentPath)
	l.tree.remove(path, n)
	l.tree.change(parentPath, parent, func(s *nodeState) { s.pzxid = l.zxid })
	l.watchEvents = append(l.watchEvents, watchEvent{event: zkproto.EventNodeDeleted, path: path, acl: *n.acl, parentACL: *parent.acl})
}

func (l *loop) setData(c *conn, r *zkproto.SetDataRequest) (zkproto.Record, error) {
	if !validPath(r.Path) {
		return nil, zkproto.ErrBadArguments
	}
	n, err := l.nodeFor(c, r.Path, zkproto.PermWrite)
	if err != nil {
		return nil, err
	}
	if r.Version != zkproto.AnyVersion && r.Version != n.version {
		return nil, zkproto.ErrBadVersion
	}
	l.tree.change(r.Path, n, func(s *nodeState) {
		s.data = bytes.Clone(r.Data)
		s.version++
		s.mzxid = l.zxid
		s.mtime = time.Now().UnixMilli()
	})
	l.watchEvents = append(l.watchEvents, watchEvent{event: zkproto.EventNodeDataChanged, path: r.Path, acl: *n.acl})
	return &zkproto.StatResponse{Stat: n.stat()}, nil
}

func (l *loop) setACL(c *conn, r *zkproto.SetACLRequest) (zkproto.Record, error) {
	if !validPath(r.Path) {
		return nil, zkproto.ErrBadArguments
	}
	acl, err := l.fixACL(r.ACL, c.identities)
	if err != nil {
		return nil, err
	}
	n, err := l.nodeFor(c, r.Path, zkproto.PermAdmin)
	if err != nil {
		return nil, err
	}
	if r.Version != zkproto.AnyVersion && r.Version != n.aversion {
		return nil, zkproto.ErrBadVersion
	}
	l.tree.change(r.Path, n, func(s *nodeState) {
		s.acl = internACL(acl)
		s.aversion++
	})
	return &zkproto.StatResponse{Stat: n.stat()}, nil
}

func (l *loop) check(c *conn, r *zkproto.CheckVersionRequest) error {
	if !validPath(r.Path) {
		return zkproto.ErrBadArguments
	}
	n, err := l.nodeFor(c, r.Path, zkproto.PermRead)
	if err != nil {
		return err
	}
	if r.Version != zkproto.AnyVersion && r.Version != n.version {
		return zkproto.ErrBadVersion
	}
	return nil
}
