package server

import (
	"container/list"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// overflow lets other brokers connect even when clients have used up a limit on the inter-broker listener: the number of
// connections, their rate, or the file descriptors. In the kernel's queue, a broker's connection would wait behind those
// of clients. The server therefore accepts every connection, and keeps those for which the limits have no room in the overflow.
// There, the server handles the requests of brokers, and leaves the requests of clients unread.
//
// When the limits have room again, the server decides about the connection that has waited longest. Usually it admits the connection,
// which then leaves the overflow. But the connection's address may have exceeded a limit of its own. Such a connection stays in the
// overflow until it is closed; see overflowState.
//
// If the overflow has too many connections, the server closes the one that is least likely to be a broker's. There are two "signs"
// of a broker: its address, and its requests. Each sign that a connection shows raises its "rank", and the lowest rank is closed first.
//
// The type is safe for concurrent use.
type overflow struct {
	srv       *Server
	probers   proberAddresses
	shortages budget.Shortages // counts the connections that were closed because the overflow was full

	mu              sync.Mutex
	byRank          [ranks]list.List // the open connections that are not admitted; a list for each rank, oldest first
	waiting         list.List        // the connections in stateWaiting, oldest first
	nextAdmissionAt time.Time        // the limit on the connection rate admits no connection before this time
	retrying        bool             // a goroutine is running the method retry
}

// overflowState says what has been decided about a connection. It begins as stateWaiting, and changes at most once.
type overflowState uint8

const (
	// stateWaiting means that the limits have had no room for the connection yet.
	stateWaiting overflowState = iota
	// stateAdmitted means that it has left the overflow. It is an ordinary connection now, and counts against the limits.
	stateAdmitted
	// stateRefused means that its address has exceeded a limit for single addresses. No request is handled, and it will be closed.
	stateRefused
	// stateTolerated replaces stateRefused if a broker runs at that address. The connection may be the broker's, so it stays
	// open until it sends a client's request.
	stateTolerated
)

// overflowEntry is what the overflow knows about a connection.
type overflowEntry struct {
	conn              *conn
	hasBrokerSoftware bool // its ApiVersions request has named the software of brokers; only the connection's reader uses it

	decided     chan struct{} // closed when the connection leaves stateWaiting, after the next two fields were set
	logAndClose func()        // logs the refusal and schedules the close, once; nil in stateAdmitted
	decision    overflowState

	// overflow.mu guards these.
	rank              rank
	inRank, inWaiting *list.Element // its elements in byRank and waiting; inRank is nil once it has left the overflow
}

func (e *overflowEntry) state() overflowState {
	if !async.IsClosed(e.decided) {
		return stateWaiting
	}
	return e.decision
}

// takes reports whether the connections of a listener go through the overflow.
func (o *overflow) takes(l *Listener) bool {
	return l.InterBroker && !l.Internal && o.srv.cfg.OverflowConnections > 0
}

// serve starts the reader of a new connection, whether it is admitted at once or not. It does not wait.
func (o *overflow) serve(c *conn) {
	if o.srv.conns.locksOut(c.peer.host) {
		c.logFailure("connection refused", tooManyFromAddress)
		c.close()
		return
	}
	if !o.srv.conns.addUncounted(c) {
		c.close()
		return
	}
	victim := o.add(c)
	if victim != nil {
		o.shortages.CountRefusal()
		victim.closeWithReason("the limits of connections leave no place for it, and too many others wait, too")
	}
	o.srv.spawn(c.serve)
}

// add admits a connection if the limits allow it, and otherwise keeps it in the overflow. If the overflow is then too
// full, add removes one connection and returns it. The caller closes that victim.
func (o *overflow) add(c *conn) (victim *conn) {
	e := &overflowEntry{conn: c, decided: make(chan struct{})}
	o.mu.Lock()
	defer o.mu.Unlock()
	e.inRank = o.byRank[0].PushBack(e)
	e.inWaiting = o.waiting.PushBack(e)
	// While o.retrying is set, older connections still wait, and the retrying goroutine will handle this one after them.
	if !o.retrying {
		allDecided := o.decideWaiting()
		if !allDecided {
			o.retrying = true
			o.srv.spawn(o.retry)
		}
	}
	if e.state() == stateAdmitted {
		return nil
	}
	c.overflowEntry = e
	o.recordSignLocked(e, atBrokerAddress, o.isBrokerAddress(c.peer.host))
	if o.size() <= o.srv.cfg.OverflowConnections {
		return nil
	}
	oldest := o.leastLikelyBroker()
	o.removeLocked(oldest)
	return oldest.conn
}

// remove forgets a connection that has ended, and reports whether it had been admitted.
func (o *overflow) remove(e *overflowEntry) (admitted bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.removeLocked(e)
	return e.state() == stateAdmitted
}

// removeLocked takes a connection out of the overflow, if it is there. The caller holds mu.
func (o *overflow) removeLocked(e *overflowEntry) {
	if e.inRank == nil {
		return
	}
	o.byRank[e.rank].Remove(e.inRank)
	o.waiting.Remove(e.inWaiting) // does nothing if decideWaiting has removed it
	e.inRank = nil
}

// retry calls decideWaiting until no connection waits. It polls, because nothing signals a free descriptor.
func (o *overflow) retry() {
	for pause := admitRetry.First; ; pause = admitRetry.Next(pause) {
		select {
		case <-time.After(pause):
		case <-o.srv.draining:
			return
		}
		o.mu.Lock()
		done := o.decideWaiting()
		o.retrying = !done
		o.mu.Unlock()
		if done {
			return
		}
	}
}

// decideWaiting decides about the waiting connections, for as long as the limits have room. It returns false if some still
// wait. The caller holds mu.
func (o *overflow) decideWaiting() (done bool) {
	for o.waiting.Len() > 0 {
		e := o.waiting.Front().Value.(*overflowEntry)
		l := e.conn.listener
		if time.Now().Before(o.nextAdmissionAt) {
			return false
		}
		if !o.srv.checkRoom(l) {
			return false
		}
		if !o.srv.borrowDescriptor(l) {
			return false
		}
		pause := o.srv.countForListenerRate(l) // 0 unless this connection exceeds the rate
		o.nextAdmissionAt = time.Now().Add(pause)
		o.waiting.Remove(e.inWaiting)
		o.decide(e)
	}
	return true
}

// decide ends the wait of a connection. It admits the connection, unless a limit for its address refuses it. The caller holds
// mu, and has borrowed a descriptor for the connection.
func (o *overflow) decide(e *overflowEntry) {
	defer close(e.decided)
	c := e.conn
	if pause := o.srv.countForAddressRate(c.listener, c.peer.host); pause != 0 {
		o.refuse(e, tooFastFromAddress, pause)
		return
	}
	if why := o.srv.admit(c); why != "" { // for example, its address has too many connections
		o.refuse(e, why, 0)
		return
	}
	e.decision = stateAdmitted
	o.removeLocked(e)
}

// refuse closes a connection after the pause, unless a broker runs at its address. The caller holds mu.
func (o *overflow) refuse(e *overflowEntry, why string, pause time.Duration) {
	c := e.conn
	o.srv.descriptorsOf(c.listener).Return()
	e.logAndClose = sync.OnceFunc(func() {
		c.logFailure("connection refused", why)
		time.AfterFunc(pause, c.close)
	})
	fromBrokerAddress := o.isBrokerAddress(c.peer.host)
	o.recordSignLocked(e, atBrokerAddress, fromBrokerAddress)
	if fromBrokerAddress {
		e.decision = stateTolerated
		return
	}
	e.decision = stateRefused
	e.logAndClose()
}

// isBrokerAddress reports whether a broker has registered an address, or has sent probes from it.
func (o *overflow) isBrokerAddress(host string) bool {
	return o.probers.has(host) || o.srv.isKnownBroker(host)
}

func (o *overflow) usage(name string) budget.Usage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.shortages.Usage(name, int64(o.srv.cfg.OverflowConnections), int64(o.size()))
}
