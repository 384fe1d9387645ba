package zkserver

import "github.com/gracchus-mq/gracchus/zkmeta/zkproto"

// This file sends watch events, and serves the requests that set watches.

// watchEvent is a change of the tree. Its watches fire after the whole transaction has been
// applied. The ACLs are those at the time of the change: clients that may not read the node
// get no event.
type watchEvent struct {
	event     zkproto.EventType // created, deleted or data changed
	path      string
	acl       []zkproto.ACL
	parentACL []zkproto.ACL
}

func (l *loop) fireWatches(change watchEvent) {
	var nobody map[*conn]struct{}
	dataWatchers := l.watches.trigger(change.path, dataWatches, change.event)
	l.stageEvents(dataWatchers, nobody, change.event, change.path, change.acl)
	if change.event == zkproto.EventNodeDataChanged {
		return
	}
	if change.event == zkproto.EventNodeDeleted {
		// A deletion also fires the watches for the node's list of children. A connection with both kinds gets only one event.
		childWatchers := l.watches.trigger(change.path, childWatches, change.event)
		l.stageEvents(childWatchers, dataWatchers, change.event, change.path, change.acl)
	}
	// The node was created or deleted, so the children of its parent have changed.
	parent, _, _ := splitPath(change.path)
	parentWatchers := l.watches.trigger(parent, childWatches, zkproto.EventNodeChildrenChanged)
	l.stageEvents(parentWatchers, nobody, zkproto.EventNodeChildrenChanged, parent, change.parentACL)
}

// stageEvents stages an event for each connection in the set to. It skips those in the set except, and those that the node's
// acl does not allow to read.
func (l *loop) stageEvents(to, except map[*conn]struct{}, event zkproto.EventType, path string, acl []zkproto.ACL) {
	for c := range to {
		if _, skip := except[c]; !skip && permitted(acl, zkproto.PermRead, c.identities) {
			l.stageEvent(c, event, path)
		}
	}
}

func (l *loop) stageEvent(c *conn, event zkproto.EventType, path string) {
	e := zkproto.WatcherEvent{Type: event, State: zkproto.StateSyncConnected, Path: path}
	before := len(c.staged)
	const noZxid = -1
	l.stage(c, func(b []byte) []byte { return zkproto.AppendEvent(b, noZxid, e) })
	c.stagedEventBytes += len(c.staged) - before
}

// setWatches sets a client's watches again after it has reconnected. RelativeZxid is the id of the last transaction that the
// client has seen. If a node has changed since, and the client may read it, the client gets the event at once instead of the watch.
// mzxid is the transaction that has last changed a node's data, and pzxid the one that has last changed its list of children.
func (l *loop) setWatches(c *conn, r *zkproto.SetWatchesRequest) {
	readable := func(n *node) bool { return permitted(*n.acl, zkproto.PermRead, c.identities) }
	for _, path := range r.Data {
		switch n := l.tree.get(path); {
		case n == nil:
			l.stageEvent(c, zkproto.EventNodeDeleted, path)
		case n.mzxid > r.RelativeZxid && readable(n):
			l.stageEvent(c, zkproto.EventNodeDataChanged, path)
		default:
			l.watches.add(c, path, dataOnce)
		}
	}
	for _, path := range r.Exist { // these nodes did not exist when the client set its watches
		if n := l.tree.get(path); n != nil && readable(n) {
			l.stageEvent(c, zkproto.EventNodeCreated, path)
		} else {
			l.watches.add(c, path, dataOnce)
		}
	}
	for _, path := range r.Child {
		switch n := l.tree.get(path); {
		case n == nil:
			l.stageEvent(c, zkproto.EventNodeDeleted, path)
		case n.pzxid > r.RelativeZxid && readable(n):
			l.stageEvent(c, zkproto.EventNodeChildrenChanged, path)
		default:
			l.watches.add(c, path, childOnce)
		}
	}
}

func (l *loop) addWatch(c *conn, path string, mode zkproto.AddWatchMode) error {
	switch mode {
	case zkproto.AddWatchPersistent:
		l.watches.add(c, path, dataPersistent|childPersistent)
	case zkproto.AddWatchPersistentRecursive:
		l.watches.add(c, path, recursive)
	default:
		return zkproto.ErrMarshalling // as ZooKeeper responds
	}
	return nil
}

func watcherBits(t zkproto.WatcherType) (watchBits, error) {
	switch t {
	case zkproto.WatcherChildren:
		return childWatches, nil
	case zkproto.WatcherData:
		return dataWatches, nil
	case zkproto.WatcherAny:
		return dataWatches | childWatches, nil
	}
	return 0, zkproto.ErrMarshalling
}
