package session

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

func TestNewRefuses(t *testing.T) {
	for name, cfg := range map[string]Config{
		"no servers": {}, "chroot": {Servers: []string{"h:1"}, Chroot: "a"},
		"timeout": {Servers: []string{"h:1"}, SessionTimeout: -1}, "in flight": {Servers: []string{"h:1"}, MaxInFlight: -1},
	} {
		if _, err := New(cfg); err == nil {
			t.Errorf("New accepted %s", name)
		}
	}
}

// TestStartFails checks that a failed Start returns within the connect timeout, with the
// reason, and leaves nothing running.
func TestStartFails(t *testing.T) {
	for name, serve := range map[string]func(*fakeServerConn){
		"silent":    func(pc *fakeServerConn) {},
		"closing":   func(pc *fakeServerConn) { pc.nc.Close() },
		"refusing":  func(pc *fakeServerConn) { pc.expired() },
		"malformed": func(pc *fakeServerConn) { pc.write([]byte{0, 0, 0, 1, 0}) },
		"huge":      func(pc *fakeServerConn) { pc.write([]byte{127, 0, 0, 0}) },
		"no quorum": func(pc *fakeServerConn) {
			pc.write(zkproto.AppendFrame(nil, &zkproto.ConnectResponse{TimeoutMS: 9000, SessionID: 1, Password: testPassword, ReadOnly: true, HasReadOnly: true}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newFakeServer(t)
				cfg := p.config()
				cfg.ConnectTimeout = 4 * time.Second
				cfg.Chroot = "/k" // so that connecting alone does not suffice
				c, err := New(cfg)
				if err != nil {
					t.Fatal(err)
				}
				started := make(chan error, 1)
				start := time.Now()
				go func() { started <- c.Start(t.Context()) }()
				for {
					select {
					case err = <-started:
						if err == nil || time.Since(start) != 4*time.Second {
							t.Errorf("Start returned %v after %v, want an error after 4s", err, time.Since(start))
						}
						if name == "no quorum" && !strings.Contains(err.Error(), "read-only") {
							t.Errorf("error %v, want it to say that the server is read-only", err)
						}
						if !strings.Contains(err.Error(), "zk:1") {
							t.Errorf("error %v, want it to name the server zk:1", err)
						}
						for len(p.conns) > 0 {
							(<-p.conns).Close()
						}
						return
					case nc := <-p.conns:
						p.conns <- nc
						serve(p.accept())
					}
				}
			})
		})
	}
}

// TestFailOver checks that the next server is tried at once, and that there is a pause
// after all have failed.
func TestFailOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		cfg := p.config()
		cfg.Servers = []string{"a:1", "b:1", "c:1"}
		c, _, pc := p.client(cfg, 0x11)
		lost := time.Now()
		pc.nc.Close()
		pc = p.accept() // the second server closes the connection
		pc.nc.Close()
		pc = p.accept()
		pc.grant(0x11)
		synctest.Wait()
		if d := time.Since(lost); d != 0 {
			t.Errorf("the client reconnected after %v, want at once", d)
		}
		seen := p.dialed()
		if slices.Sort(seen); !slices.Equal(seen, []string{"a:1", "b:1", "c:1"}) {
			t.Errorf("the client tried %v, want a:1, b:1 and c:1", p.dialed())
		}
		p.setRefuse(true)
		pc.nc.Close()
		time.Sleep(10 * time.Second)
		if n := len(p.dialed()); n < 3*10 || n > 3*30 {
			t.Errorf("%d attempts to connect in 10 s, want 30 to 90", n)
		}
		p.setRefuse(false)
		pc = p.accept()
		pc.grant(0x11)
		stop(t, c, pc)
	})
}

