package server

import (
	"container/list"
	"math"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	sysbudget "github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
)

// overflow has the connections to the brokers' listener that have no place within the limits: those of connections, of their
// rate, and of descriptors. In the kernel's queue, a broker's connection would wait behind those of clients. So the server
// accepts them all, and they wait for their places here, oldest first.
//
// Meanwhile the server handles only the requests of brokers on them. Any other request stays unread until the connection has
// its place. If there are too many connections, the server closes the one that is least likely a broker's.
//
// It is safe for concurrent use.
type overflow struct {
	srv       *Server
	shortages sysbudget.Shortages

	mu       sync.Mutex
	byRank   [ranks]list.List // all connections, oldest first
	waiting  list.List        // those that are not decided, oldest first
	resume   time.Time        // the rate of connections allows no place before this time
	retrying bool             // a goroutine runs retry
}

// rank is the sum of the signs that a connection is a broker's. The address counts more, because a client cannot choose it.
type rank uint8

const (
	actsAsBroker    rank = 1 // its last request was a broker's
	atBrokerAddress rank = 2
	ranks                = 4
)

// overflowConn is the state of a connection in the overflow.
type overflowConn struct {
	conn *conn

	decided chan struct{} // closed when the connection has its place, or a limit of its address has refused it
	// These are set before decided is closed.
	refuse func() // logs that refusal, and closes the connection
	barred bool   // it is refused, and not at a broker's address; so a broker's request does not pass either

	// overflow.mu guards these.
	rank              rank
	inRank, inWaiting *list.Element // inRank is nil once the connection has left the overflow
}

func (e *overflowConn) hasPlace() bool { return async.IsClosed(e.decided) && e.refuse == nil }

func (e *overflowConn) isBarred() bool { return async.IsClosed(e.decided) && e.barred }

// takes reports whether the connections of a listener go through the overflow.
func (o *overflow) takes(l *Listener) bool {
	return l.InterBroker && !l.Internal && o.srv.cfg.OverflowConnections > 0
}

// serve starts the reader of a new connection, with or without a place. It does not wait.
func (o *overflow) serve(c *conn) {
	if o.srv.conns.locksOut(c.host) {
		c.failed("connection refused", tooManyFromAddress)
		c.close()
		return
	}
	if !o.srv.conns.addWithoutPlace(c) {
		c.close()
		return
	}
	victim := o.add(c)
	if victim != nil {
		o.shortages.Refused()
		victim.closeWithReason("the limits of connections leave no place for it, and too many others wait, too")
	}
	o.srv.spawn(c.serve)
}

// add gives a connection its place, or keeps it. The caller closes victim, if there is one.
func (o *overflow) add(c *conn) (victim *conn) {
	e := &overflowConn{conn: c, decided: make(chan struct{})}
	o.mu.Lock()
	defer o.mu.Unlock()
	e.inRank, e.inWaiting = o.byRank[0].PushBack(e), o.waiting.PushBack(e)
	if !o.retrying {
		o.retrying = !o.placeAll()
		if o.retrying {
			o.srv.spawn(o.retry)
		}
	}
	if e.hasPlace() {
		return nil
	}
	c.overflow = e
	o.setSign(e, atBrokerAddress, o.srv.isKnownBroker(c.host))
	if o.size() <= o.srv.cfg.OverflowConnections {
		return nil
	}
	lowest := 0
	for o.byRank[lowest].Len() == 0 {
		lowest++
	}
	oldest := o.byRank[lowest].Front().Value.(*overflowConn)
	o.delete(oldest)
	return oldest.conn
}

// size returns the number of connections. The caller holds mu.
func (o *overflow) size() (n int) {
	for i := range o.byRank {
		n += o.byRank[i].Len()
	}
	return n
}

// note records whether a connection shows a sign of a broker.
func (o *overflow) note(e *overflowConn, sign rank, shown bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.setSign(e, sign, shown)
}

// setSign is note for a caller that holds mu.
func (o *overflow) setSign(e *overflowConn, sign rank, shown bool) {
	next := e.rank &^ sign
	if shown {
		next |= sign
	}
	if next == e.rank || e.inRank == nil {
		return
	}
	o.byRank[e.rank].Remove(e.inRank)
	e.rank, e.inRank = next, o.byRank[next].PushBack(e)
}

// remove forgets a connection that has ended, and reports whether it had got its place.
func (o *overflow) remove(e *overflowConn) (hadPlace bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.delete(e)
	return e.hasPlace()
}

