package harness

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// Link forwards connections to one address of a server. A test can cut it like a network:
// connections are not refused, but no data arrives until the link is healed.
//
// A link to the brokers' internal listener can also be cut for a single broker. And it refuses connections while its
// server does, because brokers take only a refusal as the sign of a crash.
type Link struct {
	Addr string // host:port where the link listens

	t      TB
	server string
	linkOptions

	mu      sync.Mutex
	changed sync.Cond // signals changes of the fields below
	whole   bool
	without map[int]direction // what is cut for single brokers
	ended   bool
	conns   map[net.Conn]struct{}

	listening sync.Mutex   // is taken before mu
	listener  net.Listener // nil while the link refuses connections

	delay    atomic.Int64
	rate     atomic.Int64 // bytes per second; 0 means no limit
	received atomic.Int64 // bytes that clients have received

	running sync.WaitGroup
}

type linkOptions struct {
	caller    func(net.Conn) int // returns the broker that has opened a connection, or nobody; may be nil
	refuses   bool               // refuse connections while the server does
	onRequest func()             // is called before data goes to the server; may be nil
}

// direction is a set of the two directions of a connection.
type direction int

const (
	requests direction = 1 << iota
	responses
)

// StartLink creates a link to the server at an address. The server may start later. The link
// ends with the test.
func StartLink(t TB, server string) *Link {
	t.Helper()
	return startLink(t, server, linkOptions{})
}

func startLink(t TB, server string, o linkOptions) *Link {
	t.Helper()
	l := &Link{
		Addr: fmt.Sprintf("127.0.0.1:%d", FreePort(t)), t: t, server: server, linkOptions: o,
		whole: true, without: map[int]direction{}, conns: map[net.Conn]struct{}{},
	}
	l.changed.L = &l.mu
	l.listenIfDue()
	t.Cleanup(func() {
		l.change(func() { l.ended = true })
		l.listening.Lock()
		if l.listener != nil {
			l.listener.Close()
		}
		l.listening.Unlock()
		l.Reset()
		l.running.Wait()
	})
	l.running.Go(l.awaitServer)
	return l
}

// mustRefuse reports whether the link must pass on a refusal of its server. A cut link passes on nothing.
func (l *Link) mustRefuse() bool {
	l.mu.Lock()
	whole := l.whole
	l.mu.Unlock()
	return l.refuses && whole && refuses(l.server)
}

func refuses(address string) bool {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// refuseIfDue stops listening until the server listens again.
func (l *Link) refuseIfDue() {
	l.listening.Lock()
	defer l.listening.Unlock()
	if l.listener != nil && l.mustRefuse() {
		l.listener.Close()
		l.listener = nil
		l.running.Go(l.awaitServer)
	}
}

func (l *Link) awaitServer() {
	for !l.listenIfDue() {
		time.Sleep(50 * time.Millisecond)
	}
}

// listenIfDue ends the refusals if the server listens. It returns false if they go on.
func (l *Link) listenIfDue() bool {
	l.listening.Lock()
	defer l.listening.Unlock()
	l.mu.Lock()
	ended := l.ended
	l.mu.Unlock()
	if l.listener != nil || ended {
		return true
	}
	if l.mustRefuse() {
		return false
	}
	var listener net.Listener
	var err error
	// A new child process has copies of all sockets until it runs its program.
	poll.Within(10 * time.Second).Reaches(func() bool {
		listener, err = net.Listen("tcp", l.Addr)
		return !errors.Is(err, syscall.EADDRINUSE)
	})
	if err != nil {
		l.t.Errorf("the link to %s: %v", l.server, err)
		return true
	}
	l.listener = listener
	l.running.Go(func() { l.accept(listener) })
	return true
}

// Cut stops all data on the link.
func (l *Link) Cut() { l.change(func() { l.whole = false }) }

// cutFrom stops data on the connections that one broker opens.
func (l *Link) cutFrom(broker int, d direction) { l.change(func() { l.without[broker] |= d }) }

// Delay makes all data wait for at least this time, in each direction.
func (l *Link) Delay(d time.Duration) { l.delay.Store(int64(d)) }

// Limit slows each connection down to a number of bytes per second, in each direction. 0 ends that.
func (l *Link) Limit(bytesPerSecond int64) { l.rate.Store(bytesPerSecond) }

// Heal reverts Cut. Connections continue unless one side has closed them.
func (l *Link) Heal() { l.change(func() { l.whole = true }) }

// healFrom reverts cutFrom.
func (l *Link) healFrom(broker int) { l.change(func() { delete(l.without, broker) }) }

// Reset closes all current connections.
func (l *Link) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		c.Close()
	}
}