// TestHostNameOfEnsemble checks a host name that stands for a whole ensemble. All its addresses
// are tried, including new ones that it gets while the client runs.
func TestHostNameOfEnsemble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		cfg := p.config()
		cfg.Servers = []string{"ensemble:2181"}
		var mu sync.Mutex
		answer, failure := []string{"10.0.0.1", "fd00::1", "10.0.0.2"}, error(nil)
		cfg.Resolve = func(_ context.Context, host string) ([]string, error) {
			mu.Lock()
			defer mu.Unlock()
			if host != "ensemble" {
				t.Errorf("lookup of %q, want ensemble", host)
			}
			return slices.Clone(answer), failure
		}
		change := func(hosts []string, err error) {
			mu.Lock()
			answer, failure = hosts, err
			mu.Unlock()
		}
		since := func(n int) []string {
			seen := p.dialed()[n:]
			slices.Sort(seen)
			return slices.Compact(seen)
		}
		c, _, pc := p.client(cfg, 0x11)

		// Two servers accept connections but do not answer. The third is found at once.
		lost, n := time.Now(), len(p.dialed())
		first := p.dialed()[n-1]
		for range 2 {
			pc.nc.Close()
			pc = p.accept()
		}
		pc.grant(0x11)
		synctest.Wait()
		if tried := since(n); len(tried) != 2 || slices.Contains(tried, first) || time.Since(lost) != 0 {
			t.Errorf("after losing %s the client tried %v in %v, want the two other addresses at once", first, tried, time.Since(lost))
		}
		if !slices.Contains(since(0), "[fd00::1]:2181") {
			t.Errorf("the client tried %v, want also [fd00::1]:2181", since(0))
		}

		// The ensemble gets new addresses, and then DNS fails.
		change([]string{"10.0.0.7", "10.0.0.8"}, nil)
		n = len(p.dialed())
		for range 2 {
			pc.nc.Close()
			pc = p.accept()
		}
		if tried := since(n); !slices.Equal(tried, []string{"10.0.0.7:2181", "10.0.0.8:2181"}) {
			t.Errorf("the client tried %v, want the two new addresses", tried)
		}
		change(nil, errors.New("no DNS"))
		n = len(p.dialed())
		for range 4 {
			pc.nc.Close()
			pc = p.accept()
		}
		if tried := since(n); !slices.Equal(tried, []string{"10.0.0.7:2181", "10.0.0.8:2181"}) {
			t.Errorf("without DNS the client tried %v, want the two known addresses", tried)
		}
		pc.grant(0x11)
		stop(t, c, pc)
	})
}

// TestDeadAddress checks that an address that never answers takes only a part of the
// session timeout.
func TestDeadAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		cfg := p.config()
		cfg.Servers = []string{"a:1", "b:1"}
		alive := ""
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if alive == "" {
				alive = addr
			}
			if addr != alive {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return p.dial(ctx, addr)
		}
		c, l, pc := p.client(cfg, 0x11)
		lost := time.Now()
		pc.nc.Close()
		pc = p.accept()
		pc.grant(0x11)
		if d := time.Since(lost); d > 9*time.Second/2 {
			t.Errorf("the client reconnected after %v, want at most 4.5s", d)
		}
		stop(t, c, pc)
		if slices.ContainsFunc(l.all(), func(e Event) bool { return e.Kind == TimedOut }) {
			t.Errorf("events %v, want no timeout", l.all())
		}
	})
}

// TestStop checks that the session is closed, also when the response is lost.
func TestStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		c, l, pc := p.client(p.config(), 0x11)
		waiting := do(c, 0, Get("/a", nil))
		xid, _ := pc.want(zkproto.OpGetData)
		stopped := make(chan error, 1)
		go func() { stopped <- c.Stop(context.Background()) }()
		pc.response(xid, 1, 0, &zkproto.GetDataResponse{})
		if r := (<-waiting)[0]; r.Err != nil {
			t.Error(r.Err)
		}
		pc.want(zkproto.OpCloseSession)
		pc.nc.Close()
		pc = p.accept()
		pc.expired()
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		if n := len(l.all()); n != 1 {
			t.Errorf("events %v, want only one", l.all())
		}
		if err := (&Client{}).Stop(t.Context()); err != nil {
			t.Errorf("stop before start: %v", err)
		}
	})
}

// TestStopOnce checks that a closed session is not resumed, even if the goroutine that
// waits for the close runs late.
func TestStopOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		c, _, pc := p.client(p.config(), 0x11)
		got := do(c, 0, Get("/a", NewWatch(func(WatchEvent) { time.Sleep(time.Minute) })))
		xid, _ := pc.want(zkproto.OpGetData)
		pc.response(xid, 1, 0, &zkproto.GetDataResponse{})
		<-got
		stopped := make(chan error, 1)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go func() { stopped <- c.Stop(ctx) }()
		xid, _ = pc.want(zkproto.OpCloseSession)
		pc.event(zkproto.EventNodeDataChanged, "/a")
		pc.response(xid, 1, 0, nil)
		pc.nc.Close()
		<-stopped
		if n := len(p.dialed()); n != 1 {
			t.Errorf("%d dials, want 1", n)
		}
	})
}

// TestStopDisconnected checks that Stop waits a short time for a connection, and then
// leaves the session to expire.
func TestStopDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		c, _, pc := p.client(p.config(), 0x11)
		p.setRefuse(true)
		pc.nc.Close()
		waiting := do(c, 0, Get("/a", nil))
		synctest.Wait()
		start := time.Now()
		if err := c.Stop(context.Background()); err == nil || time.Since(start) != 3*time.Second {
			t.Errorf("Stop returned %v after %v, want an error after 3s", err, time.Since(start))
		}
		if r := (<-waiting)[0]; !errors.Is(r.Err, ErrStopped) {
			t.Error(r.Err)
		}
	})
}

