package zkserver_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
)

func contractDataWatch(t *testing.T, addr string, c *zk.Conn, b string) {
	other := dial(t, addr, 10*time.Second)
	must(c.Create(b+"/w", nil, 0, open))(t)
	watch := func() <-chan zk.Event {
		_, _, ch, err := other.GetW(b + "/w")
		if err != nil {
			t.Fatal(err)
		}
		return ch
	}
	ch := watch()
	must(c.Create(b+"/w/child", nil, 0, open))(t) // does not fire a data watch
	must(c.Set(b+"/w", []byte("1"), -1))(t)
	wantEvent(t, ch, zk.EventNodeDataChanged, b+"/w")
	ch = watch()
	if err := c.Delete(b+"/w/child", -1); err != nil {
		t.Fatal(err)
	}
	if err := c.Delete(b+"/w", -1); err != nil {
		t.Fatal(err)
	}
	wantEvent(t, ch, zk.EventNodeDeleted, b+"/w")
	if _, _, _, err := other.GetW(b + "/w"); !errors.Is(err, zk.ErrNoNode) {
		t.Error(err)
	}
}

func contractExistsWatch(t *testing.T, addr string, c *zk.Conn, b string) {
	other := dial(t, addr, 10*time.Second)
	watch := func(want bool) <-chan zk.Event {
		ok, _, ch, err := other.ExistsW(b + "/w")
		if err != nil || ok != want {
			t.Fatalf("exists returned %v, error %v; want %v", ok, err, want)
		}
		return ch
	}
	ch := watch(false)
	must(c.Create(b+"/w", nil, 0, open))(t)
	wantEvent(t, ch, zk.EventNodeCreated, b+"/w")
	ch = watch(true)
	must(c.Set(b+"/w", nil, -1))(t)
	wantEvent(t, ch, zk.EventNodeDataChanged, b+"/w")
	ch = watch(true)
	if err := c.Delete(b+"/w", -1); err != nil {
		t.Fatal(err)
	}
	wantEvent(t, ch, zk.EventNodeDeleted, b+"/w")
}

func contractChildWatch(t *testing.T, addr string, c *zk.Conn, b string) {
	other := dial(t, addr, 10*time.Second)
	must(c.Create(b+"/w", nil, 0, open))(t)
	watch := func() <-chan zk.Event {
		_, _, ch, err := other.ChildrenW(b + "/w")
		if err != nil {
			t.Fatal(err)
		}
		return ch
	}
	ch := watch()
	must(c.Set(b+"/w", nil, -1))(t) // does not fire a child watch
	must(c.Create(b+"/w/a", nil, 0, open))(t)
	wantEvent(t, ch, zk.EventNodeChildrenChanged, b+"/w")
	ch = watch()
	must(c.Set(b+"/w/a", nil, -1))(t)
	must(c.Create(b+"/w/a/deep", nil, 0, open))(t)
	other.Sync(b) //nolint:errcheck // waits until earlier events have arrived
	wantSilence(t, ch)
	for _, p := range []string{"/w/a/deep", "/w/a"} {
		if err := c.Delete(b+p, -1); err != nil {
			t.Fatal(err)
		}
	}
	wantEvent(t, ch, zk.EventNodeChildrenChanged, b+"/w")
	ch = watch()
	_, _, data, err := other.GetW(b + "/w")
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Delete(b+"/w", -1); err != nil {
		t.Fatal(err)
	}
	wantEvent(t, ch, zk.EventNodeDeleted, b+"/w")
	wantEvent(t, data, zk.EventNodeDeleted, b+"/w")
}

