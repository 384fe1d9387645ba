package clienttable

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func newTable() *Table {
	return New(func(topic string) bool { return !strings.HasPrefix(topic, "absent") }, start)
}

// connect returns a connection that has sent a request of 10 bytes.
func (t *Table) connect(user, clientID string, at time.Time) *Connection {
	c := &Connection{}
	c.CountRequest(10, at.UnixNano())
	t.Identify(c, clientstatus.Identity{User: user, ClientID: clientID})
	c.Settle()
	return c
}

func (t *Table) reportAll(at time.Time) clientstatus.Report {
	return t.Report(at, func(string) bool { return true })
}

func find(t *testing.T, r clientstatus.Report, clientID string) clientstatus.Application {
	t.Helper()
	i := slices.IndexFunc(r.Applications, func(a clientstatus.Application) bool { return a.ClientID == clientID })
	if i < 0 {
		t.Fatalf("none of %d applications has the client id %q", len(r.Applications), clientID)
	}
	return r.Applications[i]
}

func TestSumsOfOpenAndClosedConnections(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}, {1, 2, 0}} {
		table := newTable()
		var all []*Connection
		for range order {
			c := table.connect("u", "a", start)
			c.CountResponse(7)
			c.CountThrottled(time.Second)
			all = append(all, c)
		}
		for closed, i := range order {
			table.Close(all[i], start.Add(time.Minute))
			a := find(t, table.reportAll(start.Add(time.Hour)), "a")
			if a.Connections != 2-closed || a.BytesIn != 30 || a.BytesOut != 21 || a.ThrottledMS != 3000 || a.IdleSeconds != 59*60 {
				t.Errorf("order %v, after %d: %+v", order, closed+1, a)
			}
		}
		table.connect("u", "a", start.Add(time.Hour))
		if a := find(t, table.reportAll(start.Add(time.Hour)), "a"); a.Connections != 1 || a.BytesIn != 40 || table.closed.bytes != 0 {
			t.Errorf("after its return: %+v, and %d bytes of closed applications", a, table.closed.bytes)
		}
	}
}

