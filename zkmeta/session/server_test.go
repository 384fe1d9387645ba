package session_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// These tests run against a real server: the embedded one, or the one in ZOOKEEPER_CONNECT.

// connect starts a client that reaches s with dial. It stops when the test ends.
func connect(t *testing.T, s *zkmetatest.Server, dial zkmetatest.Dial, listen func(session.Event)) *session.Client {
	t.Helper()
	c, err := session.New(config(s, dial))
	if err != nil {
		t.Fatal(err)
	}
	if listen != nil {
		c.OnSession(listen)
	}
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(context.Background()); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	return c
}

func config(s *zkmetatest.Server, dial zkmetatest.Dial) session.Config {
	return session.Config{Servers: []string{"zk:2181"}, Chroot: s.Chroot, SessionTimeout: 6 * time.Second, Dial: dial}
}

// newRelay starts a relay to s. It is closed after the clients that are started later.
func newRelay(t *testing.T, s *zkmetatest.Server) *zkmetatest.Relay {
	relay := zkmetatest.NewRelay(s.Dial)
	t.Cleanup(relay.Close)
	return relay
}

// bounded returns a context that ends a hanging test.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func must(t *testing.T, r session.Result, err error) session.Result {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestOperations(t *testing.T) {
	s := zkmetatest.Start(t)
	c := connect(t, s, s.Dial, nil)
	ctx := bounded(t)
	do := func(op session.Op) (session.Result, error) { return c.Do1(ctx, 0, op) }

	for path, data := range map[string][]byte{"/null": nil, "/empty": {}, "/data": []byte("x")} {
		r, err := do(session.Create(path, data, session.Persistent))
		if r = must(t, r, err); r.Path != path {
			t.Errorf("created %q, want %q", r.Path, path)
		}
		r, err = do(session.Get(path, nil))
		if r = must(t, r, err); (r.Data == nil) != (data == nil) || !bytes.Equal(r.Data, data) || r.Stat.Version != 0 {
			t.Errorf("%s has data %#v with version %d, want %#v with version 0", path, r.Data, r.Stat.Version, data)
		}
	}
	r, err := do(session.Set("/data", nil, 0))
	if r = must(t, r, err); r.Stat.Version != 1 {
		t.Errorf("version %d after the first change, want 1", r.Stat.Version)
	}
	if r, err := do(session.Get("/data", nil)); err != nil || r.Data != nil {
		t.Errorf("data %#v, error %v after a change to null; want null", r.Data, err)
	}
	r, err = do(session.Create("/null/s-", nil, session.PersistentSequential))
	if r = must(t, r, err); r.Path != "/null/s-0000000000" {
		t.Errorf("created %q, want /null/s-0000000000", r.Path)
	}
	r, err = do(session.Children("/null", nil))
	if r = must(t, r, err); !slices.Equal(r.Children, []string{"s-0000000000"}) || r.Stat.NumChildren != 1 {
		t.Errorf("children %v, want s-0000000000", r.Children)
	}
	for _, tt := range []struct {
		op   session.Op
		want error
	}{
		{session.Create("/null", nil, session.Persistent), session.ErrNodeExists},
		{session.Create("/no/node", nil, session.Persistent), session.ErrNoNode},
		{session.Get("/no", nil), session.ErrNoNode},
		{session.Exists("/no", nil), session.ErrNoNode},
		{session.Set("/data", nil, 0), session.ErrBadVersion},
		{session.Delete("/data", 0), session.ErrBadVersion},
		{session.Delete("/null", session.AnyVersion), session.ErrNotEmpty},
		{session.Multi(session.Create("/m", nil, session.Persistent), session.Check("/data", 9)), session.ErrBadVersion},
		{session.Exists("/m", nil), session.ErrNoNode},
	} {
		if _, err := do(tt.op); !errors.Is(err, tt.want) {
			t.Errorf("%+v: %v, want %v", tt.op, err, tt.want)
		}
	}
	r, err = do(session.Multi(session.Create("/e", nil, session.Ephemeral), session.Set("/e", []byte("x"), 0), session.Delete("/empty", 0), session.Check("/data", 1)))
	r = must(t, r, err)
	if st := r.Multi[1].Stat; r.Multi[0].Path != "/e" || st.Version != 1 || st.Czxid != st.Mzxid || session.ID(st.EphemeralOwner) != c.SessionID() {
		t.Errorf("multi returned %+v; want /e, version 1 and this session as the owner", r.Multi)
	}
	if _, err := do(session.Sync("/")); err != nil {
		t.Errorf("sync: %v", err)
	}
}

