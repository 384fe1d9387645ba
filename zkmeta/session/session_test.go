package session

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// TestPing checks that a ping is sent after a third of the session timeout without a
// request. After two thirds without an answer, the client connects again and resumes the
// session.
func TestPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		start := time.Now()
		c, l, pc := p.client(p.config(), 0x11)
		if pc.connect.SessionID != 0 || pc.connect.TimeoutMS != 9000 || len(pc.connect.Password) != 16 {
			t.Errorf("connect request %+v, want a new session with a timeout of 9000 ms", pc.connect)
		}
		for want := 3 * time.Second; want <= 6*time.Second; want += 3 * time.Second {
			if h, _ := pc.next(); h.Op != zkproto.OpPing || time.Since(start) != want {
				t.Errorf("%v after %v, want a ping after %v", h.Op, time.Since(start), want)
			}
			pc.response(zkproto.XIDPing, 0x77, 0, nil)
		}
		got := do(c, 0, Exists("/a", nil))
		xid, _ := pc.want(zkproto.OpExists)
		pc.response(xid, 0x88, 0, &zkproto.StatResponse{})
		<-got
		silent := time.Now()
		unheard := pc.nc
		go func() { // pings are not answered
			for {
				if _, err := zkproto.ReadFrame(unheard, 1<<20, nil); err != nil {
					return
				}
			}
		}()
		pc = p.accept()
		if d := time.Since(silent); d != 6*time.Second {
			t.Errorf("the client left a silent server after %v, want 6s", d)
		}
		if pc.connect.SessionID != 0x11 || string(pc.connect.Password) != string(testPassword) || pc.connect.LastZxidSeen != 0x88 {
			t.Errorf("the client resumed the session with %+v, want id 0x11, its password and zxid 0x88", pc.connect)
		}
		pc.grant(0x11)
		stop(t, c, pc)
		if want := []Event{{Connected, 0x11}, {Disconnected, 0x11}, {Connected, 0x11}}; !slices.Equal(l.all(), want) {
			t.Errorf("events %v, want %v", l.all(), want)
		}
	})
}

// TestTimedOut checks that TimedOut comes when the session timeout has passed since the
// last answered request.
func TestTimedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		c, l, pc := p.client(p.config(), 0x11)
		pc.want(zkproto.OpPing) // sent after 3 s
		sent := time.Now()
		time.Sleep(time.Second)
		pc.response(zkproto.XIDPing, 1, 0, nil)
		synctest.Wait()
		if since, gone := c.DisconnectedSince(); !since.Equal(sent) || gone {
			t.Errorf("disconnected since %v, timed out %v; want %v, false", since, gone, sent)
		}
		sent = time.Now() // an answered operation counts, too
		got := do(c, 0, Exists("/a", nil))
		xid, _ := pc.want(zkproto.OpExists)
		time.Sleep(time.Second)
		pc.response(xid, 1, 0, &zkproto.StatResponse{})
		<-got
		p.setRefuse(true)
		pc.nc.Close()
		time.Sleep(time.Until(sent.Add(9*time.Second)) - time.Nanosecond)
		synctest.Wait()
		if want := []Event{{Connected, 0x11}, {Disconnected, 0x11}}; !slices.Equal(l.all(), want) {
			t.Errorf("events before the timeout %v, want %v", l.all(), want)
		}
		if since, gone := c.DisconnectedSince(); !since.Equal(sent) || !gone {
			t.Errorf("disconnected since %v, timed out %v; want %v, true", since, gone, sent)
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		if want := []Event{{Connected, 0x11}, {Disconnected, 0x11}, {TimedOut, 0x11}}; !slices.Equal(l.all(), want) {
			t.Errorf("events after the timeout %v, want %v", l.all(), want)
		}
		p.setRefuse(false)
		pc = p.accept()
		pc.grant(0x11)
		stop(t, c, pc)
		if last := l.all()[3]; last != (Event{Connected, 0x11}) {
			t.Errorf("event %v after the reconnect, want Connected", last)
		}
	})
}

