package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// openFileCost is what an open file of a response counts for in bytes: file descriptors are
	// scarce.
	openFileCost = 64 << 10
	// largeResponseCost is what a response of a key with LargeResponses counts for while it is made: the
	// bytes that it may copy from files, and 64 open files.
	largeResponseCost = maxCopied + 64*openFileCost
	// stalledAfter is how long a client must not have received any byte of a response before its
	// connection may be closed because memory for responses is short.
	stalledAfter = 500 * time.Millisecond
	// responsePoll is the interval at which waiting requests look for stalled connections.
	responsePoll = 100 * time.Millisecond
	// admitEvery is the interval at which waiting requests continue if responses do not count while
	// they are made. Otherwise all of them would continue at once and share the same free memory.
	admitEvery = 5 * time.Millisecond
)

// responseBudget counts the responses of some keys while they are made and sent. Otherwise clients that
// do not read their responses could fill the memory. When the limit is reached, further requests of
// these keys wait, and stalled connections are closed to make room. Half of the budget is reserved
// for connections that have already read a response, so that new connections that only send requests
// cannot block them. It is safe for concurrent use.
type responseBudget struct {
	limit int64
	each  int64 // what each response counts for while it is made, 0 if it does not count then

	total   atomic.Int64 // equals bytes. Most requests read only this field, without the lock
	making  atomic.Int64 // bytes counted for responses that are being made
	waiting atomic.Int64 // number of requests that wait for freed

	mu      sync.Mutex
	bytes   int64
	conns   map[*conn]sending
	checked time.Time
	turns   [2]chan struct{} // each has an element while a request waits for room: [0] on new connections, [1] on others
	freed   chan struct{}    // closed and replaced when there is more room and a request waits
}

// sending describes the responses that one connection is sending.
type sending struct {
	bytes int64
	begun time.Time
	acked uint64    // bytes acknowledged by the client at the last check
	since time.Time // when acked was first seen, zero before the first check
}

func newResponseBudget(limit, each int64) *responseBudget {
	return &responseBudget{limit: limit, each: min(each, limit/8), conns: map[*conn]sending{}, freed: make(chan struct{}),
		turns: [2]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)}}
}

// begin counts responses that are about to be written. It reports whether the caller has to call end:
// small responses do not count. A connection writes one batch at a time.
func (u *responseBudget) begin(c *conn, responses []*Response) bool {
	n := int64(0)
	for _, p := range responses {
		n += int64(cap(p.Buf)) + openFileCost*int64(len(p.files))
	}
	if n <= chunkSize {
		return false
	}
	if c.tls != nil {
		n += min(n, encryptSize) // a part of it is also in memory in encrypted form
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.conns[c] = sending{bytes: n, begun: time.Now()}
	u.bytes += n
	u.total.Store(u.bytes)
	return true
}

func (u *responseBudget) end(c *conn) {
	u.mu.Lock()
	u.bytes -= u.conns[c].bytes
	delete(u.conns, c)
	u.total.Store(u.bytes)
	u.mu.Unlock()
	u.wake()
}

// wake wakes the waiting requests.
func (u *responseBudget) wake() {
	if u.waiting.Load() == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	close(u.freed)
	u.freed = make(chan struct{})
}

// admit reports whether there is room for another response. The response counts from then on until made
// is called.
func (u *responseBudget) admit(room int64) bool {
	if u.each == 0 {
		return u.total.Load() <= room
	}
	if u.total.Load()+u.making.Add(u.each)-u.each <= room {
		return true
	}
	u.unmake()
	return false
}

// made ends the count of admit: begin counts the response now, or the request waits for data and needs
// little memory.
func (u *responseBudget) made() {
	if u.each > 0 {
		u.unmake()
		u.wake()
	}
}

func (u *responseBudget) unmake() {
	for {
		n := u.making.Load()
		if u.making.CompareAndSwap(n, max(0, n-u.each)) { // waitRoom may have reset the count
			return
		}
	}
}

// waitRoom waits until there is room for a response of c. Then made must be called.
func (u *responseBudget) waitRoom(c *conn) error {
	room, turn := u.limit, u.turns[1]
	if !c.responded.Load() {
		room, turn = room/2, u.turns[0]
	}
	if u.admit(room) {
		return nil
	}
	select {
	case turn <- struct{}{}:
	case <-c.srv.drainExpired:
		return errClosed
	case <-c.ctx.Done():
		return errClosed
	}
	defer func() {
		if u.each > 0 {
			<-turn
		} else {
			time.AfterFunc(admitEvery, func() { <-turn })
		}
	}()
	u.waiting.Add(1)
	defer u.waiting.Add(-1)
	for begun := time.Now(); ; {
		freed := u.nextFreed()
		if u.admit(room) {
			return nil
		}
		if u.total.Load() > room {
			for _, v := range u.stalled(room) {
				v.closeWithReason("its responses are not read, and the broker needs the memory")
			}
		} else if time.Since(begun) >= stalledAfter {
			// Responses that take so long to make wait for a disk that hangs. Other requests must not
			// wait for it, too.
			u.making.Store(0)
			continue
		}
		select {
		case <-freed:
		case <-time.After(responsePoll):
		case <-c.srv.drainExpired:
			return errClosed
		case <-c.ctx.Done():
			return errClosed
		}
	}
}

func (u *responseBudget) nextFreed() <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.freed
}

// stalled returns the connections to close if the responses exceed the limit, oldest responses first.
// They free half of the budget, because other clients that do not read their responses would fill a
// smaller gap at once.
func (u *responseBudget) stalled(room int64) []*conn {
	u.mu.Lock()
	defer u.mu.Unlock()
	now := time.Now()
	if u.bytes <= room || now.Sub(u.checked) < responsePoll/2 { // or another goroutine has just checked
		return nil
	}
	u.checked = now
	var victims []*conn
	for c, s := range u.conns {
		if c.listener.Internal {
			continue
		}
		if acked := c.sender.acked(); s.since.IsZero() || acked != s.acked {
			s.acked, s.since = acked, now
			u.conns[c] = s
		} else if now.Sub(s.since) >= stalledAfter {
			victims = append(victims, c)
		}
	}
	slices.SortFunc(victims, func(a, b *conn) int { return u.conns[a].begun.Compare(u.conns[b].begun) })
	excess := u.bytes - room/2
	for i, c := range victims {
		if excess -= u.conns[c].bytes; excess <= 0 {
			return victims[:i+1]
		}
	}
	return victims
}