// TestLostResponses checks two cases. If a response is lost, the result is that of the second
// copy of the write, and is marked as resent. If a request is lost, the write is simply
// done later.
func TestLostResponses(t *testing.T) {
	s := zkmetatest.Start(t)
	relay := newRelay(t, s)
	c := connect(t, s, relay.Dial, nil)
	ctx := bounded(t)
	write := func(lose func(func(zkproto.Op) bool), op session.Op) (session.Result, error) {
		rule, _ := zkmetatest.Nth(0)
		lose(rule)
		defer lose(nil)
		return c.Do1(ctx, 0, op)
	}
	for _, tt := range []struct {
		op   session.Op
		want error // of the second copy
	}{
		{session.Create("/a", []byte("1"), session.Persistent), session.ErrNodeExists},
		{session.Set("/a", []byte("2"), 0), session.ErrBadVersion},
		{session.Multi(session.Check("/a", 1), session.Set("/a", []byte("3"), 1)), session.ErrBadVersion},
		{session.Delete("/a", 2), session.ErrNoNode},
	} {
		if r, err := write(relay.LoseResponse, tt.op); !errors.Is(err, tt.want) || !r.Resent {
			t.Errorf("%+v with a lost response: result %+v, want error %v and Resent", tt.op, r, tt.want)
		}
	}
	for _, op := range []session.Op{
		session.Create("/b", nil, session.Persistent), session.Set("/b", nil, 0),
		session.Multi(session.Check("/b", 1), session.Set("/b", nil, 1)), session.Delete("/b", 2),
	} {
		if r, err := write(relay.LoseRequest, op); err != nil || !r.Resent {
			t.Errorf("%+v with a lost request: result %+v, want success and Resent", op, r)
		}
	}
}

// TestForcedDisconnects cuts the connection many times under load. No write may be lost,
// none may run in another session, and a watch must see the last state.
func TestForcedDisconnects(t *testing.T) {
	s := zkmetatest.Start(t)
	relay := newRelay(t, s)
	var lost, expired atomic.Int32
	c := connect(t, s, relay.Dial, func(e session.Event) {
		switch e.Kind {
		case session.Disconnected:
			lost.Add(1)
		case session.Expired:
			expired.Add(1)
		}
	})
	ctx := bounded(t)
	id := c.SessionID()
	const workers, cuts = 4, 40
	watched := make(chan struct{}, 1)
	w := session.NewWatch(func(session.WatchEvent) {
		select {
		case watched <- struct{}{}:
		default:
		}
	})
	stop := make(chan struct{})
	var all sync.WaitGroup
	totals := make([]int, workers)
	for i := range workers {
		path := fmt.Sprintf("/%d", i)
		r, err := c.Do1(ctx, id, session.Create(path, []byte("0"), session.Persistent))
		must(t, r, err)
		all.Go(func() {
			// Increment by compare-and-set. A Set that was sent again may have succeeded
			// the first time. Then the node has the new value already.
			n, version := 0, int32(0)
			for {
				select {
				case <-stop:
					totals[i] = n
					return
				default:
				}
				next := []byte(strconv.Itoa(n + 1))
				r, err := c.Do1(ctx, id, session.Set(path, next, version))
				if errors.Is(err, session.ErrBadVersion) && r.Resent {
					r, err = c.Do1(ctx, id, session.Get(path, nil))
					if err == nil && !bytes.Equal(r.Data, next) {
						err = fmt.Errorf("%s holds %q, want %q", path, r.Data, next)
					}
				}
				if err != nil {
					t.Errorf("count: %v", err)
					totals[i] = n
					return
				}
				n, version = n+1, r.Stat.Version
				if int(version) != n {
					t.Errorf("%s has version %d after %d changes", path, version, n)
					totals[i] = n
					return
				}
			}
		})
	}
	var seen string
	watcherDone := make(chan struct{})
	go func() {
		defer close(watcherDone)
		for {
			r, err := c.Do1(ctx, id, session.Get("/0", w))
			if err != nil {
				t.Errorf("watcher: %v", err)
				return
			}
			if seen = string(r.Data); seen == "end" {
				return
			}
			select {
			case <-watched:
			case <-ctx.Done():
				t.Errorf("a change of %q caused no event", seen)
				return
			}
		}
	}()
	for i := range cuts {
		relay.Cut()
		poll.Every(time.Millisecond).Until(t, "the client notices the cut", func() bool { return lost.Load() > int32(i) })
		r, err := c.Do1(ctx, id, session.Exists("/0", nil))
		must(t, r, err)
	}
	close(stop)
	all.Wait()
	if _, err := c.Do1(ctx, id, session.Set("/0", []byte("end"), session.AnyVersion)); err != nil {
		t.Fatal(err)
	}
	<-watcherDone
	if expired.Load() != 0 || c.SessionID() != id {
		t.Errorf("session %v instead of %v, %d expired; want no new session", c.SessionID(), id, expired.Load())
	}
	t.Logf("%d cuts, counted %v", lost.Load(), totals)
}