// A client gets an event before any response that shows the change.
func contractWatchBeforeResponse(t *testing.T, addr string, c *zk.Conn, b string) {
	var mu sync.Mutex
	var seen []string
	other, events, err := zk.Connect([]string{addr}, 10*time.Second, zk.WithLogger(quiet{}), zk.WithLogInfo(false),
		zk.WithEventCallback(func(e zk.Event) {
			if e.Type == zk.EventNodeDataChanged {
				mu.Lock()
				seen = append(seen, e.Path)
				mu.Unlock()
			}
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	for e := range events {
		if e.State == zk.StateHasSession {
			break
		}
	}
	for i := range 50 {
		path := fmt.Sprintf("%s/%d", b, i)
		must(c.Create(path, nil, 0, open))(t)
		if _, _, _, err := other.GetW(path); err != nil {
			t.Fatal(err)
		}
		must(c.Set(path, []byte("new"), -1))(t)
		data, _, err := other.Get(path)
		if err != nil || string(data) != "new" {
			t.Fatalf("get returned %q, error %v; want new", data, err)
		}
		mu.Lock()
		if len(seen) != i+1 {
			t.Errorf("the read of %s returned before the event of its watch", path)
		}
		mu.Unlock()
	}
}

func contractWatchIsOneShot(t *testing.T, addr string, c *zk.Conn, b string) {
	other := dial(t, addr, 10*time.Second)
	_, _, ch, err := other.ChildrenW(b)
	if err != nil {
		t.Fatal(err)
	}
	must(c.Create(b+"/1", nil, 0, open))(t)
	must(c.Create(b+"/2", nil, 0, open))(t)
	wantEvent(t, ch, zk.EventNodeChildrenChanged, b)
	if e, more := <-ch; more {
		t.Errorf("a watch fired twice, the second time with %v", e)
	}
}

func contractDigestACL(t *testing.T, addr string, c *zk.Conn, b string) {
	owner := dial(t, addr, 10*time.Second)
	if _, err := owner.Create(b+"/x", nil, 0, zk.AuthACL(zk.PermAll)); !errors.Is(err, zk.ErrInvalidACL) {
		t.Errorf("ACL of scheme auth without authentication: error %v, want ErrInvalidACL", err)
	}
	if err := owner.AddAuth("digest", []byte("owner:secret")); err != nil {
		t.Fatal(err)
	}
	must(owner.Create(b+"/mine", []byte("1"), 0, zk.AuthACL(zk.PermAll)))(t)
	acl, _, err := owner.GetACL(b + "/mine")
	if want := zk.DigestACL(zk.PermAll, "owner", "secret"); err != nil || len(acl) != 1 || acl[0] != want[0] {
		t.Errorf("ACL %+v %v, want %+v", acl, err, want)
	}
	// The other client can neither read nor watch the node.
	_, _, err = c.Get(b + "/mine")
	wantErr(t, "get", err, zk.ErrNoAuth)
	_, err = c.Set(b+"/mine", nil, -1)
	wantErr(t, "set", err, zk.ErrNoAuth)
	_, _, err = c.Exists(b + "/mine")
	wantErr(t, "exists", err, zk.ErrNoAuth)
	_, _, err = c.Children(b + "/mine")
	wantErr(t, "children", err, zk.ErrNoAuth)
	_, _, err = c.GetACL(b + "/mine")
	wantErr(t, "getACL", err, zk.ErrNoAuth)
	_, err = c.SetACL(b+"/mine", open, -1)
	wantErr(t, "setACL", err, zk.ErrNoAuth)
	_, err = c.Create(b+"/mine/sub", nil, 0, open)
	wantErr(t, "create below", err, zk.ErrNoAuth)
	_, err = c.Multi(&zk.CheckVersionRequest{Path: b + "/mine", Version: -1})
	wantErr(t, "check", err, zk.ErrNoAuth)
	// Deleting depends on the parent's ACL.
	must(owner.Create(b+"/mine/sub", nil, 0, open))(t)
	wantErr(t, "delete below", c.Delete(b+"/mine/sub", -1), zk.ErrNoAuth)
	must(owner.Create(b+"/other", nil, 0, zk.AuthACL(zk.PermAll)))(t)
	if err := c.Delete(b+"/other", -1); err != nil {
		t.Errorf("delete in an open parent: %v", err)
	}
	// Everybody may read, only the owner may write.
	must(owner.Create(b+"/readable", []byte("r"), 0, append(zk.AuthACL(zk.PermAll), zk.WorldACL(zk.PermRead)...)))(t)
	if data, _, err := c.Get(b + "/readable"); err != nil || string(data) != "r" {
		t.Errorf("get returned %q, error %v; want r", data, err)
	}
	_, err = c.Set(b+"/readable", nil, -1)
	wantErr(t, "set", err, zk.ErrNoAuth)
	if acl, _, err := c.GetACL(b + "/readable"); err != nil || len(acl) != 2 || acl[0].ID != "owner:x" {
		t.Errorf("a reader gets the ACL %+v, error %v; want two entries with the password hidden", acl, err)
	}
	// Another identity gives access.
	if err := c.AddAuth("digest", []byte("owner:secret")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Set(b+"/mine", nil, -1); err != nil {
		t.Error(err)
	}
}

func contractInvalidACL(t *testing.T, _ string, c *zk.Conn, b string) {
	for _, acl := range [][]zk.ACL{
		nil,
		{},
		{{Perms: zk.PermAll, Scheme: "world", ID: "someone"}},
		{{Perms: zk.PermAll, Scheme: "nonsense", ID: "x"}},
		{{Perms: zk.PermAll, Scheme: "digest", ID: "nohash"}},
		{{Perms: zk.PermAll, Scheme: "", ID: ""}},
		{{Perms: zk.PermAll, Scheme: "ip", ID: "not an address"}},
		{{Perms: zk.PermAll, Scheme: "world", ID: "anyone"}, {Perms: zk.PermAll, Scheme: "sasl?", ID: "x"}},
	} {
		_, err := c.Create(b+"/x", nil, 0, acl)
		wantErr(t, fmt.Sprintf("create with %+v", acl), err, zk.ErrInvalidACL)
		_, err = c.SetACL(b, acl, -1)
		wantErr(t, fmt.Sprintf("setACL with %+v", acl), err, zk.ErrInvalidACL)
	}
}

func contractContainersAndTTL(t *testing.T, _ string, c *zk.Conn, b string) {
	must(c.CreateContainer(b+"/c", nil, 4, open))(t)
	_, s, err := c.Get(b + "/c")
	if err != nil || s.EphemeralOwner != 0 {
		t.Errorf("container: stat %+v, error %v; want no owner", s, err)
	}
	must(c.Create(b+"/c/child", nil, 0, open))(t)
	_, err = c.CreateTTL(b+"/t", nil, 5, open, time.Minute)
	if err == nil {
		t.Error("a node with a TTL was created, want an error because TTLs are off by default")
	}
}

func contractPipelining(t *testing.T, _ string, c *zk.Conn, b string) {
	const n = 500
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			if _, err := c.Create(fmt.Sprintf("%s/%03d-", b, i), nil, zk.FlagSequence, open); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	names, _, err := c.Children(b)
	if err != nil || len(names) != n {
		t.Fatalf("%d children, error %v; want %d", len(names), err, n)
	}
	numbers := map[string]bool{}
	for _, name := range names {
		numbers[name[4:]] = true
	}
	if len(numbers) != n {
		t.Errorf("%d different sequence numbers, want %d", len(numbers), n)
	}
}

// cutter is a dialer whose connections can be cut.
type cutter struct {
	mu   sync.Mutex
	last net.Conn
	hold chan struct{} // dials wait while not nil
}

func (d *cutter) dial(network, addr string, timeout time.Duration) (net.Conn, error) {
	d.mu.Lock()
	hold := d.hold
	d.mu.Unlock()
	if hold != nil {
		<-hold
	}
	c, err := net.DialTimeout(network, addr, timeout)
	d.mu.Lock()
	d.last = c
	d.mu.Unlock()
	return c, err
}

// A client that has lost its connection resumes its session and keeps its ephemeral nodes.
// Its watches fire for changes that happened in the meantime, but not for earlier ones.
func contractReconnect(t *testing.T, addr string, c *zk.Conn, b string) {
	d := &cutter{}
	states := make(chan zk.State, 100)
	other, _, err := zk.Connect([]string{addr}, 20*time.Second, zk.WithLogger(quiet{}), zk.WithLogInfo(false), zk.WithDialer(d.dial),
		zk.WithEventCallback(func(e zk.Event) {
			if e.Type == zk.EventSession {
				states <- e.State
			}
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	await := func(want zk.State) {
		t.Helper()
		deadline := time.After(2 * time.Minute)
		for {
			select {
			case s := <-states:
				if s == want {
					return
				}
			case <-deadline:
				t.Fatalf("never %v", want)
			}
		}
	}
	await(zk.StateHasSession)
	id := other.SessionID()
	for _, n := range []string{"same", "changed", "deleted", "parent", "quiet"} {
		must(c.Create(b+"/"+n, nil, 0, open))(t)
	}
	must(other.Create(b+"/mine", nil, zk.FlagEphemeral, open))(t)
	watches := map[string]<-chan zk.Event{}
	for _, n := range []string{"same", "changed", "deleted"} {
		_, _, ch, err := other.GetW(b + "/" + n)
		if err != nil {
			t.Fatal(err)
		}
		watches[n] = ch
	}
	for _, n := range []string{"parent", "quiet"} {
		_, _, ch, err := other.ChildrenW(b + "/" + n)
		if err != nil {
			t.Fatal(err)
		}
		watches[n] = ch
	}
	_, _, created, err := other.ExistsW(b + "/created")
	if err != nil {
		t.Fatal(err)
	}
	hold := make(chan struct{})
	d.mu.Lock()
	d.hold = hold
	if err := d.last.Close(); err != nil {
		t.Error(err)
	}
	d.mu.Unlock()
	await(zk.StateDisconnected)
	must(c.Set(b+"/changed", []byte("x"), -1))(t)
	if err := c.Delete(b+"/deleted", -1); err != nil {
		t.Fatal(err)
	}
	must(c.Create(b+"/parent/x", nil, 0, open))(t)
	must(c.Create(b+"/created", nil, 0, open))(t)
	d.mu.Lock()
	d.hold = nil
	d.mu.Unlock()
	close(hold)
	await(zk.StateHasSession)
	if other.SessionID() != id {
		t.Errorf("session %x after the reconnect, want %x", other.SessionID(), id)
	}
	wantEvent(t, watches["changed"], zk.EventNodeDataChanged, b+"/changed")
	wantEvent(t, watches["deleted"], zk.EventNodeDeleted, b+"/deleted")
	wantEvent(t, watches["parent"], zk.EventNodeChildrenChanged, b+"/parent")
	wantEvent(t, created, zk.EventNodeCreated, b+"/created")
	wantSilence(t, watches["same"])
	wantSilence(t, watches["quiet"])
	must(c.Set(b+"/same", nil, -1))(t)
	wantEvent(t, watches["same"], zk.EventNodeDataChanged, b+"/same")
	must(c.Create(b+"/quiet/x", nil, 0, open))(t)
	wantEvent(t, watches["quiet"], zk.EventNodeChildrenChanged, b+"/quiet")
	if _, s, err := c.Get(b + "/mine"); err != nil || s.EphemeralOwner != id {
		t.Errorf("ephemeral node: stat %+v, error %v; want owner %x", s, err, id)
	}
}

// A client that sends nothing loses its session and its ephemeral nodes.
func contractExpiry(t *testing.T, addr string, c *zk.Conn, b string) {
	if testing.Short() {
		t.Skip("it waits for five seconds")
	}
	d := &cutter{}
	other, events, err := zk.Connect([]string{addr}, 4*time.Second, zk.WithLogger(quiet{}), zk.WithLogInfo(false), zk.WithDialer(d.dial))
	if err != nil {
		t.Fatal(err)
	}
	for e := range events {
		if e.State == zk.StateHasSession {
			break
		}
	}
	id := other.SessionID()
	must(other.Create(b+"/e", nil, zk.FlagEphemeral, open))(t)
	_, _, deleted, err := c.ExistsW(b + "/e")
	if err != nil {
		t.Fatal(err)
	}
	hold := make(chan struct{})
	d.mu.Lock()
	d.hold = hold
	if err := d.last.Close(); err != nil {
		t.Error(err)
	}
	d.mu.Unlock()
	start := time.Now()
	wantEvent(t, deleted, zk.EventNodeDeleted, b+"/e")
	if after := time.Since(start); after < 2*time.Second {
		t.Errorf("the session expired after %v, want at least 2s", after)
	}
	d.mu.Lock()
	d.hold = nil
	d.mu.Unlock()
	close(hold)
	expired := false
	for e := range events {
		expired = expired || e.State == zk.StateExpired
		if e.State == zk.StateHasSession && expired {
			break
		}
	}
	if other.SessionID() == id {
		t.Error("the client still has the expired session")
	}
	other.Close()
}

func contractLargeData(t *testing.T, _ string, c *zk.Conn, b string) {
	data := bytes.Repeat([]byte("x"), 1<<20-1024)
	must(c.Create(b+"/large", data, 0, open))(t)
	got, s, err := c.Get(b + "/large")
	if err != nil || !bytes.Equal(got, data) || int(s.DataLength) != len(data) {
		t.Errorf("read %d bytes, error %v; want the %d bytes that were written", len(got), err, len(data))
	}
}

func contractServerNodes(t *testing.T, _ string, c *zk.Conn, _ string) {
	names, _, err := c.Children("/zookeeper")
	if err != nil || len(names) != 2 {
		t.Errorf("children of /zookeeper %v, error %v; want two", names, err)
	}
	_, err = c.Set("/zookeeper/config", nil, -1)
	wantErr(t, "set of /zookeeper/config", err, zk.ErrNoAuth)
	if err := c.Delete("/zookeeper/quota", -1); err == nil {
		t.Error("deletion of /zookeeper/quota succeeded, want an error")
	}
}

func fourLetters(addr, word string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if _, err := c.Write([]byte(word)); err != nil {
		return "", err
	}
	b, err := io.ReadAll(bufio.NewReader(c))
	return string(b), err
}

func contractFourLetterWords(t *testing.T, addr string, _ *zk.Conn, _ string) {
	// Apache ZooKeeper 3.8.4 has reported -1 outstanding requests under load.
	for word, want := range map[string]string{
		"ruok": `^imok$`,
		"srvr": `(?s)^Zookeeper version: 3\.\d+\.\d+.*, built on .*\nLatency min/avg/max: \d+/[\d.]+/\d+\nReceived: \d+\nSent: \d+\nConnections: \d+\nOutstanding: -?\d+\nZxid: 0x[0-9a-f]+\nMode: \w+\nNode count: \d+\n`,
		"stat": `(?s)^Zookeeper version: .*\nClients:(\n /[^\n]*\[\d+\]\(queued=\d+,recved=\d+,sent=\d+\))+\n\nLatency min/avg/max: `,
		"mntr": `(?s)^zk_version\t3\..*\nzk_server_state\t\w+\n.*zk_znode_count\t\d+\n`,
		"isro": `^rw$`,
		"envi": `^Environment:\nzookeeper\.version=3\.\d+\.\d+.*\n`,
	} {
		got, err := fourLetters(addr, word)
		if err == nil && strings.Contains(got, "not in the whitelist") {
			t.Logf("%s: %s", word, got)
			continue
		}
		if err != nil || !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s returned %.500q, error %v; want a match of %s", word, got, err, want)
		}
	}
}
