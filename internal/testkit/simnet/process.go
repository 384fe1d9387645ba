package simnet

import (
	"context"
	"errors"
	"net"
	"sync"
)

var errKilled = errors.New("this process was killed")

// Process is a process on a host. A host can have several.
type Process struct {
	n    *Network
	host string

	// Guarded by the network's mutex.
	dead  bool
	conns map[*Conn]bool
}

// Process starts a process on a host and turns the host's power on. If the host had connections when it lost power, their other
// ends now get a reset when they send something.
func (n *Network) Process(host string) *Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.host(host)
	h.off = false
	// h.left has the connections that were open at the power loss. Bytes that arrive on c.in are now answered with a reset on c.out.
	for c := range h.left {
		c.in.refuse(c.out)
	}
	clear(h.left)
	n.signal()
	return &Process{n: n, host: host, conns: map[*Conn]bool{}}
}

// Dial connects to the listener of an address. That takes one round trip. If the link is
// cut or the other host has no power, it waits until ctx ends.
func (p *Process) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := p.n.dial(ctx, p, address)
	if err != nil {
		return nil, err // not c: an interface with a nil pointer is not nil
	}
	return c, nil
}

// Listen returns a listener for an address. The address belongs to this host from now on.
// Connections can be made before Accept is called.
func (p *Process) Listen(address string) (*Listener, error) {
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	if p.dead {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: addr(address), Err: errKilled}
	}
	l := &Listener{process: p, address: address, backlog: make(chan *Conn, 1000), closed: make(chan struct{})}
	p.n.listeners[address] = l
	p.n.hostOf[address] = p.host
	return l, nil
}

// Kill makes the process look dead to the rest of the network. Its goroutines go on, but they cannot send
// anything, and their connections return errors. Bytes that it sent before still arrive, and then
// the other ends get an error.
func (p *Process) Kill() {
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	p.die(func(c *Conn) {
		c.in.close()
		c.out.put(nil, errReset) // the other end reads the reset after the earlier bytes
	})
}

// PowerOff ends the process and turns its host off. The other ends of its connections get no
// error.
func (p *Process) PowerOff() {
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	h := p.n.host(p.host)
	h.off = true
	p.die(func(c *Conn) { h.left[c] = true })
}

// die ends the process. It calls onConn for every connection, to decide what the other end learns.
// Call it with the network's mutex held.
func (p *Process) die(onConn func(*Conn)) {
	p.dead = true
	for address, l := range p.n.listeners {
		if l.process == p {
			delete(p.n.listeners, address)
		}
	}
	for c := range p.conns {
		c.lost = errKilled
		c.in.signal() // wakes a waiting Read, which then returns c.lost
		onConn(c)
	}
	clear(p.conns)
	p.n.signal()
}

// Dead reports whether the process was killed.
func (p *Process) Dead() bool {
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	return p.dead
}

// Listener returns connections in the order in which they were made.
type Listener struct {
	process *Process
	address string
	backlog chan *Conn
	once    sync.Once
	closed  chan struct{}
}

var _ net.Listener = (*Listener)(nil)

// put adds a connection. It returns false if the listener is closed or has too many waiting
// connections.
func (l *Listener) put(c *Conn) bool {
	select {
	case <-l.closed:
		return false
	default:
	}
	select {
	case l.backlog <- c:
		return true
	default:
		return false
	}
}

// Accept waits for a connection. After Close it returns net.ErrClosed.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
	case c := <-l.backlog:
		return c, nil
	}
	return nil, &net.OpError{Op: "accept", Net: network, Addr: l.Addr(), Err: net.ErrClosed}
}

// Close ends all waiting and later calls of Accept, and closes connections that were not accepted.
func (l *Listener) Close() error {
	err := error(&net.OpError{Op: "close", Net: network, Addr: l.Addr(), Err: net.ErrClosed}) // for all calls but the first
	l.once.Do(func() {
		n := l.process.n
		n.mu.Lock()
		if n.listeners[l.address] == l {
			delete(n.listeners, l.address)
		}
		close(l.closed)
		n.mu.Unlock()
		l.closeBacklog()
		err = nil
	})
	return err
}

func (l *Listener) closeBacklog() {
	for {
		select {
		case c := <-l.backlog:
			c.Close()
		default:
			return
		}
	}
}

// Addr returns the address that was given to Listen.
func (l *Listener) Addr() net.Addr { return addr(l.address) }

const network = "simnet"

type addr string

func (addr) Network() string  { return network }
func (a addr) String() string { return string(a) }
