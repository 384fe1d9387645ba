package session

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// Limits of the pause after all servers have been tried without success. After a lost
// connection the client tries the next server without a pause, because the session soon
// expires and another server is probably alive.
const (
	minPause = 50 * time.Millisecond
	maxPause = time.Second
)

// serverList returns the addresses of an ensemble in turn. The order is shuffled once, so
// that the clients of a failed server spread over the others. One goroutine owns it.
//
// A host name may stand for several servers, and its addresses may change. So each name is
// resolved again whenever it is its turn, and all its addresses are tried before the next
// name.
type serverList struct {
	servers   []string // as configured
	resolve   func(ctx context.Context, host string) ([]string, error)
	nextIndex int
	attempts  int                 // servers tried since the last successful connection
	resolved  map[string][]string // last known addresses of each server
	remaining []target            // addresses of the current server that are not tried yet
	last      target              // the address that next has returned last
	refusing  map[string]bool     // the addresses that have refused a connection since the last attempt with another result
}

// target is a configured server, with one of the addresses to which its name resolves.
type target struct {
	server  string
	address string
}

func (t target) String() string {
	if t.server == t.address {
		return t.server
	}
	return fmt.Sprintf("%s (%s)", t.server, t.address)
}

func newServerList(cfg Config) *serverList {
	l := &serverList{servers: slices.Clone(cfg.Servers), resolve: cfg.Resolve, resolved: map[string][]string{}, refusing: map[string]bool{}}
	rand.Shuffle(len(l.servers), func(i, j int) { l.servers[i], l.servers[j] = l.servers[j], l.servers[i] })
	return l
}

// next returns the address to try, and the timeout for the attempt. The parameter session is the session timeout.
func (l *serverList) next(ctx context.Context, session time.Duration) (target, time.Duration) {
	if len(l.remaining) == 0 {
		server := l.servers[l.nextIndex]
		l.nextIndex = (l.nextIndex + 1) % len(l.servers)
		l.attempts++
		l.lookUp(ctx, server, l.attemptTimeout(session))
	}
	l.last = l.remaining[0]
	l.remaining = l.remaining[1:]
	return l.last, l.attemptTimeout(session)
}

// lookUp fills l.remaining with the addresses of a server. If the name cannot be resolved, it uses the last known addresses.
func (l *serverList) lookUp(ctx context.Context, server string, timeout time.Duration) {
	if host, port, err := net.SplitHostPort(server); err == nil && l.resolve != nil {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if hosts, err := l.resolve(ctx, host); err == nil && len(hosts) > 0 {
			addresses := make([]string, len(hosts))
			for i, host := range hosts {
				addresses[i] = net.JoinHostPort(host, port)
			}
			rand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
			l.resolved[server] = addresses
		}
	}
	for _, address := range l.addressesOf(server) {
		l.remaining = append(l.remaining, target{server, address})
	}
	// The address that was used last has just failed, so move it to the end.
	if i := slices.Index(l.remaining, l.last); i >= 0 {
		l.remaining = append(slices.Delete(l.remaining, i, i+1), l.last)
	}
}

// addressesOf returns the last known addresses of a server. Without any, it returns the name, and the dialer reports what is wrong
// with that.
func (l *serverList) addressesOf(server string) []string {
	if addresses := l.resolved[server]; len(addresses) > 0 {
		return addresses
	}
	return []string{server}
}

func (l *serverList) recordResult(err error) {
	if _, refused := errors.AsType[refusedError](err); refused {
		l.refusing[l.last.address] = true
	} else {
		clear(l.refusing)
	}
}

// allRefuse reports whether the latest attempts were all refused, and have covered each address of each server.
func (l *serverList) allRefuse() bool {
	for _, server := range l.servers {
		for _, address := range l.addressesOf(server) {
			if !l.refusing[address] {
				return false
			}
		}
	}
	return true
}

// succeeded is called after a server has responded. It resets the pauses, and drops the remaining addresses, which could be
// out of date by the time of the next attempt.
func (l *serverList) succeeded() {
	l.attempts = 0
	l.remaining = nil
}

// pause waits before the next attempt if all servers have failed since the last success.
// The pause doubles with each round. Up to half of it is random, so that the clients of an
// ensemble do not all reconnect at the same time.
func (l *serverList) pause(ctx context.Context) {
	roundComplete := len(l.remaining) == 0 && l.attempts > 0 && l.attempts%len(l.servers) == 0
	if !roundComplete {
		return
	}
	rounds := l.attempts / len(l.servers)
	pause := backoff.Policy{First: minPause, Max: maxPause}.After(rounds)
	pause = pause/2 + rand.N(pause/2+1)
	async.Sleep(ctx, pause)
}

// attemptTimeout limits one lookup, or one connect with its handshake. It divides half of the session timeout among all addresses,
// so that the session does not expire while the client waits for dead servers.
func (l *serverList) attemptTimeout(session time.Duration) time.Duration {
	addresses := 0
	for _, server := range l.servers {
		addresses += len(l.addressesOf(server))
	}
	const shortest = 100 * time.Millisecond
	return max(session/2/time.Duration(addresses), shortest)
}