// delete takes a connection out of the overflow, if it is there. The caller holds mu.
func (o *overflow) delete(e *overflowConn) {
	if e.inRank == nil {
		return
	}
	o.byRank[e.rank].Remove(e.inRank)
	o.waiting.Remove(e.inWaiting) // does nothing if placeAll has removed it
	e.inRank = nil
}

// retry places connections until none waits. It polls, because nothing signals a free descriptor.
func (o *overflow) retry() {
	for pause := placeRetry.First; ; pause = placeRetry.Next(pause) {
		select {
		case <-time.After(pause):
		case <-o.srv.draining:
			return
		}
		o.mu.Lock()
		done := o.placeAll()
		o.retrying = !done
		o.mu.Unlock()
		if done {
			return
		}
	}
}

// placeAll decides about the waiting connections while the limits allow it. It returns false if some still wait. The caller holds mu.
func (o *overflow) placeAll() (done bool) {
	for o.waiting.Len() > 0 {
		e := o.waiting.Front().Value.(*overflowConn)
		l := e.conn.listener
		if time.Now().Before(o.resume) {
			return false
		}
		if full := o.srv.logIfFull(l); full {
			return false
		}
		if !o.srv.borrowDescriptor(l) {
			return false
		}
		o.resume = time.Now().Add(o.srv.listenerPause(l))
		o.waiting.Remove(e.inWaiting)
		o.decide(e)
	}
	return true
}

// decide gives a connection its place, unless a limit of its address refuses it. The caller holds mu, and has borrowed
// a descriptor for it. A refused connection from a broker's address stays open until it sends a client's request.
func (o *overflow) decide(e *overflowConn) {
	defer close(e.decided)
	c := e.conn
	why := tooFastFromAddress
	pause := o.srv.addressPause(c.listener, c.host)
	if pause == 0 {
		why = o.srv.admit(c)
	}
	if why == "" {
		o.delete(e)
		return
	}
	o.srv.descriptorsOf(c.listener).Return()
	e.refuse = sync.OnceFunc(func() {
		c.failed("connection refused", why)
		time.AfterFunc(pause, c.close)
	})
	e.barred = !o.srv.isKnownBroker(c.host)
	o.setSign(e, atBrokerAddress, !e.barred)
	if e.barred {
		e.refuse()
	}
}

func (o *overflow) usage(name string) sysbudget.Usage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.shortages.Usage(name, int64(o.srv.cfg.OverflowConnections), int64(o.size()))
}

// mayLogIn waits until a connection in the overflow may begin its TLS handshake or authentication. These cost what the limits
// should save, and they come before the first request. So without a place, only a broker's address allows them.
func (c *conn) mayLogIn() error {
	if c.overflow == nil || !c.listener.needsLogin() {
		return nil
	}
	c.handshakeDeadline.Store(math.MaxInt64)
	defer c.beginLogin()
	// A broker that has just registered is known only after the next read of the registrations.
	for pause := 10 * time.Millisecond; c.overflow != nil; pause *= 2 {
		if c.srv.isKnownBroker(c.host) {
			c.srv.overflow.note(c.overflow, atBrokerAddress, true)
			return nil
		}
		if err := c.awaitPlace(time.After(pause)); err != nil {
			return err
		}
	}
	return nil
}

// passOverflow waits until a connection in the overflow may have a request handled.
func (c *conn) passOverflow(h *protocol.RequestHeader) error {
	e := c.overflow
	if e.hasPlace() {
		c.overflow = nil
		return nil
	}
	if e.isBarred() {
		return c.awaitPlace(nil) // ends when the connection is closed
	}
	if h.Key == protocol.SaslHandshake && c.session != nil {
		return nil // a connection that may log in may also re-authenticate
	}
	ofBroker := c.isBrokersRequest(h)
	c.srv.overflow.note(e, actsAsBroker, ofBroker)
	if ofBroker {
		return nil
	}
	return c.awaitPlace(nil)
}

// awaitPlace waits until the connection has its place, and then sets c.overflow to nil. It also returns nil at the timeout.
// It returns errClosed if the connection is refused, or has to end.
func (c *conn) awaitPlace(timeout <-chan time.Time) error {
	e := c.overflow
	for decided := e.decided; ; decided = nil {
		select {
		case <-decided:
		case <-timeout:
			return nil
		case <-c.ctx.Done():
			return errClosed
		case <-c.srv.draining:
			return errClosed
		case <-c.listener.removed:
			return errClosed
		}
		if e.hasPlace() {
			c.overflow = nil
			return nil
		}
		e.refuse() // the next round waits until it has closed the connection
	}
}
