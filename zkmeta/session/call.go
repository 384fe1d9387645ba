package session

import (
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// call is one operation in progress. The goroutine that called Do owns the first four fields. The connection owns the others
// until all calls that were sent together, the call's group, have a result.
type call struct {
	op        *Op
	body      zkproto.Record
	index     int // of the operation among the arguments of Do, and of its result
	lostConns int // how many connections were lost while the operation was in flight

	group  *group
	xid    int32 // the request's number, which the response repeats
	sentAt time.Time
	result Result
}

// errConnection is the result of operations whose connection was lost before a response. Do
// sends them again, so callers never see it.
var errConnection = errors.New("connection lost")

func (k *call) outcome() Result {
	r := k.result
	r.Resent = k.lostConns > 0
	if e, ok := r.Err.(*OpError); ok {
		e.Resent = r.Resent
	}
	return r
}

func (k *call) failed(err error) Result {
	e := k.op.wrapError(err)
	e.Resent = k.lostConns > 0
	return Result{Err: e, Resent: e.Resent}
}

// group is a list of calls that are sent together.
type group struct {
	calls      []*call
	unfinished int           // calls without a result; owned by the dispatcher
	release    func()        // frees one call's place in the limit on operations in flight
	done       chan struct{} // closed when every call has a result
}

func newGroup(calls []*call, release func()) *group {
	g := &group{calls: calls, unfinished: len(calls), release: release, done: make(chan struct{})}
	for _, k := range calls {
		k.group = g
	}
	return g
}

// finish records that one call has a result. It runs on the dispatcher.
func (g *group) finish() {
	g.release()
	g.unfinished--
	if g.unfinished == 0 {
		close(g.done)
	}
}

// Limits of a group, the operations of a Do that are sent together.
const (
	maxGroupOps   = 64
	maxGroupBytes = 256 << 10
)

// groupSize returns how many of calls make up the next group. It is at least one.
func groupSize(calls []*call) int {
	size := 0
	for i, k := range calls {
		size += k.op.Size()
		if i == maxGroupOps || (i > 0 && size > maxGroupBytes) {
			return i
		}
	}
	return len(calls)
}
