// Package simnet simulates a network of hosts inside one process, for tests in a
// testing/synctest bubble. Messages take time, links break in one or both directions, connections
// break in the middle of a message, processes are killed, and hosts lose power.
//
// The fate of a connection depends on the network's seed, on the two hosts, on how many
// connections they made before, and on the number of writes. It does not depend on the order in
// which goroutines run. If a test does the same again, the network does the same, too.
package simnet

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Network connects hosts. A host is only a name. The methods are safe for concurrent use and
// start no goroutine.
//
// One mutex guards everything, including connections. No method holds it while it waits.
type Network struct {
	seed uint64

	mu        sync.Mutex
	changed   chan struct{} // closed when a link or a host has changed
	listeners map[string]*Listener
	hostOf    map[string]string // the host of each address that had a listener
	hosts     map[string]*host
	links     map[way]*link
}

// way names one direction between two hosts. It is the key of a link.
type way struct{ from, to string }

// host is the state of a host. It is off from a power loss until a process starts on it.
type host struct {
	off  bool
	left map[*Conn]bool // the ends of the connections that were open at the power loss
}

// link is the state of one direction between two hosts. The methods Cut, Block and Reject set its faults.
type link struct {
	Quality
	cut     bool
	cutAt   time.Time
	blocked bool
	rejects bool
	dialed  int              // the number of dials so far
	streams map[*stream]bool // the directions of connections that run over this link and may still deliver bytes
}

// Quality says how slow and unreliable a link is.
type Quality struct {
	// Delay is the shortest time that a message takes. Jitter is the longest time that it may take
	// in addition.
	Delay, Jitter time.Duration
	// Tears is the probability that a message breaks its connection. Then only a part of the bytes
	// on their way arrives.
	Tears float64
}

// Normal is the default quality.
var Normal = Quality{Delay: 50 * time.Microsecond, Jitter: time.Millisecond}

// New returns a network without hosts.
func New(seed uint64) *Network {
	return &Network{
		seed:      seed,
		changed:   make(chan struct{}),
		listeners: map[string]*Listener{},
		hostOf:    map[string]string{},
		hosts:     map[string]*host{},
		links:     map[way]*link{},
	}
}

// host returns the state of a host, and creates it if necessary. The method link does the same for a link. Call both with mu held.
func (n *Network) host(name string) *host {
	m := n.hosts[name]
	if m == nil {
		m = &host{left: map[*Conn]bool{}}
		n.hosts[name] = m
	}
	return m
}

func (n *Network) link(from, to string) *link {
	l := n.links[way{from, to}]
	if l == nil {
		l = &link{Quality: Normal, streams: map[*stream]bool{}}
		n.links[way{from, to}] = l
	}
	return l
}

// signal wakes the goroutines that wait for a change of the network. Call it with mu held.
func (n *Network) signal() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// Cut stops all messages from one host to another, from now on. Existing connections stay open and get no error, and
// new ones wait.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l := n.link(from, to); !l.cut {
		l.cut = true
		l.cutAt = time.Now()
	}
}

// Mend ends a Cut. The stopped messages arrive after a delay, as if they were sent again.
func (n *Network) Mend(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.link(from, to)
	if !l.cut {
		return
	}
	l.cut = false
	for s := range l.streams {
		s.sendAgain()
	}
	n.signal()
}

// Block keeps one host from connecting to another, like a firewall. The connections that it has made break, and
// new ones wait. Connections that the other host makes still work.
func (n *Network) Block(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).blocked = true
	// A connection has a stream in each direction, and fromDialer marks the one that the dialing end writes. Break both streams of
	// each connection that was dialed by the blocked host.
	for s := range n.link(from, to).streams {
		if s.fromDialer {
			s.tear()
		}
	}
	for s := range n.link(to, from).streams {
		if !s.fromDialer {
			s.tear()
		}
	}
}

// Unblock ends a Block.
func (n *Network) Unblock(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).blocked = false
	n.signal()
}

// ErrRejected is the error of a Dial after Reject. It is neither a refusal nor a timeout.
var ErrRejected = errors.New("authentication failed")

// Reject makes new connections from one host to another fail, like an expired certificate. Existing ones stay.
func (n *Network) Reject(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).rejects = true
}