func (l *Link) inUse() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns) > 0
}

func (l *Link) change(what func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	what()
	l.changed.Broadcast()
}

// nobody is the id of a client that is not known to be a broker.
const nobody = -1

// wait returns when data from a broker, or from another client, may pass. It returns false if
// the link has ended.
func (l *Link) wait(who int, d direction) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for (!l.whole || l.without[who]&d != 0) && !l.ended {
		l.changed.Wait()
	}
	return !l.ended
}

func (l *Link) accept(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		l.running.Go(func() { l.serve(client) })
	}
}

// serve connects a client to the server as soon as the link is not cut.
func (l *Link) serve(client net.Conn) {
	if !l.keep(client) {
		return
	}
	defer l.drop(client)
	who := nobody
	if l.caller != nil {
		who = l.caller(client)
	}
	first := make([]byte, 1) // a reset before the client's first write could fail its dial instead
	if _, err := client.Read(first); err != nil || !l.wait(who, requests) {
		return
	}
	server, err := net.Dial("tcp", l.server)
	if err != nil {
		l.refuseIfDue()
		client.(*net.TCPConn).SetLinger(0) // reset the connection, as if the server's machine were gone
		return
	}
	if !l.keep(server) {
		return
	}
	defer l.drop(server)
	if _, err := server.Write(first); err != nil {
		return
	}
	var answers sync.WaitGroup
	answers.Go(func() { l.pass(client, server, who, responses) })
	l.pass(server, client, who, requests)
	answers.Wait()
}

// keep registers a connection for Reset. If the link has ended, it closes the connection.
func (l *Link) keep(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		c.Close()
		return false
	}
	l.conns[c] = struct{}{}
	return true
}

func (l *Link) drop(c net.Conn) {
	c.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

// pass forwards data until one side closes its connection. Then it closes the other one.
func (l *Link) pass(to, from net.Conn, who int, d direction) {
	defer to.Close()
	defer from.Close()
	buffer := make([]byte, 64<<10)
	var busyUntil time.Time
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			time.Sleep(time.Duration(l.delay.Load()))
			busyUntil = l.pace(busyUntil, n)
			if !l.wait(who, d) {
				return
			}
			if d == requests && l.onRequest != nil {
				l.onRequest()
			}
			if _, err := to.Write(buffer[:n]); err != nil {
				return
			}
			if d == responses {
				l.received.Add(int64(n))
			}
		}
		if err != nil {
			l.wait(who, d) // a cut link delays the end of a connection, too
			return
		}
	}
}

// pace waits until the limit lets bytes pass, after earlier ones that took until busyUntil. It returns the new value.
func (l *Link) pace(busyUntil time.Time, bytes int) time.Time {
	rate := l.rate.Load()
	if rate == 0 {
		return busyUntil
	}
	earliest := time.Now().Add(-20 * time.Millisecond) // a connection makes up for a late wake-up, but not for an idle time
	if busyUntil.Before(earliest) {
		busyUntil = earliest
	}
	busyUntil = busyUntil.Add(time.Duration(bytes) * time.Second / time.Duration(rate))
	time.Sleep(time.Until(busyUntil))
	return busyUntil
}