// TestExpiry closes the session on another connection, as an operator or another process
// might. The old session's node is deleted, its operations fail, and listeners get the new
// session.
func TestExpiry(t *testing.T) {
	s := zkmetatest.Start(t)
	relay := newRelay(t, s)
	events := make(chan session.Event, 100)
	c := connect(t, s, relay.Dial, func(e session.Event) { events <- e })
	ctx := bounded(t)
	old := (<-events).Session
	for range 5 {
		r, err := c.Do1(ctx, old, session.Create("/e", nil, session.Ephemeral))
		must(t, r, err)
		id, secret := c.SessionPassword()
		if id != old {
			t.Fatalf("the secret belongs to session %v, want %v", old, id)
		}
		if err := session.CloseSession(ctx, config(s, s.Dial), id, secret); err != nil {
			t.Fatal(err)
		}
		relay.Cut() // a server need not close the connection of a session that has moved
		// This connection may be cut while the other connection takes over the session. The
		// client may then get the session back for a moment.
		last := <-events
		for last.Session == old && last.Kind != session.Expired {
			last = <-events
		}
		if last != (session.Event{Kind: session.Expired, Session: old}) {
			t.Fatalf("event %v, want the expiry of %v", last, old)
		}
		if last = <-events; last.Kind != session.Connected {
			t.Fatalf("event %v after the expiry, want Connected", last)
		}
		if last.Session == old {
			t.Error("the session has the id of the expired one")
		}
		if _, err := c.Do1(ctx, old, session.Set("/e", nil, 0)); !errors.Is(err, session.ErrExpired) {
			t.Errorf("operation for the old session: error %v, want ErrExpired", err)
		}
		if _, err := c.Do1(ctx, last.Session, session.Exists("/e", nil)); !errors.Is(err, session.ErrNoNode) {
			t.Errorf("ephemeral node of the old session: error %v, want ErrNoNode", err)
		}
		old = last.Session
	}
}

// TestCloseDeadSession checks that the ephemeral nodes of a dead process are deleted at
// once.
func TestCloseDeadSession(t *testing.T) {
	s := zkmetatest.Start(t)
	relay := newRelay(t, s)
	lasting := config(s, relay.Dial)
	lasting.SessionTimeout = 40 * time.Second // the session must not expire by itself
	dead, err := session.New(lasting)
	if err != nil {
		t.Fatal(err)
	}
	ctx := bounded(t)
	if err := dead.Start(ctx); err != nil {
		t.Fatal(err)
	}
	r, err := dead.Do1(ctx, 0, session.Create("/e", nil, session.Ephemeral))
	must(t, r, err)
	id, secret := dead.SessionPassword()
	relay.Refuse(true)
	relay.Cut() // as after kill -9
	c := connect(t, s, s.Dial, nil)
	gone := make(chan struct{})
	if _, err := c.Do1(ctx, 0, session.Exists("/e", session.NewWatch(func(session.WatchEvent) { close(gone) }))); err != nil {
		t.Fatalf("the node of the dead session: %v", err)
	}
	wrong := bytes.Repeat([]byte{1}, len(secret))
	if err := session.CloseSession(ctx, config(s, s.Dial), id, wrong); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Do1(ctx, 0, session.Exists("/e", nil)); err != nil {
		t.Errorf("a wrong password closed the session: %v", err)
	}
	if err := session.CloseSession(ctx, config(s, s.Dial), id, secret); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Do1(ctx, 0, session.Create("/e", nil, session.Ephemeral)); err != nil {
		t.Fatalf("the node has outlasted the close of its session: %v", err)
	}
	<-gone
	if err := session.CloseSession(ctx, config(s, s.Dial), id, secret); err != nil {
		t.Errorf("a second time: %v", err)
	}
	stopping, cancel := context.WithCancel(ctx)
	cancel()
	if err := dead.Stop(stopping); err == nil {
		t.Error("Stop without a connection returned no error, want the session reported as open")
	}
}

