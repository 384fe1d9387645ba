package zkserver_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// gateStore is a MemStore whose commits can be delayed, counted, and made to fail.
type gateStore struct {
	*zkserver.MemStore
	gate  chan struct{} // if not nil, each commit takes one token
	delay atomic.Int64  // duration of a commit in nanoseconds

	mu      sync.Mutex
	commits int
	failAt  int  // number of the commit that fails, from 1; 0 means none
	applied bool // whether the failing commit is stored anyway
}

var errDisk = errors.New("disk on fire")

func (s *gateStore) Commit(changes []zkserver.Change) error {
	if s.gate != nil {
		<-s.gate
	}
	time.Sleep(time.Duration(s.delay.Load()))
	s.mu.Lock()
	s.commits++
	fail, applied := s.commits == s.failAt, s.applied
	s.mu.Unlock()
	if !fail || applied {
		if err := s.MemStore.Commit(changes); err != nil {
			return err
		}
	}
	if fail {
		return errDisk
	}
	return nil
}

func (s *gateStore) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commits
}

func connected(t testing.TB, c *rawClient, timeout time.Duration) *rawClient {
	t.Helper()
	resp, err := c.connect(zkproto.ConnectRequest{TimeoutMS: int32(timeout.Milliseconds())})
	if err != nil || resp.SessionID == 0 {
		t.Fatalf("connect returned %+v, error %v; want a session", resp, err)
	}
	return c
}

// inbox collects in the background what a client receives.
type inbox struct {
	mu  sync.Mutex
	got []message
	err error
}

func collect(c *rawClient) *inbox {
	in := &inbox{}
	go func() {
		for {
			m, err := c.receive()
			in.mu.Lock()
			if err != nil {
				in.err = err
				in.mu.Unlock()
				return
			}
			in.got = append(in.got, m)
			in.mu.Unlock()
		}
	}()
	return in
}

func (in *inbox) len() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.got)
}

func (in *inbox) ended() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.err != nil
}

func TestNothingIsHeardBeforeTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &gateStore{MemStore: zkserver.NewMemStore()}
		_, dial := startPipe(t, zkserver.Config{}, store)
		writer, reader := connected(t, dial(), time.Hour), connected(t, dial(), time.Hour)
		reader.mustDo(t, zkproto.OpGetChildren, &zkproto.PathWatchRequest{Path: "/", Watch: true})
		store.gate = make(chan struct{})
		written, read := collect(writer), collect(reader)
		if _, err := writer.send(zkproto.OpCreate, createRequest("/a", nil, 0)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if _, err := reader.send(zkproto.OpExists, &zkproto.PathWatchRequest{Path: "/a"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if written.len() != 0 || read.len() != 0 {
			t.Fatalf("before the commit, the writer received %d messages and the reader %d; want none", written.len(), read.len())
		}
		close(store.gate)
		synctest.Wait()
		if written.len() != 1 || read.len() != 2 {
			t.Fatalf("after the commit, the writer received %d messages and the reader %d; want 1 and 2", written.len(), read.len())
		}
		if read.got[0].event == nil || read.got[1].header.Err != 0 {
			t.Errorf("the reader received %+v, want the event and then its response", read.got)
		}
	})
}

func TestWritersShareACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &gateStore{MemStore: zkserver.NewMemStore()}
		_, dial := startPipe(t, zkserver.Config{}, store)
		var clients []*rawClient
		for range 20 {
			clients = append(clients, connected(t, dial(), time.Hour))
		}
		before := store.count()
		store.gate = make(chan struct{})
		var boxes []*inbox
		for i, c := range clients {
			boxes = append(boxes, collect(c))
			for j := range 10 {
				if _, err := c.send(zkproto.OpCreate, createRequest(fmt.Sprintf("/%d-%d", i, j), nil, 0)); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
		}
		close(store.gate)
		synctest.Wait()
		for i, b := range boxes {
			if b.len() != 10 {
				t.Errorf("client %d received %d responses, want 10", i, b.len())
			}
			for j, m := range b.got {
				if m.header.XID != int32(j+1) || m.header.Err != 0 {
					t.Errorf("client %d, response %d: header %+v, want xid %d and no error", i, j, m.header, j+1)
				}
			}
		}
		if n := store.count() - before; n != 2 {
			t.Errorf("%d commits for 200 writes, want the first one's and one for all others", n)
		}
	})
}

func TestReadsDoNotCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &gateStore{MemStore: zkserver.NewMemStore()}
		_, dial := startPipe(t, zkserver.Config{}, store)
		c := connected(t, dial(), time.Hour)
		before := store.count()
		c.mustDo(t, zkproto.OpPing, nil)
		c.mustDo(t, zkproto.OpGetData, &zkproto.PathWatchRequest{Path: "/", Watch: true})
		if _, err := c.do(zkproto.OpCreate, createRequest("/", nil, 0), nil); !errors.Is(err, zkproto.ErrNodeExists) {
			t.Error(err)
		}
		if n := store.count() - before; n != 0 {
			t.Errorf("%d commits for reads, want none", n)
		}
	})
}

func TestFailedCommitEndsTheServer(t *testing.T) {
	for _, applied := range []bool{false, true} {
		t.Run(fmt.Sprintf("applied=%v", applied), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &gateStore{MemStore: zkserver.NewMemStore(), failAt: 4, applied: applied}
				s, dial := startPipe(t, zkserver.Config{}, store)
				writer, reader := connected(t, dial(), time.Hour), connected(t, dial(), time.Hour)
				if s.Err() != nil {
					t.Error(s.Err())
				}
				written, read := collect(writer), collect(reader)
				if _, err := writer.send(zkproto.OpCreate, createRequest("/a", nil, 2)); err != nil {
					t.Fatal(err)
				}
				<-s.Done()
				synctest.Wait()
				if !errors.Is(s.Err(), errDisk) {
					t.Errorf("Err returned %v, want %v", s.Err(), errDisk)
				}
				if written.len() != 0 || !written.ended() || read.len() != 0 || !read.ended() {
					t.Errorf("the clients received %d and %d responses, want none and closed connections", written.len(), read.len())
				}
				if _, err := dial().connect(zkproto.ConnectRequest{TimeoutMS: 1000}); !closed(err) {
					t.Errorf("connect after a failed commit: error %v, want a closed connection", err)
				}
			})
		})
	}
}