// TestChroot checks that a missing chroot is created level by level, without data.
func TestChroot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		cfg := p.config()
		cfg.Chroot = "/a/b/"
		c, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		started := make(chan error, 1)
		go func() { started <- c.Start(t.Context()) }()
		pc := p.accept()
		pc.grant(0x11)
		xid, body := pc.want(zkproto.OpExists)
		if r := body.(*zkproto.PathWatchRequest); r.Path != "/a/b" || r.Watch {
			t.Errorf("request %+v, want /a/b without a watch", r)
		}
		pc.response(xid, 1, zkproto.ErrNoNode, nil)
		for _, path := range []string{"/a", "/a/b"} {
			xid, body := pc.want(zkproto.OpCreate)
			if r := body.(*zkproto.CreateRequest); r.Path != path || r.Data != nil || r.Mode != Persistent {
				t.Errorf("created %+v, want %s", r, path)
			}
			if path == "/a" {
				pc.response(xid, 1, zkproto.ErrNodeExists, nil)
			} else {
				pc.response(xid, 1, 0, &zkproto.PathResponse{Path: path})
			}
		}
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		w, events := recorder()
		got := do(c, 0, Get("/c", w), Create("/s-", nil, PersistentSequential), Create("/", nil, PersistentSequential), Children("/", nil))
		xid, body = pc.want(zkproto.OpGetData)
		if path := body.(*zkproto.PathWatchRequest).Path; path != "/a/b/c" {
			t.Errorf("read of %s, want /a/b/c", path)
		}
		pc.response(xid, 1, 0, &zkproto.GetDataResponse{})
		xid, _ = pc.want(zkproto.OpCreate)
		pc.response(xid, 1, 0, &zkproto.PathResponse{Path: "/a/b/s-0000000007"})
		xid, _ = pc.want(zkproto.OpGetChildren2)
		pc.response(xid, 1, 0, &zkproto.GetChildren2Response{Children: []string{"c"}})
		r := <-got
		if r[1].Path != "/s-0000000007" || r[2].Err == nil || len(r[3].Children) != 1 {
			t.Errorf("results %+v; want path /s-0000000007, an error, and one child", r)
		}
		pc.event(zkproto.EventNodeDeleted, "/a/b/c")
		synctest.Wait()
		if want := []WatchEvent{{NodeDeleted, "/c"}}; !slices.Equal(*events, want) {
			t.Errorf("events %v, want %v", *events, want)
		}
		if c.cfg.Chroot != "/a/b" {
			t.Errorf("chroot %q, want /a/b", c.cfg.Chroot)
		}
		stop(t, c, pc)
	})
}

// TestCloseSession checks that a session is resumed by its password and closed, after
// retries if necessary. For an expired session there is nothing to do.
func TestCloseSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		done := make(chan error, 1)
		start := func(ctx context.Context, id ID) {
			go func() { done <- CloseSession(ctx, p.config(), id, testPassword) }()
		}
		start(t.Context(), 0x99)
		p.accept().nc.Close()
		pc := p.accept()
		if pc.connect.SessionID != 0x99 || string(pc.connect.Password) != string(testPassword) {
			t.Errorf("the client resumed the session with %+v, want id 0x99 and its password", pc.connect)
		}
		pc.grant(0x99)
		xid, _ := pc.want(zkproto.OpCloseSession)
		pc.event(zkproto.EventNodeDeleted, "/x")
		pc.response(xid, 1, 0, nil)
		if err := <-done; err != nil {
			t.Error(err)
		}
		start(t.Context(), 0x99)
		p.accept().expired()
		if err := <-done; err != nil {
			t.Errorf("a session that is gone: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		p.setRefuse(true)
		begun := time.Now()
		start(ctx, 0x99)
		if err := <-done; !errors.Is(err, context.DeadlineExceeded) || time.Since(begun) != 5*time.Second {
			t.Errorf("without a server: error %v after %v, want the deadline after 5s", err, time.Since(begun))
		}
		if err := CloseSession(t.Context(), p.config(), 0, nil); err != nil {
			t.Errorf("no session: %v", err)
		}
	})
}

func TestOpsThatCannotBeSent(t *testing.T) {
	c, err := New(Config{Servers: []string{"h:1"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range []Op{
		Get("", nil), Get("a", nil), Get("/a/", nil), Get("/a//b", nil), Get("/a/../b", nil), Get("/a\x00", nil), Get("/a\x1f", nil), Get("/\x7f", nil), Get("/\xff", nil), Get("/\ufff0", nil), Get("/😀", nil),
		Create("/a/", nil, Persistent), Multi(Get("/a", nil)), Multi(Set("x", nil, 0)), {},
	} {
		if _, err := c.Do1(t.Context(), 0, op); err == nil {
			t.Errorf("%+v was sent, want an error", op)
		} else if fmt.Sprint(err) == "" {
			t.Error("the error has no text")
		}
	}
}