// TestExpired checks that listeners have handled the end of a session before the next one
// is opened, and that operations of the old session are not done in the new one.
func TestExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		handle := make(chan struct{})
		c, err := New(p.config())
		if err != nil {
			t.Fatal(err)
		}
		l := &eventLog{}
		c.OnSession(l.listen)
		c.OnSession(func(e Event) {
			if e.Kind == Expired {
				<-handle
			}
		})
		started := make(chan error, 1)
		go func() { started <- c.Start(t.Context()) }()
		pc := p.accept()
		pc.grant(0x11)
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		fired := false
		armed := do(c, 0, Get("/w", NewWatch(func(WatchEvent) { fired = true })))
		xid, _ := pc.want(zkproto.OpGetData)
		pc.response(xid, 5, 0, &zkproto.GetDataResponse{})
		<-armed
		inFlight := do(c, 0x11, Set("/a", nil, 0))
		pc.want(zkproto.OpSetData)
		pc.nc.Close()
		pc = p.accept()
		waiting := do(c, 0x11, Set("/b", nil, 0))
		untied := do(c, 0, Set("/c", nil, 0)) // belongs to session 0x11, because that is current
		synctest.Wait()
		pc.expired()
		for _, results := range []<-chan []Result{inFlight, waiting, untied} {
			if err := (<-results)[0].Err; !errors.Is(err, ErrExpired) {
				t.Errorf("operation of the old session: error %v, want ErrExpired", err)
			}
		}
		if c.SessionID() != 0 {
			t.Errorf("session %v after the expiry, want none", c.SessionID())
		}
		next := do(c, 0, Set("/d", nil, 0))
		time.Sleep(time.Minute)
		if len(p.conns) != 0 {
			t.Error("the client opened a new session before the handler of the expiry returned")
		}
		close(handle)
		pc = p.accept()
		if pc.connect.SessionID != 0 || pc.connect.LastZxidSeen != 0 || string(pc.connect.Password) == string(testPassword) {
			t.Errorf("request for a new session %+v, want no id, password or zxid of the old one", pc.connect)
		}
		pc.grant(0x22)
		xid, body := pc.want(zkproto.OpSetData) // with no setWatches before it
		if path := body.(*zkproto.SetDataRequest).Path; path != "/d" {
			t.Errorf("the first write of the new session is to %s, want /d", path)
		}
		pc.response(xid, 9, 0, &zkproto.StatResponse{})
		if err := (<-next)[0].Err; err != nil {
			t.Error(err)
		}
		if r := <-do(c, 0x11, Set("/e", nil, 0)); !errors.Is(r[0].Err, ErrExpired) {
			t.Errorf("operation that was meant for the old session: error %v, want ErrExpired", r[0].Err)
		}
		pc.event(zkproto.EventNodeDataChanged, "/w")
		stop(t, c, pc)
		if fired {
			t.Error("a watch of the old session fired in the new one")
		}
		want := []Event{{Connected, 0x11}, {Disconnected, 0x11}, {Expired, 0x11}, {Connected, 0x22}}
		if !slices.Equal(l.all(), want) {
			t.Errorf("events %v, want %v", l.all(), want)
		}
		if r := c.Do(t.Context(), 0, Get("/a", nil)); !errors.Is(r[0].Err, ErrStopped) {
			t.Errorf("operation after Stop: error %v, want ErrStopped", r[0].Err)
		}
	})
}

// TestResend checks that unanswered operations are sent again in order, and are marked as
// resent.
func TestResend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		c, _, pc := p.client(p.config(), 0x11)
		got := do(c, 0, Create("/a", nil, Persistent), Create("/b", []byte{}, Persistent), Create("/c", []byte("x"), Persistent))
		xid, body := pc.want(zkproto.OpCreate)
		if r := body.(*zkproto.CreateRequest); r.Data != nil || r.Path != "/a" || !reflect.DeepEqual(r.ACL, OpenACL()) {
			t.Errorf("first request %+v, want /a with null data", r)
		}
		pc.response(xid, 1, 0, &zkproto.PathResponse{Path: "/a"})
		pc.want(zkproto.OpCreate)
		pc.nc.Close()
		pc = p.accept()
		pc.grant(0x11)
		xid, body = pc.want(zkproto.OpCreate)
		if r := body.(*zkproto.CreateRequest); r.Data == nil || len(r.Data) != 0 || r.Path != "/b" {
			t.Errorf("first request after the reconnect %+v, want /b with empty data", r)
		}
		pc.response(xid, 2, zkproto.ErrNodeExists, nil)
		xid, _ = pc.want(zkproto.OpCreate)
		pc.response(xid, 3, 0, &zkproto.PathResponse{Path: "/c"})
		r := <-got
		if r[0].Err != nil || r[0].Path != "/a" || r[0].Resent {
			t.Errorf("first result %+v, want success without Resent", r[0])
		}
		var op *OpError
		if !errors.Is(r[1].Err, ErrNodeExists) || !errors.As(r[1].Err, &op) || !op.Resent || op.Path != "/b" || !r[1].Resent {
			t.Errorf("second result %+v, want ErrNodeExists for /b with Resent", r[1])
		}
		if !strings.Contains(r[1].Err.Error(), "create /b") || !strings.Contains(r[1].Err.Error(), "again") {
			t.Errorf("error text %q, want it to say that create /b was sent again", r[1].Err)
		}
		if r[2].Err != nil || r[2].Path != "/c" || !r[2].Resent {
			t.Errorf("third result %+v, want success with Resent", r[2])
		}
		stop(t, c, pc)
	})
}

