// Package poll lets a test wait for a state that no event announces. It works with the real clock, and in a bubble of
// testing/synctest.
package poll

import (
	"errors"
	"fmt"
	"time"
)

// TB has the methods of *testing.T that this package needs.
type TB interface {
	Helper()
	Fatalf(format string, args ...any)
}

// A Poller repeats a check until it succeeds, or until a limit has passed.
type Poller struct {
	limit    time.Duration
	interval time.Duration
}

const (
	defaultLimit    = time.Minute
	defaultInterval = 10 * time.Millisecond
)

// Within returns a Poller with this limit. It pauses for 10 ms between two checks.
func Within(limit time.Duration) Poller { return Poller{limit: limit, interval: defaultInterval} }

// Every returns a Poller that pauses for interval between two checks. Its limit is one minute.
func Every(interval time.Duration) Poller { return Within(defaultLimit).Every(interval) }

// Every returns a copy of p that pauses for interval between two checks.
func (p Poller) Every(interval time.Duration) Poller {
	p.interval = interval
	return p
}

// Try repeats check until it returns nil. After the limit, it returns the last error of check. That last check begins after
// the limit, so a process that the host has paused does not give up on an old result.
func (p Poller) Try(check func() error) error {
	deadline := time.Now().Add(p.limit)
	for {
		isLast := !time.Now().Before(deadline)
		err := check()
		if err == nil || isLast {
			return err
		}
		time.Sleep(p.interval)
	}
}

var errFalse = errors.New("the condition is false")

// Reaches repeats holds until it returns true. It reports whether that has happened within the limit.
func (p Poller) Reaches(holds func() bool) bool {
	err := p.Try(func() error {
		if !holds() {
			return errFalse
		}
		return nil
	})
	return err == nil
}

// Until repeats holds until it returns true. After the limit, it fails the test. what says what the test waits for.
func (p Poller) Until(t TB, what string, holds func() bool) {
	t.Helper()
	if !p.Reaches(holds) {
		t.Fatalf("%s", p.failure(what))
	}
}

// UntilNil repeats check until it returns nil. After the limit, it fails the test with the last error.
func (p Poller) UntilNil(t TB, what string, check func() error) {
	t.Helper()
	if err := p.Try(check); err != nil {
		t.Fatalf("%s: %v", p.failure(what), err)
	}
}

func (p Poller) failure(what string) string { return fmt.Sprintf("not within %v: %s", p.limit, what) }

// Until is [Poller.Until] with a limit of one minute.
func Until(t TB, what string, holds func() bool) {
	t.Helper()
	Within(defaultLimit).Until(t, what, holds)
}

// UntilNil is [Poller.UntilNil] with a limit of one minute.
func UntilNil(t TB, what string, check func() error) {
	t.Helper()
	Within(defaultLimit).UntilNil(t, what, check)
}