// TestWatchesSurvive checks that a watch fires for a change that happened while the client
// was disconnected.
func TestWatchesSurvive(t *testing.T) {
	s := zkmetatest.Start(t)
	relay := newRelay(t, s)
	c := connect(t, s, relay.Dial, nil)
	other := connect(t, s, s.Dial, nil)
	ctx := bounded(t)
	for _, path := range []string{"/data", "/gone", "/parent", "/quiet"} {
		r, err := other.Do1(ctx, 0, session.Create(path, nil, session.Persistent))
		must(t, r, err)
	}
	events := make(chan session.WatchEvent, 10)
	w := session.NewWatch(func(e session.WatchEvent) { events <- e })
	for _, r := range c.Do(ctx, 0, session.Get("/data", w), session.Get("/gone", w), session.Children("/parent", w), session.Get("/quiet", w), session.Children("/quiet", w)) {
		must(t, r, r.Err)
	}
	if _, err := c.Do1(ctx, 0, session.Exists("/new", w)); !errors.Is(err, session.ErrNoNode) {
		t.Fatal(err)
	}
	relay.Refuse(true)
	relay.Cut()
	for _, r := range other.Do(ctx, 0, session.Set("/data", []byte("x"), 0), session.Delete("/gone", 0),
		session.Create("/parent/child", nil, session.Persistent), session.Create("/new", nil, session.Persistent)) {
		must(t, r, r.Err)
	}
	relay.Refuse(false)
	got := map[session.WatchEvent]bool{}
	for range 4 {
		select {
		case e := <-events:
			got[e] = true
		case <-ctx.Done():
			t.Fatalf("only the events %v arrived", got)
		}
	}
	for _, want := range []session.WatchEvent{
		{Type: session.NodeDataChanged, Path: "/data"}, {Type: session.NodeDeleted, Path: "/gone"},
		{Type: session.NodeChildrenChanged, Path: "/parent"}, {Type: session.NodeCreated, Path: "/new"},
	} {
		if !got[want] {
			t.Errorf("no event %v, got %v", want, got)
		}
	}
	// The watch on an unchanged node is still set.
	r, err := other.Do1(ctx, 0, session.Set("/quiet", nil, 0))
	must(t, r, err)
	if e := <-events; e != (session.WatchEvent{Type: session.NodeDataChanged, Path: "/quiet"}) {
		t.Errorf("event %v, want a change of the data of /quiet", e)
	}
}

// TestPipeline checks that many operations take less time than as many round trips.
func TestPipeline(t *testing.T) {
	s := zkmetatest.Start(t)
	c := connect(t, s, s.Dial, nil)
	ctx := bounded(t)
	const n = 2000
	ops := make([]session.Op, 0, 2*n)
	for i := range n {
		path := fmt.Sprintf("/%d", i)
		ops = append(ops, session.Create(path, []byte(path), session.Persistent), session.Get(path, nil))
	}
	start := time.Now()
	for i, r := range c.Do(ctx, 0, ops...) {
		must(t, r, r.Err)
		if i%2 == 1 && string(r.Data) != fmt.Sprintf("/%d", i/2) {
			t.Fatalf("result %d is %q, want /%d", i, r.Data, i/2)
		}
	}
	t.Logf("%d operations in %v", len(ops), time.Since(start))
}