// TestBadResponses checks that the connection is closed after a malformed response or one out of
// order, and that the operations are sent again.
func TestBadResponses(t *testing.T) {
	for name, bad := range map[string]func(pc *fakeServerConn, xid int32){
		"out of order": func(pc *fakeServerConn, xid int32) { pc.response(xid+1, 1, 0, &zkproto.StatResponse{}) },
		"malformed":    func(pc *fakeServerConn, xid int32) { pc.response(xid, 1, 0, &zkproto.Empty{}) },
		"to nothing":   func(pc *fakeServerConn, xid int32) { pc.response(99, 1, 0, nil) },
		"short frame":  func(pc *fakeServerConn, xid int32) { pc.write([]byte{0, 0, 0, 1, 0}) },
		"huge event": func(pc *fakeServerConn, xid int32) {
			pc.write(append([]byte{127, 0, 0, 0, 255, 255, 255, 255}, make([]byte, 12)...))
		},
		"moved":   func(pc *fakeServerConn, xid int32) { pc.response(xid, 1, zkproto.ErrSessionMoved, nil) },
		"expired": func(pc *fakeServerConn, xid int32) { pc.response(xid, 1, zkproto.ErrSessionExpired, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newFakeServer(t)
				c, _, pc := p.client(p.config(), 0x11)
				got := do(c, 0, Exists("/a", nil))
				xid, _ := pc.want(zkproto.OpExists)
				bad(pc, xid)
				pc = p.accept()
				pc.grant(0x11)
				xid, _ = pc.want(zkproto.OpExists)
				pc.response(xid, 1, 0, &zkproto.StatResponse{Stat: Stat{Version: 4}})
				if r := (<-got)[0]; r.Err != nil || r.Stat.Version != 4 || !r.Resent {
					t.Errorf("result %+v, want version 4 with Resent", r)
				}
				stop(t, c, pc)
			})
		})
	}
}

// TestTooLarge checks three limits. A response above the limit is read. A
// request above the limit is not sent. If the server closes the connection each time it
// receives a request, the request fails after some attempts.
func TestTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		cfg := p.config()
		cfg.MaxPacketBytes = 2 << 20
		c, l, pc := p.client(cfg, 0x11)
		got := do(c, 0, Get("/big", nil), Get("/small", nil), Set("/huge", make([]byte, 2<<20), 0))
		xid, _ := pc.want(zkproto.OpGetData)
		pc.response(xid, 1, 0, &zkproto.GetDataResponse{Data: make([]byte, 3<<20)})
		xid, _ = pc.want(zkproto.OpGetData)
		pc.response(xid, 1, 0, &zkproto.GetDataResponse{Data: []byte("x")})
		r := <-got
		if len(r[0].Data) != 3<<20 || r[1].Err != nil || string(r[1].Data) != "x" || !errors.Is(r[2].Err, ErrTooLarge) {
			t.Errorf("errors %v, %v and %v; want none, none and ErrTooLarge", r[0].Err, r[1].Err, r[2].Err)
		}
		if n := len(l.all()); n != 1 {
			t.Errorf("events %v, want only one", l.all())
		}
		got = do(c, 0, Set("/deadly", make([]byte, 1<<20), 0))
		for range maxLostConns {
			pc.want(zkproto.OpSetData)
			pc.nc.Close()
			pc = p.accept()
			pc.grant(0x11)
		}
		if r := (<-got)[0]; !errors.Is(r.Err, ErrTooLarge) {
			t.Errorf("request that makes the server close the connection: error %v, want ErrTooLarge", r.Err)
		}
		stop(t, c, pc)
	})
}

// TestContext checks that an operation ends with its context, and that a late answer has no
// effect.
func TestContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		c, _, pc := p.client(p.config(), 0x11)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		left := make(chan []Result, 1)
		go func() { left <- c.Do(ctx, 0, Get("/a", nil), Get("/b", nil)) }()
		xid, _ := pc.want(zkproto.OpGetData)
		for _, r := range <-left {
			if !errors.Is(r.Err, context.DeadlineExceeded) {
				t.Errorf("error %v, want the context's deadline", r.Err)
			}
		}
		got := do(c, 0, Get("/c", nil))
		pc.response(xid, 1, 0, &zkproto.GetDataResponse{Data: []byte("a")})
		for _, data := range []string{"b", "c"} {
			xid, _ := pc.want(zkproto.OpGetData)
			pc.response(xid, 1, 0, &zkproto.GetDataResponse{Data: []byte(data)})
		}
		if r := (<-got)[0]; string(r.Data) != "c" {
			t.Errorf("got %q, error %v; want c", r.Data, r.Err)
		}
		// The same while disconnected.
		p.setRefuse(true)
		pc.nc.Close()
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Do1(ctx, 0, Get("/a", nil)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("operation without a connection: error %v, want the context's deadline", err)
		}
		p.setRefuse(false)
		pc = p.accept()
		pc.grant(0x11)
		stop(t, c, pc)
	})
}

