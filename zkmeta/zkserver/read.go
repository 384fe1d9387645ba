package zkserver

import (
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// This file serves the requests that only read.

// nodeFor returns a node if the client has at least one of the permissions in perm on it.
func (l *loop) nodeFor(c *conn, path string, perm int32) (*node, error) {
	n := l.tree.get(path)
	if n == nil {
		return nil, zkproto.ErrNoNode
	}
	if !permitted(*n.acl, perm, c.identities) {
		return nil, zkproto.ErrNoAuth
	}
	return n, nil
}

// read serves exists, getData, getChildren and getChildren2. If the request asks for a watch, it sets one after a successful read.
// For exists it also sets one on a missing node, which fires when the node is created.
func (l *loop) read(c *conn, op zkproto.Op, r *zkproto.PathWatchRequest) (zkproto.Record, error) {
	// ZooKeeper refuses a NUL byte in the path only for exists. The other reads just do not find the node.
	if op == zkproto.OpExists && strings.IndexByte(r.Path, 0) >= 0 {
		return nil, zkproto.ErrBadArguments
	}
	n, err := l.nodeFor(c, r.Path, zkproto.PermRead)
	waitsForCreation := op == zkproto.OpExists && err == zkproto.ErrNoNode
	if r.Watch && (err == nil || waitsForCreation) {
		if op == zkproto.OpGetChildren || op == zkproto.OpGetChildren2 {
			l.watches.add(c, r.Path, childOnce)
		} else {
			l.watches.add(c, r.Path, dataOnce)
		}
	}
	if err != nil {
		return nil, err
	}
	switch op {
	case zkproto.OpExists:
		return &zkproto.StatResponse{Stat: n.stat()}, nil
	case zkproto.OpGetData:
		return &zkproto.GetDataResponse{Data: n.data, Stat: n.stat()}, nil
	case zkproto.OpGetChildren:
		return &zkproto.GetChildrenResponse{Children: n.children}, nil
	}
	return &zkproto.GetChildren2Response{Children: n.children, Stat: n.stat()}, nil
}

// getACL returns a node's ACL. Entries of the scheme digest have password hashes, which only a client with PermAdmin may see.
func (l *loop) getACL(c *conn, path string) (zkproto.Record, error) {
	n, err := l.nodeFor(c, path, zkproto.PermRead|zkproto.PermAdmin)
	if err != nil {
		return nil, err
	}
	acl := *n.acl
	if !permitted(acl, zkproto.PermAdmin, c.identities) {
		acl = hideDigests(acl)
	}
	return &zkproto.GetACLResponse{ACL: acl, Stat: n.stat()}, nil
}

// getEphemerals returns the session's ephemeral nodes whose paths begin with prefix. A prefix that is blank or "/" selects all.
func (l *loop) getEphemerals(s *session, prefix string) zkproto.Record {
	all := slices.Sorted(maps.Keys(l.tree.ephemerals[s.id]))
	trimmed := strings.TrimSpace(prefix)
	selectsAll := trimmed == "" || trimmed == "/"
	if !selectsAll {
		all = slices.DeleteFunc(all, func(path string) bool { return !strings.HasPrefix(path, prefix) })
	}
	return &zkproto.GetEphemeralsResponse{Ephemerals: all}
}

// multiRead serves a batch of reads, each of which succeeds or fails on its own. It sets no watches.
//
// The whole batch fails with ErrMarshalling if it has an operation that is not a read, or if the response would exceed
// maxResponseBytes. That limit is needed because a small request can read a large node many times.
func (l *loop) multiRead(c *conn, r *zkproto.MultiRequest) (zkproto.Record, error) {
	resp := &zkproto.MultiResponse{Results: make([]zkproto.Result, 0, len(r.Ops))}
	size := 0
	for _, o := range r.Ops {
		req, ok := o.Request.(*zkproto.PathWatchRequest)
		if !ok {
			return nil, zkproto.ErrMarshalling
		}
		body, err := l.read(c, o.Op, &zkproto.PathWatchRequest{Path: req.Path})
		if err != nil {
			resp.Results = append(resp.Results, zkproto.Result{Op: zkproto.OpError, Err: errorCode(err)})
			continue
		}
		switch b := body.(type) {
		case *zkproto.GetDataResponse:
			size += len(b.Data)
		case *zkproto.GetChildrenResponse:
			for _, name := range b.Children {
				size += 4 + len(name)
			}
		}
		if size > maxResponseBytes {
			return nil, zkproto.ErrMarshalling
		}
		resp.Results = append(resp.Results, zkproto.Result{Op: o.Op, Response: body})
	}
	return resp, nil
}