// Each node has its own result. One that is missing, or has a wrong path, does not concern the others.
func TestGetAll(t *testing.T) {
	s := zkmetatest.Start(t)
	c := connect(t, s, s.Dial, nil)
	ctx := bounded(t)
	var paths []string
	var ops []session.Op
	for i := range 450 { // several requests
		paths = append(paths, fmt.Sprint("/many-", i))
		ops = append(ops, session.Create(paths[i], []byte(paths[i]), session.Persistent))
	}
	for _, r := range c.Do(ctx, 0, ops...) {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	paths[3], paths[300] = "/missing", "wrong"
	results := c.GetAll(ctx, 0, paths)
	if len(results) != len(paths) {
		t.Fatalf("%d results for %d paths", len(results), len(paths))
	}
	for i, r := range results {
		switch path := paths[i]; {
		case path == "/missing":
			if !errors.Is(r.Err, session.ErrNoNode) || !strings.Contains(r.Err.Error(), path) {
				t.Errorf("a missing node: %v", r.Err)
			}
		case path == "wrong":
			if r.Err == nil {
				t.Error("a wrong path has a result")
			}
		case r.Err != nil || string(r.Data) != path || r.Stat.Czxid == 0:
			t.Errorf("%s: %+v", path, r)
		}
	}
}

func onlyCreator(string) []session.ACL {
	return []session.ACL{{Perms: zkproto.PermAll, Scheme: "auth"}}
}

// TestTimedOutBeforeExpiry checks that TimedOut always comes before the server deletes the
// session's nodes, whenever the connection is lost.
func TestTimedOutBeforeExpiry(t *testing.T) {
	for _, idle := range []time.Duration{0, 700 * time.Millisecond, 1900 * time.Millisecond, 2 * time.Second, 3100 * time.Millisecond} {
		t.Run(idle.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := zkmetatest.Embedded(t)
				relay := newRelay(t, s)
				timedOut := make(chan time.Time, 1)
				expired := make(chan session.ID, 1)
				c := connect(t, s, relay.Dial, func(e session.Event) {
					switch e.Kind {
					case session.TimedOut:
						timedOut <- time.Now()
					case session.Expired:
						expired <- e.Session
					}
				})
				other := connect(t, s, s.Dial, nil)
				r, err := c.Do1(t.Context(), 0, session.Create("/e", nil, session.Ephemeral))
				must(t, r, err)
				old := c.SessionID()
				gone := make(chan time.Time, 1)
				r, err = other.Do1(t.Context(), 0, session.Exists("/e", session.NewWatch(func(session.WatchEvent) { gone <- time.Now() })))
				must(t, r, err)
				time.Sleep(idle)
				relay.Refuse(true)
				relay.Cut()
				cut := time.Now()
				notified, deleted := <-timedOut, <-gone
				if notified.After(deleted) || notified.Sub(cut) > 6*time.Second {
					t.Errorf("TimedOut came %v after the connection was cut, want less than 6s and before the node was deleted, after %v", notified.Sub(cut), deleted.Sub(cut))
				}
				relay.Refuse(false)
				if id := <-expired; id != old {
					t.Errorf("session %v expired, want %v", id, old)
				}
				r, err = c.Do1(t.Context(), 0, session.Create("/e", nil, session.Ephemeral))
				if must(t, r, err); c.SessionID() == old {
					t.Error("the client still has the expired session")
				}
			})
		})
	}
}

// TestLogin checks that a client logs in on every connection, before it sets its watches again, and
// that another process can close its session.
func TestLogin(t *testing.T) {
	s := zkmetatest.Embedded(t)
	relay := newRelay(t, s)
	other := connect(t, s, s.Dial, nil)
	cfg := config(s, relay.Dial)
	cfg.SASL, cfg.ACL = zkmetatest.SASLClient("kafka", "kafka"), onlyCreator
	c, err := session.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx := bounded(t)
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	fired := make(chan session.WatchEvent, 1)
	r, err := c.Do1(ctx, 0, session.Create("/mine", []byte("x"), session.Persistent))
	must(t, r, err)
	r, err = c.Do1(ctx, 0, session.GetACL("/mine"))
	must(t, r, err)
	if want := []session.ACL{{Perms: zkproto.PermAll, Scheme: "sasl", ID: "kafka"}}; !slices.Equal(r.ACL, want) {
		t.Errorf("ACL %v", r.ACL)
	}
	r, err = c.Do1(ctx, 0, session.Get("/mine", session.NewWatch(func(e session.WatchEvent) { fired <- e })))
	must(t, r, err)
	if _, err := other.Do1(ctx, 0, session.Set("/mine", nil, session.AnyVersion)); !errors.Is(err, session.ErrNoAuth) {
		t.Errorf("a client that is not logged in writes: %v", err)
	}
	relay.Cut()
	if r, err = c.Do1(ctx, 0, session.Set("/mine", []byte("y"), session.AnyVersion)); err != nil {
		t.Fatalf("after a reconnect: %v", err)
	}
	if e := <-fired; e.Type != session.NodeDataChanged {
		t.Errorf("event %v", e)
	}
	r, err = c.Do1(ctx, 0, session.Create("/brief", nil, session.Ephemeral))
	must(t, r, err)
	id, password := c.SessionPassword()
	relay.Refuse(true)
	relay.Cut()
	cfg.Dial = s.Dial
	if err := session.CloseSession(ctx, cfg, id, password); err != nil {
		t.Error(err)
	}
	if _, err := other.Do1(ctx, 0, session.Exists("/brief", nil)); !errors.Is(err, session.ErrNoNode) {
		t.Errorf("the session is not closed: %v", err)
	}
	relay.Refuse(false)
	if err := c.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// TestRefusedLogin checks that a start fails at once if the login is refused.
func TestRefusedLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := zkmetatest.Embedded(t)
		cfg := config(s, s.Dial)
		cfg.SASL, cfg.ConnectTimeout = zkmetatest.SASLClient("kafka", "secret"), time.Hour
		c, err := session.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		if err := c.Start(t.Context()); !errors.Is(err, session.ErrAuthFailed) || strings.Contains(err.Error(), "secret") || time.Since(begin) > time.Second {
			t.Errorf("after %v: %v", time.Since(begin), err)
		}
	})
}
