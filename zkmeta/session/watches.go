package session

import (
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// setWatchesBatch limits the size of the paths in one setWatches request, well below the
// packet limit of any server. The Java client uses the same value.
const setWatchesBatch = 128 << 10

const pathLengthBytes = 4

// watches are the watches that are set in a session, by full path (including the chroot).
// ZooKeeper distinguishes three kinds.
//
// There is no lock. The reader goroutine owns it while there is a connection. Between
// connections the goroutine that connects owns it.
type watches struct {
	data  map[string][]*Watch // set by a Get, or by an Exists on an existing node
	exist map[string][]*Watch // set by an Exists on a missing node
	child map[string][]*Watch // set by a Children, or by an AddWatch, which this client uses only to watch children
}

func newWatches() watches {
	return watches{data: map[string][]*Watch{}, exist: map[string][]*Watch{}, child: map[string][]*Watch{}}
}

// arm records the watch that an operation has set on the server. code is the operation's result. A failed
// operation sets no watch, except for an Exists on a missing node.
func (ws watches) arm(op zkproto.Op, path string, w *Watch, code zkproto.Error) {
	var kind map[string][]*Watch
	switch {
	case op == zkproto.OpExists && code == zkproto.ErrNoNode:
		kind = ws.exist
	case code != 0:
		return
	case op == zkproto.OpGetData, op == zkproto.OpExists:
		kind = ws.data
	case op == zkproto.OpGetChildren2, op == zkproto.OpAddWatch:
		kind = ws.child
	}
	if kind != nil && !slices.Contains(kind[path], w) {
		kind[path] = append(kind[path], w)
	}
}

// disarm removes and returns the watches that an event fires, without duplicates.
func (ws watches) disarm(event zkproto.EventType, path string) []*Watch {
	var kinds []map[string][]*Watch
	switch event {
	case zkproto.EventNodeCreated, zkproto.EventNodeDataChanged:
		kinds = []map[string][]*Watch{ws.data, ws.exist}
	case zkproto.EventNodeChildrenChanged:
		kinds = []map[string][]*Watch{ws.child}
	case zkproto.EventNodeDeleted:
		kinds = []map[string][]*Watch{ws.data, ws.exist, ws.child}
	}
	var fired []*Watch
	for _, kind := range kinds {
		for _, w := range kind[path] {
			if !slices.Contains(fired, w) {
				fired = append(fired, w)
			}
		}
		delete(kind, path)
	}
	return fired
}

// rearm returns the requests that set all watches again on a new connection. The server
// sends events for nodes that have changed after zxid.
func (ws watches) rearm(zxid int64) []zkproto.SetWatchesRequest {
	b := setWatchesBuilder{zxid: zxid}
	for path := range ws.data {
		r := b.makeRoomFor(path)
		r.Data = append(r.Data, path)
	}
	for path := range ws.exist {
		r := b.makeRoomFor(path)
		r.Exist = append(r.Exist, path)
	}
	for path := range ws.child {
		r := b.makeRoomFor(path)
		r.Child = append(r.Child, path)
	}
	return b.requests
}

type setWatchesBuilder struct {
	zxid     int64
	requests []zkproto.SetWatchesRequest
	room     int // the bytes that are left in the last request
}

// makeRoomFor returns the request to which the caller must add path. It begins a new one if the path does not fit.
func (b *setWatchesBuilder) makeRoomFor(path string) *zkproto.SetWatchesRequest {
	size := pathLengthBytes + len(path)
	if size > b.room {
		b.requests = append(b.requests, zkproto.SetWatchesRequest{RelativeZxid: b.zxid})
		b.room = setWatchesBatch
	}
	b.room -= size
	return &b.requests[len(b.requests)-1]
}
