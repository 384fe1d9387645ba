package zkmeta

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

// TestListener checks that each notification is applied once, also after a lost session, and that
// everything is loaded again if one was deleted too early.
func TestListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		f := fixtureOn(t, server)
		f.ctx = context.Background()
		node := ChangesNode{Path: "/things/changes", Prefix: "change_"}
		notify := func(text string) { t.Helper(); f.ok(f.admin.tree.notify(f.ctx, node, []byte(text))) }
		notify("before")

		var mu sync.Mutex
		var did []string
		var failure error
		do := func(what ...string) error {
			mu.Lock()
			defer mu.Unlock()
			did = append(did, what...)
			return failure
		}
		failWith := func(err error) {
			mu.Lock()
			defer mu.Unlock()
			failure = err
		}
		done := func() (list []string) {
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			list, did = did, nil
			return list
		}
		zk, err := session.New(session.Config{Servers: []string{"zk:1"}, SessionTimeout: 6 * time.Second, Dial: f.relay.Dial})
		f.ok(err)
		listener := NewListener(New(zk).tree.changes(node), ListenerConfig{
			Load: func(context.Context) error { return do("load") },
			Apply: func(_ context.Context, notifications []Notification) error {
				if len(notifications) == 0 {
					return do("apply")
				}
				var all []string
				for _, n := range notifications {
					all = append(all, string(n.Data))
				}
				return do(all...)
			},
			Log: slog.New(slog.DiscardHandler),
		})
		zk.OnSession(listener.OnSession)
		f.ok(zk.Start(f.ctx))
		expect := func(want ...string) {
			t.Helper()
			if did := done(); !slices.Equal(did, want) {
				t.Errorf("the listener did %q, want %q", did, want)
			}
		}
		offline := func(act func()) {
			f.relay.Refuse(true)
			f.relay.Cut()
			act()
			time.Sleep(time.Minute)
			f.relay.Refuse(false)
			time.Sleep(time.Minute)
		}

		aFailure := errors.New("a failure")
		failWith(aFailure)
		if err := listener.Start(f.ctx); !errors.Is(err, aFailure) {
			t.Errorf("Start returned %v", err)
		}
		failWith(nil)
		f.ok(listener.Start(f.ctx))
		expect("load", "load")
		notify("a")
		expect("a")
		f.put(node.Path+"/junk", nil)
		notify("b")
		expect("b")

		listener.Again()
		expect("apply")

		failWith(aFailure)
		notify("c")
		expect("c")
		failWith(nil)
		time.Sleep(retryAfter)
		expect("c")

		offline(func() { notify("d") })
		expect("d")
		offline(func() { notify("e"); f.ok(f.admin.ensureGone(f.ctx, node.Path+"/change_0000000006")) })
		expect("load")
		f.ok(f.admin.ensureGone(f.ctx, node.Path))
		time.Sleep(time.Second)
		notify("f")
		done() // the parent is new, so the listener has loaded everything, once or twice
		notify("g")
		expect("g")
		f.ok(listener.Stop(f.ctx))
		f.ok(zk.Stop(f.ctx))
	})
}