// Admit ends a Reject.
func (n *Network) Admit(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).rejects = false
}

// SetQuality sets the quality of the link from one host to another, from now on.
func (n *Network) SetQuality(from, to string, q Quality) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).Quality = q
}

// Clear ends all faults of links and gives them the default quality.
func (n *Network) Clear() {
	n.mu.Lock()
	ways := make([]way, 0, len(n.links))
	for w, l := range n.links {
		l.Quality = Normal
		l.blocked = false
		l.rejects = false
		ways = append(ways, w)
	}
	n.signal()
	n.mu.Unlock()
	for _, w := range ways {
		n.Mend(w.from, w.to)
	}
}

// Tear breaks all connections between two hosts. Of the bytes on their way, a random part
// arrives first.
func (n *Network) Tear(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range []way{{a, b}, {b, a}} {
		for s := range n.link(w.from, w.to).streams {
			s.tear()
		}
	}
}

// random returns the source of random numbers for one direction of the nth connection between two hosts. dialer is true for the
// direction in which the dialing end writes. The result depends only on the arguments and the network's seed. The generator takes
// two numbers: a hash of that seed and the hosts' names, and a combination of nth and dialer.
func (n *Network) random(w way, nth int, dialer bool) *rand.Rand {
	h := n.seed
	for _, s := range []string{w.from, "\x00", w.to} {
		for i := range len(s) {
			h = (h ^ uint64(s[i])) * 0x100000001b3 // FNV-1a
		}
	}
	which := uint64(nth) << 1
	if dialer {
		which++
	}
	return rand.New(rand.NewPCG(h, which))
}

// dial connects a process to the listener of an address.
func (n *Network) dial(ctx context.Context, p *Process, address string) (*Conn, error) {
	fail := func(err error) error {
		return &net.OpError{Op: "dial", Net: network, Addr: addr(address), Err: err}
	}
	n.mu.Lock()
	to, ok := n.hostOf[address]
	if !ok {
		n.mu.Unlock()
		return nil, fail(fmt.Errorf("no such host"))
	}
	there, back := way{p.host, to}, way{to, p.host}
	nth := n.link(there.from, there.to).dialed
	n.link(there.from, there.to).dialed++
	const dialerWrites, listenerWrites = true, false
	rnd := n.random(there, nth, dialerWrites)
	n.mu.Unlock()

	// Simulate the handshake: one message to the listener's host, and its response.
	for _, w := range []way{there, back} {
		if err := n.cross(ctx, p, w, w == there, rnd); err != nil {
			return nil, fail(err)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	switch {
	case p.dead:
		return nil, fail(errKilled)
	case n.host(to).off:
		return nil, fail(syscall.ETIMEDOUT)
	case n.link(there.from, there.to).blocked: // Block was called after the first message had passed
		return nil, fail(syscall.ETIMEDOUT)
	case l == nil:
		return nil, fail(syscall.ECONNREFUSED)
	case n.link(there.from, there.to).rejects:
		return nil, fail(ErrRejected)
	}
	near, far := n.connect(p, l.process, there, rnd, n.random(back, nth, listenerWrites)) // the dialer's end, and the listener's
	queued := l.put(far)
	if !queued {
		near.end(net.ErrClosed)
		far.end(net.ErrClosed)
		return nil, fail(syscall.ECONNREFUSED)
	}
	return near, nil
}

// cross simulates one message of a handshake. It waits until the way is open, and then for the message's delay. first is true for
// the dialer's message, which is the only one that a Block stops.
func (n *Network) cross(ctx context.Context, p *Process, w way, first bool, rnd *rand.Rand) error {
	delay := time.Duration(-1)
	for {
		n.mu.Lock()
		l := n.link(w.from, w.to)
		blocked := first && l.blocked
		open := !l.cut && !blocked && !n.host(w.to).off
		dead := p.dead
		changed := n.changed
		if delay < 0 { // draw it only once, so that the later random numbers do not depend on how often the loop wakes
			delay = l.delay(rnd)
		}
		n.mu.Unlock()
		if dead {
			return errKilled
		}
		if open {
			return async.Sleep(ctx, delay)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (q *Quality) delay(rnd *rand.Rand) time.Duration {
	return q.Delay + time.Duration(rnd.Int64N(int64(q.Jitter)+1))
}