// TestInFlight checks that the number of unanswered operations is limited, also within one
// call. Each answer lets another operation start.
func TestInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		cfg := p.config()
		cfg.MaxInFlight = 10
		c, _, pc := p.client(cfg, 0x11)
		ops := make([]Op, 100)
		for i := range ops {
			ops[i] = Exists("/a", nil)
		}
		got := do(c, 0, ops...)
		xids := make(chan int32, len(ops))
		go func() {
			for range ops {
				xid, _ := pc.want(zkproto.OpExists)
				xids <- xid
			}
		}()
		for i := range ops {
			synctest.Wait()
			if n, want := len(xids), min(10, len(ops)-i); n != want {
				t.Fatalf("%d requests are in flight after %d answers, want %d", n, i, want)
			}
			pc.response(<-xids, 1, 0, &zkproto.StatResponse{})
		}
		for i, r := range <-got {
			if r.Err != nil {
				t.Fatalf("operation %d: %v", i, r.Err)
			}
		}
		stop(t, c, pc)
	})
}

// TestMulti checks the results of a multi, and that its error names the operation that
// failed.
func TestMulti(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeServer(t)
		cfg := p.config()
		cfg.Chroot = "/k"
		c, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		started := make(chan error, 1)
		go func() { started <- c.Start(t.Context()) }()
		pc := p.accept()
		pc.grant(0x11)
		xid, _ := pc.want(zkproto.OpExists)
		pc.response(xid, 1, 0, &zkproto.StatResponse{})
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		multi := Multi(Check("/e", 3), Create("/c", nil, Ephemeral), Set("/s", []byte("x"), 0), Delete("/d", AnyVersion))
		got := do(c, 0, multi, multi)
		xid, body := pc.want(zkproto.OpMulti)
		sent := body.(*zkproto.MultiRequest).Ops
		wantSent := []zkproto.Operation{
			{Op: zkproto.OpCheck, Request: &zkproto.DeleteRequest{Path: "/k/e", Version: 3}},
			{Op: zkproto.OpCreate, Request: &zkproto.CreateRequest{Path: "/k/c", ACL: OpenACL(), Mode: Ephemeral}},
			{Op: zkproto.OpSetData, Request: &zkproto.SetDataRequest{Path: "/k/s", Data: []byte("x")}},
			{Op: zkproto.OpDelete, Request: &zkproto.DeleteRequest{Path: "/k/d", Version: -1}},
		}
		if !reflect.DeepEqual(sent, wantSent) {
			t.Errorf("sent %+v, want %+v", sent, wantSent)
		}
		pc.response(xid, 1, 0, &zkproto.MultiResponse{Results: []zkproto.Result{
			{Op: zkproto.OpCheck},
			{Op: zkproto.OpCreate, Response: &zkproto.PathResponse{Path: "/k/c"}},
			{Op: zkproto.OpSetData, Response: &zkproto.StatResponse{Stat: Stat{Version: 1, Czxid: 8}}},
			{Op: zkproto.OpDelete},
		}})
		xid, _ = pc.want(zkproto.OpMulti)
		pc.response(xid, 1, 0, &zkproto.MultiResponse{Results: []zkproto.Result{
			{Op: zkproto.OpError}, {Op: zkproto.OpError, Err: zkproto.ErrNodeExists},
			{Op: zkproto.OpError, Err: zkproto.ErrRuntimeInconsistency}, {Op: zkproto.OpError, Err: zkproto.ErrRuntimeInconsistency},
		}})
		r := <-got
		if r[0].Err != nil || r[0].Multi[1].Path != "/c" || r[0].Multi[2].Stat.Czxid != 8 {
			t.Errorf("successful multi %+v; want path /c and czxid 8", r[0])
		}
		var op *OpError
		if !errors.As(r[1].Err, &op) || op.Err != error(ErrNodeExists) || op.Path != "/c" || op.Op != "create" {
			t.Errorf("failed multi: error %v, want ErrNodeExists for create /c", r[1].Err)
		}
		for i, part := range r[1].Multi {
			want := error(ErrRolledBack)
			if i == 1 {
				want = ErrNodeExists
			}
			if !errors.Is(part.Err, want) {
				t.Errorf("operation %d: error %v, want %v", i, part.Err, want)
			}
		}
		stop(t, c, pc)
	})
}
