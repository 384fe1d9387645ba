package zkserver

import "github.com/gracchus-mq/gracchus/zkmeta/zkproto"

// watchBits are the watches of one connection on one path. There are one-shot, persistent
// and recursive persistent watches, each for the node's data and for its children.
type watchBits uint8

const (
	dataOnce watchBits = 1 << iota
	childOnce
	dataPersistent
	childPersistent
	dataRecursive
	childRecursive

	dataWatches  = dataOnce | dataPersistent | dataRecursive
	childWatches = childOnce | childPersistent | childRecursive
	recursive    = dataRecursive | childRecursive
)

// watchCost is the approximate memory for a watch in bytes, without its path.
const watchCost = 300

// watchTable holds the watches of all connections. One goroutine owns it. A watch belongs to a
// connection, not to a session: it ends with the connection, and clients set it again.
//
// Different kinds of watches on one path are independent, as in ZooKeeper 3.9. In 3.8 a
// later one-shot watch replaced a persistent one.
type watchTable struct {
	byPath        map[string]map[*conn]watchBits
	recursive     int // number of recursive watches; without any, trigger need not look at the ancestors of a node
	total         int // number of pairs of a connection and a path that it watches
	externalBytes int // memory for the watches of connections from other processes
}

func newWatchTable() *watchTable { return &watchTable{byPath: map[string]map[*conn]watchBits{}} }

func (w *watchTable) add(c *conn, path string, bits watchBits) {
	conns := w.byPath[path]
	if conns == nil {
		conns = map[*conn]watchBits{}
		w.byPath[path] = conns
	}
	w.update(c, path, conns, conns[c]|bits)
}

// update sets the watches of a connection on a path, and updates the counters. conns is w.byPath[path].
// If bits is 0, the connection no longer watches the path.
func (w *watchTable) update(c *conn, path string, conns map[*conn]watchBits, bits watchBits) {
	old, had := conns[c]
	if old&recursive != 0 {
		w.recursive--
	}
	if bits&recursive != 0 {
		w.recursive++
	}
	switch {
	case bits == 0 && had:
		delete(conns, c)
		delete(c.watched, path)
		w.addCost(c, -(watchCost + len(path)))
		w.total--
		if len(conns) == 0 {
			delete(w.byPath, path)
		}
	case bits != 0:
		conns[c] = bits
		if !had {
			c.watched[path] = struct{}{}
			w.addCost(c, watchCost+len(path))
			w.total++
		}
	}
}

func (w *watchTable) addCost(c *conn, bytes int) {
	c.watchBytes += bytes
	if !c.internal {
		w.externalBytes += bytes
	}
}

// remove removes watches of the given kinds that a connection has on exactly this path. It
// reports whether there were any.
func (w *watchTable) remove(c *conn, path string, bits watchBits) bool {
	conns := w.byPath[path]
	old := conns[c]
	if old&bits == 0 {
		return false
	}
	w.update(c, path, conns, old&^bits)
	return true
}

func (w *watchTable) has(c *conn, path string, bits watchBits) bool {
	return w.byPath[path][c]&bits != 0
}

func (w *watchTable) drop(c *conn) {
	for path := range c.watched {
		w.update(c, path, w.byPath[path], 0)
	}
}

// trigger returns the connections that watch a change of path, and removes their one-shot
// watches. kind is dataWatches or childWatches. A recursive watch also fires for all nodes
// below its path. It gets no EventNodeChildrenChanged, because it gets the event of the created or
// deleted child instead.
func (w *watchTable) trigger(path string, kind watchBits, event zkproto.EventType) map[*conn]struct{} {
	firing := kind
	if event == zkproto.EventNodeChildrenChanged {
		firing &^= recursive
	}
	hit := w.addWatchers(nil, path, firing)
	for c := range hit {
		w.remove(c, path, kind&(dataOnce|childOnce))
	}
	if w.recursive > 0 && firing&recursive != 0 {
		for ancestor := path; ancestor != "/" && ancestor != ""; {
			ancestor, _, _ = splitPath(ancestor)
			hit = w.addWatchers(hit, ancestor, firing&recursive)
		}
	}
	return hit
}

// addWatchers adds the connections that have one of these watches on path to a set, and returns the set. Like append, it accepts nil.
func (w *watchTable) addWatchers(set map[*conn]struct{}, path string, wanted watchBits) map[*conn]struct{} {
	for c, bits := range w.byPath[path] {
		if bits&wanted == 0 {
			continue
		}
		if set == nil {
			set = map[*conn]struct{}{}
		}
		set[c] = struct{}{}
	}
	return set
}
