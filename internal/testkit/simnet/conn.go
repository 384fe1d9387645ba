package simnet

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"time"
)

var errReset error = syscall.ECONNRESET

// Conn is one end of a connection. Writes never wait, because the buffer has no limit.
type Conn struct {
	n             *Network
	process       *Process
	in, out       *stream // the two directions; each queues bytes with their simulated times of arrival
	local, remote addr

	// Guarded by the network's mutex.
	lost                        error // why this end cannot be used any more
	readDeadline, writeDeadline time.Time
}

var _ net.Conn = (*Conn)(nil)

// connect makes a connection between two processes, and returns the dialer's end (near) and the listener's end (far). w names the
// two hosts. Each direction has its own source of random delays and faults (there, back). Call it with mu held.
func (n *Network) connect(from, to *Process, w way, there, back *rand.Rand) (near, far *Conn) {
	outgoing := newStream(n.link(w.from, w.to), there)
	incoming := newStream(n.link(w.to, w.from), back)
	outgoing.fromDialer = true
	near = &Conn{n: n, process: from, in: incoming, out: outgoing, local: addr(w.from), remote: addr(w.to)}
	far = &Conn{n: n, process: to, in: outgoing, out: incoming, local: addr(w.to), remote: addr(w.from)}
	from.conns[near] = true
	to.conns[far] = true
	return near, far
}

// Read waits until bytes arrive. After the last bytes, it returns io.EOF if the other end closed
// the connection, and ECONNRESET (wrapped) if the connection broke.
func (c *Conn) Read(b []byte) (int, error) {
	for {
		c.n.mu.Lock()
		n, due, err := c.read(b, time.Now())
		changed := c.in.changed
		c.n.mu.Unlock()
		if n > 0 || err != nil || len(b) == 0 { // a read into an empty buffer does not wait
			return n, err
		}
		if due.IsZero() {
			<-changed
			continue
		}
		timer := time.NewTimer(time.Until(due))
		select {
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// read returns the bytes that have arrived. If there are none, due is the time to look again; the
// zero time means to wait for a change.
func (c *Conn) read(b []byte, now time.Time) (n int, due time.Time, err error) {
	switch {
	case c.lost != nil:
		return 0, due, c.opError("read", c.lost)
	case passed(c.readDeadline, now):
		return 0, due, c.opError("read", os.ErrDeadlineExceeded)
	}
	n, due, err = c.in.take(b, now)
	if err != nil && err != io.EOF {
		err = c.opError("read", err)
	}
	deadlineComesFirst := !c.readDeadline.IsZero() && c.readDeadline.Before(due)
	if due.IsZero() || deadlineComesFirst {
		due = c.readDeadline
	}
	return n, due, err
}

// Write sends all of b. It returns an error if this end has learned that the connection has ended.
func (c *Conn) Write(b []byte) (int, error) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	now := time.Now()
	switch {
	case c.lost != nil:
		return 0, c.opError("write", c.lost)
	case passed(c.writeDeadline, now):
		return 0, c.opError("write", os.ErrDeadlineExceeded)
	case c.in.over(now): // the other end's close, or a reset, has arrived
		return 0, c.opError("write", syscall.EPIPE)
	}
	c.out.send(b, c.in) // needs c.in because a send may break both directions
	return len(b), nil
}

// Close ends the connection. Bytes that were written before still arrive.
func (c *Conn) Close() error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.lost != nil {
		return c.opError("close", c.lost)
	}
	c.end(net.ErrClosed)
	return nil
}

// end closes the connection. why is the error of later calls. Call it with the network's mutex
// held.
func (c *Conn) end(why error) {
	c.lost = why
	c.in.close()
	c.out.put(nil, io.EOF) // the other end reads io.EOF after the bytes that are on their way
	delete(c.process.conns, c)
}

func (c *Conn) LocalAddr() net.Addr  { return c.local }
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

func (c *Conn) SetDeadline(t time.Time) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.readDeadline = t
	c.writeDeadline = t
	c.in.signal() // a waiting Read must see the new deadline
	return nil
}

func (c *Conn) SetReadDeadline(t time.Time) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.readDeadline = t
	c.in.signal()
	return nil
}

func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.writeDeadline = t
	return nil
}

func passed(deadline, now time.Time) bool { return !deadline.IsZero() && !deadline.After(now) }

func (c *Conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: network, Source: c.local, Addr: c.remote, Err: err}
}
