package session

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/security/sasl"
)

func refuseDial(context.Context) error { return syscall.ECONNREFUSED }

func dropDial(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// countSilent lets 20 s pass after the first 2 s, and counts at how many of 200 moments the client takes ZooKeeper for silent.
func countSilent(c *Client) (silent int) {
	time.Sleep(2 * time.Second)
	for range 200 {
		time.Sleep(100 * time.Millisecond)
		if c.SilentFor(time.Second) {
			silent++
		}
	}
	return silent
}

// startFailing starts a client whose dials all fail.
func startFailing(t *testing.T, cfg Config, dial func(ctx context.Context, address string) error) *Client {
	cfg.ConnectTimeout = time.Hour
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) { return nil, dial(ctx, address) }
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	go c.Start(t.Context()) // it stops the client when the test ends
	return c
}

// Refusals show that ZooKeeper is down only if they come from all of its addresses.
func TestOneRefusalIsNoAnswer(t *testing.T) {
	unreachable := func(context.Context) error { return syscall.EHOSTUNREACH }
	threeAddresses := func(context.Context, string) ([]string, error) { return []string{"a", "b", "c"}, nil }
	for layout, cfg := range map[string]Config{
		"three servers": {Servers: []string{"a:1", "b:1", "c:1"}},
		"one name":      {Servers: []string{"all:1"}, Resolve: threeAddresses},
	} {
		for name, c := range map[string]struct {
			last   func(context.Context) error
			silent int
		}{"refuses": {refuseDial, 0}, "is silent": {dropDial, 200}, "is unreachable": {unreachable, 200}} {
			t.Run(fmt.Sprint(layout, ", the last ", name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					client := startFailing(t, cfg, func(ctx context.Context, address string) error {
						if address == "c:1" {
							return c.last(ctx)
						}
						return refuseDial(ctx)
					})
					if got := countSilent(client); got != c.silent {
						t.Errorf("ZooKeeper counts as silent at %d moments, want %d", got, c.silent)
					}
				})
			})
		}
	}
}

// ZooKeeper may start again while the client is cut off. So an old refusal does not count while the next dial hangs.
func TestOldRefusalIsNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isCut atomic.Bool
		c := startFailing(t, Config{Servers: []string{"a:1"}}, func(ctx context.Context, _ string) error {
			if isCut.Load() {
				return dropDial(ctx)
			}
			return refuseDial(ctx)
		})
		time.Sleep(time.Minute)
		isCut.Store(true)
		if got := countSilent(c); got != 200 {
			t.Errorf("ZooKeeper counts as silent at %d moments, want all 200", got)
		}
	})
}

func TestRefusalOfTheKDCIsNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Servers: []string{"a:1"}}
		cfg.SASL = func(ctx context.Context, _, _ string) (sasl.Client, error) { return nil, refuseDial(ctx) }
		c := startFailing(t, cfg, func(context.Context, string) error { return errors.New("not dialed") })
		if got := countSilent(c); got != 200 {
			t.Errorf("ZooKeeper counts as silent at %d moments, want all 200", got)
		}
	})
}