func TestOldEntriesExpire(t *testing.T) {
	table := newTable()
	job, service := table.connect("u", "job", start), table.connect("u", "service", start)
	job.NoteWrite("t")
	service.NoteWrite("once")
	table.Close(job, start)

	last := start.Add(clientstatus.Keep)
	service.CountRequest(1, last.UnixNano())
	service.NoteRead("t")
	table.Expire(last)
	if a := find(t, table.reportAll(last), "job"); len(a.Written) != 1 {
		t.Errorf("on the next day: %+v", a)
	}
	r := table.reportAll(last.Add(time.Second))
	if a := find(t, r, "service"); len(r.Applications) != 1 || len(a.Written) != 0 || len(a.Read) != 1 || r.Forgot {
		t.Errorf("afterwards: %+v", r)
	}
	table.Expire(last.Add(time.Hour))
	if table.Len() != 1 || table.openTopics.Load() != 1 || table.closed.bytes != 0 || len(table.closed.bySource) != 0 {
		t.Errorf("the table keeps %d applications, %d topics and %+v", table.Len(), table.openTopics.Load(), table.closed)
	}
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestNewNamesDoNotGrowTheTable(t *testing.T) {
	table := newTable()
	table.Close(table.connect("backup", "nightly", start), start)
	before := heapBytes()
	for i := range 20_000 {
		c := table.connect("careless", fmt.Sprint(i, strings.Repeat("ä", 1000)), start.Add(time.Minute))
		c.NoteWrite("t")
		table.Close(c, start.Add(time.Minute))
	}
	if grown := heapBytes() - before; grown > maxClosedBytes*5/4 {
		t.Errorf("the table has %d bytes, want about %d", grown, maxClosedBytes)
	}
	r := table.reportAll(start.Add(time.Hour))
	find(t, r, "nightly")
	if !r.Forgot {
		t.Error("the report does not say that applications are missing")
	}
	for _, a := range r.Applications {
		if len(a.ClientID) > clientstatus.MaxText+len("…") || !utf8.ValidString(a.ClientID) {
			t.Fatalf("the client id %q", a.ClientID)
		}
	}
	if table.reportAll(start.Add(2 * clientstatus.Keep)).Forgot {
		t.Error("the report still says so when those applications would have expired")
	}
}

func TestManySourcesLoseTheOldest(t *testing.T) {
	table, n := newTable(), maxClosedBytes/applicationBytes+10
	for i := range n {
		at := start.Add(time.Duration(i) * time.Second)
		table.Close(table.connect(fmt.Sprint(i), "a", at), at)
	}
	r := table.reportAll(start.Add(time.Duration(n) * time.Second))
	for _, a := range r.Applications {
		if a.IdleSeconds > int64(len(r.Applications)) {
			t.Fatalf("%+v is not among the newest %d", a, len(r.Applications))
		}
	}
	if !r.Forgot {
		t.Error("the report does not say that applications are missing")
	}
}

func TestChangesOfIdentity(t *testing.T) {
	table := newTable()
	c := &Connection{}
	c.CountRequest(10, start.UnixNano())
	table.Identify(c, clientstatus.Identity{ClientID: "a", Broker: true})
	c.SetSoftware("kgo", strings.Repeat("1", 1<<20))
	table.Identify(c, clientstatus.Identity{ClientID: "a", Broker: true})
	if a := find(t, table.reportAll(start), "a"); table.Len() != 1 || a.BytesIn != 10 || len(a.Version) != clientstatus.MaxText+len("…") {
		t.Errorf("after the introduction, %d applications with %+v", table.Len(), a)
	}
	c.Settle()
	for i := range 1000 {
		table.Identify(c, clientstatus.Identity{ClientID: fmt.Sprint(i), Broker: true})
	}
	if table.Len() != maxChanges {
		t.Errorf("one connection has made %d applications, want %d", table.Len(), maxChanges)
	}
	table.Identify(c, clientstatus.Identity{ClientID: "a"})
	if c.Identity().Broker {
		t.Error("a client that has used up its changes stays a broker")
	}
}

func TestLimitsOfTopics(t *testing.T) {
	table := newTable()
	var all []*Connection
	for i := range maxOpenTopics / maxTopics {
		c := table.connect("u", fmt.Sprint(i), start)
		for topic := range maxTopics {
			c.NoteRead(fmt.Sprint(topic))
		}
		c.NoteRead("absent")
		if i == 0 {
			c.NoteRead("one more")
		}
		all = append(all, c)
	}
	late := table.connect("u", "late", start)
	late.NoteWrite("t")
	r := table.reportAll(start)
	for id, want := range map[string]struct {
		topics int
		more   bool
	}{"0": {maxTopics, true}, "1": {maxTopics, false}, "late": {0, true}} {
		if a := find(t, r, id); len(a.Read)+len(a.Written) != want.topics || a.MoreTopics != want.more {
			t.Errorf("%s has %d topics, more: %v; want %+v", id, len(a.Read)+len(a.Written), a.MoreTopics, want)
		}
	}
	table.Close(all[0], start)
	late.NoteWrite("t")
	if a := find(t, table.reportAll(start), "late"); len(a.Written) != 1 {
		t.Errorf("after another application has left: %+v", a)
	}
}

func TestOldRequests(t *testing.T) {
	table := newTable()
	old, recent := table.connect("u", "old", start), table.connect("u", "recent", start)
	removed := 0
	for key, baseline := range kafka4Baseline {
		recent.NoteVersion(protocol.APIKey(key), baseline)
		for version := range baseline {
			old.NoteVersion(protocol.APIKey(key), version)
			removed++
		}
	}
	recent.NoteVersion(protocol.ShareFetch, 1)
	recent.NoteVersion(protocol.ApiVersions, -1) // its route takes any version
	r := table.reportAll(start)
	if got := find(t, r, "recent").OldRequests; got != nil {
		t.Errorf("current versions count as %v", got)
	}
	if got := find(t, r, "old").OldRequests; len(got) != removed || got[0] != "Produce v0" || got[6] != "Fetch v3" {
		t.Errorf("%d removed versions count as %v", removed, got)
	}
}

// request is what the table costs a produce in the steady state.
func request(c *Connection, topic string) {
	c.CountRequest(100, start.UnixNano())
	c.NoteVersion(protocol.Produce, 9)
	c.NoteWrite(topic)
	c.CountResponse(50)
}

// The test holds the table's lock, so a request that needs it never ends.
func TestRequestsNeedNoLockAndNoMemory(t *testing.T) {
	table := newTable()
	c := table.connect("u", "a", start)
	for i := range maxTopics {
		c.NoteWrite(fmt.Sprint(i))
	}
	table.mu.Lock()
	defer table.mu.Unlock()
	for _, topic := range []string{"17", "absent", "without room"} {
		if n := testing.AllocsPerRun(100, func() { request(c, topic); c.NoteVersion(protocol.Fetch, 0) }); n > 0 {
			t.Errorf("topic %s: %.0f allocations", topic, n)
		}
	}
}

func BenchmarkRequest(b *testing.B) {
	c := newTable().connect("u", "a", start)
	b.ReportAllocs()
	for b.Loop() {
		request(c, "orders")
	}
}
