// Package authlimit limits how many passwords the clients of the HTTP port can guess.
package authlimit

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

const (
	// Window is the time in which failures are counted.
	Window = time.Minute
	// MaxPerAddress is the most failures that one address may have in a Window.
	MaxPerAddress = 10
	// maxTotal is the most failures that all addresses together may have in a Window. It does not apply to addresses that have
	// authenticated lately. Otherwise an attacker could lock out a regular client, such as Prometheus.
	maxTotal = 200

	rememberFor   = time.Hour // how long an address counts as having authenticated lately
	maxRemembered = 1000      // how many such addresses are remembered
)

// ErrTooManyFailures means that the password was not checked.
var ErrTooManyFailures = errors.New("too many failed authentications")

// Limit counts failed authentications. It is no budget.Rate, because only the end of an attempt shows whether it counts.
// The zero value is ready, and safe for concurrent use.
type Limit struct {
	mu        sync.Mutex
	began     time.Time // when the current window began
	total     tally
	byAddress map[netip.Prefix]tally
	succeeded map[netip.Prefix]time.Time // when each address last authenticated
	changed   chan struct{}              // closed when an attempt ends; nil if nobody waits
}

// tally counts attempts. A limit applies to the sum of both fields, so parallel attempts do not allow more guesses.
type tally struct{ failed, running int }

// Result is how an attempt ended.
type Result int

const (
	Failed    Result = iota // the user name or the password is wrong
	Succeeded               // both are right
	Unchecked               // the broker could not check them
)

// Begin admits an attempt of the client at host:port. The caller checks the password, and then calls end once.
//
// If the failures have reached a limit, Begin returns ErrTooManyFailures. If the limit would be reached should all running
// attempts fail, Begin first waits for the outcome of those attempts.
func (l *Limit) Begin(ctx context.Context, client string) (end func(Result), err error) {
	address := addressOf(client)
	for {
		wait, err := l.admit(address)
		if err != nil {
			return nil, err
		}
		if wait == nil {
			return func(r Result) { l.end(address, r) }, nil
		}
		if err := async.Wait(ctx, wait); err != nil {
			return nil, err
		}
	}
}

// addressOf returns what counts as one address. An IPv6 host usually has a whole /64 network.
func addressOf(client string) netip.Prefix {
	hostPort, _ := netip.ParseAddrPort(client) // all clients without an IP address share the zero address
	ip := hostPort.Addr().Unmap()
	bits := 64
	if ip.Is4() {
		bits = 32
	}
	prefix, _ := ip.Prefix(bits) // cannot fail, because the address has at least that many bits
	return prefix
}

// admit counts a new running attempt. If the failed and the running attempts together have reached a limit, it instead returns a
// channel on which the caller waits before it tries again.
func (l *Limit) admit(address netip.Prefix) (wait <-chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.began) >= Window {
		l.beginWindow(now)
	}
	own, total := l.byAddress[address], l.total
	if _, known := l.succeeded[address]; known {
		total = tally{} // maxTotal does not apply to this address
	}
	switch {
	case own.failed >= MaxPerAddress, total.failed >= maxTotal:
		return nil, ErrTooManyFailures
	case own.failed+own.running >= MaxPerAddress, total.failed+total.running >= maxTotal:
		if l.changed == nil {
			l.changed = make(chan struct{})
		}
		return l.changed, nil
	}
	own.running++
	l.total.running++
	l.byAddress[address] = own
	return nil, nil
}

// beginWindow forgets all failures, and the successes older than rememberFor. It also creates the maps, in the first call of
// admit. The caller holds mu.
func (l *Limit) beginWindow(now time.Time) {
	running, succeeded := map[netip.Prefix]tally{}, map[netip.Prefix]time.Time{}
	for address, t := range l.byAddress {
		if t.running > 0 {
			running[address] = tally{running: t.running}
		}
	}
	for address, at := range l.succeeded {
		if now.Sub(at) < rememberFor {
			succeeded[address] = at
		}
	}
	l.began = now
	l.total.failed = 0
	l.byAddress = running
	l.succeeded = succeeded
}

func (l *Limit) end(address netip.Prefix, r Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.byAddress[address]
	own.running--
	l.total.running--
	_, known := l.succeeded[address]
	switch {
	case r == Failed:
		own.failed++
		l.total.failed++
	case r == Succeeded && (known || len(l.succeeded) < maxRemembered):
		l.succeeded[address] = time.Now()
	}
	l.byAddress[address] = own
	if own == (tally{}) {
		delete(l.byAddress, address)
	}
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}