// TestCrashAtEveryCommit runs the same load many times, each time with a crash at another
// commit, before or after it was stored. A second server then continues with the store.
func TestCrashAtEveryCommit(t *testing.T) {
	for _, applied := range []bool{false, true} {
		for failAt := 2; ; failAt++ {
			store := &gateStore{MemStore: zkserver.NewMemStore(), failAt: failAt, applied: applied}
			over := false
			synctest.Test(t, func(t *testing.T) { over = crashOnce(t, store) })
			if t.Failed() {
				t.Fatalf("the test failed with a crash at commit %d, applied=%v", failAt, applied)
			}
			if over {
				if failAt < 20 {
					t.Errorf("the load has %d commits, want at least 20", failAt)
				}
				break
			}
		}
	}
}

func crashOnce(t *testing.T, store *gateStore) (finished bool) {
	s, dial := startPipe(t, zkserver.Config{}, store)
	c := dial()
	const timeout = 30 * time.Second
	type ack struct {
		path string
		zxid int64
	}
	var acks []ack
	var last int64
	unsure := "" // the path whose response did not arrive
	session, err := c.connect(zkproto.ConnectRequest{TimeoutMS: int32(timeout.Milliseconds())})
	for i := 0; err == nil && i < 12; i++ {
		for _, mode := range []zkproto.CreateMode{zkproto.ModePersistentSequential, zkproto.ModeEphemeral} {
			unsure = fmt.Sprintf("/%d-%d-", i, mode)
			req := &zkproto.MultiRequest{Ops: []zkproto.Operation{
				{Op: zkproto.OpCreate, Request: createRequest(unsure, nil, mode)},
				{Op: zkproto.OpSetData, Request: &zkproto.SetDataRequest{Path: "/", Data: []byte(unsure), Version: -1}},
			}}
			var m message
			if m, err = c.do(zkproto.OpMulti, req, nil); err != nil {
				break
			}
			acks = append(acks, ack{m.body.(*zkproto.MultiResponse).Results[0].Response.(*zkproto.PathResponse).Path, m.header.Zxid})
			last = m.header.Zxid
			unsure = ""
		}
	}
	finished = err == nil
	if !finished {
		<-s.Done()
	}
	if err := s.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}

	store.failAt = 0
	_, dial = startPipe(t, zkserver.Config{}, store)
	c = connected(t, dial(), time.Hour)
	if c.session.SessionID == session.SessionID {
		t.Errorf("session id %x was assigned twice", session.SessionID)
	}
	for _, a := range acks {
		m, err := c.do(zkproto.OpExists, &zkproto.PathWatchRequest{Path: a.path}, nil)
		if err != nil {
			t.Errorf("acknowledged %s: %v", a.path, err)
			continue
		}
		if st := m.body.(*zkproto.StatResponse).Stat; st.Czxid != a.zxid {
			t.Errorf("%s has czxid %d, want the acknowledged %d", a.path, st.Czxid, a.zxid)
		}
	}
	// The unanswered transaction is stored completely or not at all.
	names := c.mustDo(t, zkproto.OpGetChildren, &zkproto.PathWatchRequest{Path: "/"}).body.(*zkproto.GetChildrenResponse).Children
	there := false
	for _, name := range names {
		there = there || unsure != "" && strings.HasPrefix("/"+name, unsure)
	}
	root := c.mustDo(t, zkproto.OpGetData, &zkproto.PathWatchRequest{Path: "/"}).body.(*zkproto.GetDataResponse)
	if unsure != "" && there != (string(root.Data) == unsure) {
		t.Errorf("%s exists: %v, but / has the data %q; want both changes of the multi or none", unsure, there, root.Data)
	}
	want := len(acks) + 1
	if there {
		want++
	}
	if len(names) != want {
		t.Errorf("children %v, want %d", names, want)
	}
	// Sequence numbers continue.
	m := c.mustDo(t, zkproto.OpCreate, createRequest("/next-", nil, zkproto.ModePersistentSequential))
	if path := m.body.(*zkproto.PathResponse).Path; path != fmt.Sprintf("/next-%010d", want-1) {
		t.Errorf("the next sequential node is %s, want %d", path, want-1)
	}
	if m.header.Zxid <= last {
		t.Errorf("zxid %d after the crash, want more than %d", m.header.Zxid, last)
	}
	// The ephemeral nodes remain for the full session timeout, and are then deleted.
	count := func() int {
		return len(c.mustDo(t, zkproto.OpGetChildren, &zkproto.PathWatchRequest{Path: "/"}).body.(*zkproto.GetChildrenResponse).Children)
	}
	before := count()
	time.Sleep(timeout - time.Second)
	if n := count(); n != before {
		t.Errorf("%d nodes before the old session expires, want %d", n, before)
	}
	time.Sleep(2 * time.Second)
	for _, name := range c.mustDo(t, zkproto.OpGetChildren, &zkproto.PathWatchRequest{Path: "/"}).body.(*zkproto.GetChildrenResponse).Children {
		if strings.Contains(name, "-1-") {
			t.Errorf("the ephemeral node %s exists after its session expired", name)
		}
	}
	return finished
}
