package api

import (
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// fetchLimits are those of a small broker.
var fetchLimits = fetch.Config{
	ClientSessions: fetch.AnySessions, ClientSessionBytes: 64 << 20, FollowerSessionBytes: 96 << 20,
	WaitingBytes: 48 << 20, LightWaitBytes: 12 << 20, WorkSlots: 2,
}

// fetchWorld is a world that reports its budgets.
type fetchWorld struct {
	*world
	sources []func() []budget.Usage
}

func newFetchWorld(t testing.TB, edit func(*fetch.Config)) *fetchWorld {
	w := &fetchWorld{}
	w.world = newWorldWith(t, server.Config{}, func(d *Deps) {
		edit(&d.Fetch)
		d.AddBudgets = w.add
	})
	return w
}

func (w *fetchWorld) add(source func() []budget.Usage) { w.sources = append(w.sources, source) }

func (w *fetchWorld) usage(name string) budget.Usage {
	for _, source := range w.sources {
		for _, u := range source() {
			if u.Name == name {
				return u
			}
		}
	}
	w.t.Fatalf("there is no budget %s", name)
	return budget.Usage{}
}

// connect returns a connection that ends with the test.
func (w *world) connect() net.Conn {
	c := w.dial(w.brokers)
	w.t.Cleanup(func() { c.Close() })
	return c
}

func (w *world) fetchOn(c net.Conn, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	w.send(c, req, 12)
	return w.receive(c, req).(*kmsg.FetchResponse)
}

// countFetched returns the number of partitions in a response, and of those with records.
func countFetched(resp *kmsg.FetchResponse) (partitions, withRecords int) {
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			partitions++
			withRecords += min(len(p.RecordBatches), 1)
		}
	}
	return partitions, withRecords
}

// Idle consumers without sessions are ten times as many as the budget of waiting fetches holds. None of them spins, and a
// record reaches all without delay.
func TestIdleConsumersBeyondTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const consumers, partitions, maxWait = 30, 100, 500 * time.Millisecond
		w := newFetchWorld(t, func(cfg *fetch.Config) { cfg.WaitingBytes = 70_000 })
		w.lead("t", partitions, 0)
		req := fetchFirst("t", partitions)
		req.MaxWaitMillis = int32(maxWait.Milliseconds())
		kind := &kmsg.FetchRequest{Version: 12}
		var conns []net.Conn
		for range consumers {
			conns = append(conns, w.connect())
		}
		// round sends a fetch on each connection, and returns those that get no record.
		round := func(conns []net.Conn, want time.Duration, meanwhile func()) (empty []net.Conn) {
			t.Helper()
			begin := time.Now()
			responses, took := make([]*kmsg.FetchResponse, len(conns)), make([]time.Duration, len(conns))
			var all sync.WaitGroup
			for i, c := range conns {
				w.send(c, req, 12)
				synctest.Wait()
				all.Go(func() {
					responses[i] = w.receive(c, kind).(*kmsg.FetchResponse)
					took[i] = time.Since(begin)
				})
			}
			meanwhile()
			all.Wait()
			for i, c := range conns {
				n, withRecords := countFetched(responses[i])
				if took[i] != want || n != partitions {
					t.Fatalf("consumer %d: %d partitions after %v, want %d after %v", i, n, took[i], partitions, want)
				}
				if withRecords == 0 {
					empty = append(empty, c)
				}
			}
			return empty
		}
		round(conns, maxWait, func() {
			time.Sleep(maxWait - 1)
			if u := w.usage("client_waiting_fetches"); u.Used > u.Limit || u.Full != consumers*9/10 {
				t.Errorf("%+v, want that nine of ten fetches did not fit", u)
			}
			if u := w.usage("light_fetch_waits"); u.Used < consumers*9/10*1000 {
				t.Errorf("%+v, want that these fetches still wait", u)
			}
		})
		empty := round(conns, maxWait/2, func() {
			time.Sleep(maxWait / 2)
			w.produce("t", 77, batch(1, 1))
		})
		if left := round(empty, 0, func() {}); len(left) > 0 {
			t.Errorf("%d consumers have not got the record with their next fetch", len(left))
		}
	})
}

// Idle consumers have taken all room for the sessions of clients. A follower that starts then gets its session.
func TestFollowerGetsASessionBesideConsumers(t *testing.T) {
	const partitions = 100
	w := newFetchWorld(t, func(cfg *fetch.Config) { cfg.ClientSessionBytes = 100_000 })
	w.lead("t", partitions, 0, self, 2)
	open := func(c net.Conn, replica int32) int32 {
		req := fetchFirst("t", partitions)
		req.ReplicaID, req.SessionEpoch = replica, fetch.InitialEpoch
		return w.fetchOn(c, req).SessionID
	}
	for consumers := 0; open(w.connect(), -1) != 0; consumers++ {
		if consumers > 10 {
			t.Fatal("the sessions of clients have no limit")
		}
	}
	if open(w.connect(), 77) != 0 {
		t.Error("a client with the id of no broker got a session")
	}
	follower := w.connect()
	next := kmsg.NewPtrFetchRequest()
	next.ReplicaID, next.SessionID, next.SessionEpoch, next.MaxBytes = 2, open(follower, 2), 1, 1<<20
	w.produce("t", 5, batch(1, 1))
	if n, withRecords := countFetched(w.fetchOn(follower, next)); n != 1 || withRecords != 1 {
		t.Errorf("a record cost the follower %d partitions, %d of them with records; want 1", n, withRecords)
	}
}

// The budgets count at least the memory that waiting fetches take, and at most about twice as much.
func TestFetchCostIsTheMemory(t *testing.T) {
	race.Skip(t, "it measures the heap")
	if isolate.Rerun(t) {
		return
	}
	for name, test := range map[string]struct {
		budget             string
		topics, partitions int32
		edit               func(*fetch.Config)
	}{
		"session":     {"client_fetch_sessions", 1, 500, func(*fetch.Config) {}},
		"many topics": {"client_fetch_sessions", 200, 1, func(*fetch.Config) {}},
		"no session":  {"client_waiting_fetches", 1, 500, func(cfg *fetch.Config) { cfg.ClientSessions = 0 }},
		"light":       {"light_fetch_waits", 1, 500, func(cfg *fetch.Config) { cfg.ClientSessions, cfg.WaitingBytes = 0, 0 }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const consumers = 20
				w := newFetchWorld(t, test.edit)
				req := fetchFirst("", 1)
				req.Topics, req.SessionEpoch = nil, fetch.InitialEpoch
				for i := range test.topics {
					topic := fmt.Sprint("topic-", i)
					w.lead(topic, test.partitions, 0)
					req.Topics = append(req.Topics, fetchFirst(topic, test.partitions).Topics...)
				}
				var conns []net.Conn
				for range 2 * consumers {
					conns = append(conns, w.connect())
					w.fetchOn(conns[len(conns)-1], fetchOne("none", 0, 0))
				}
				req.MaxWaitMillis = 10_000
				wait := func(conns []net.Conn) (heap, counted int64) {
					for _, c := range conns {
						w.send(c, req, 12)
					}
					synctest.Wait()
					return pools.LiveHeap(), w.usage(test.budget).Used
				}
				heapBefore, countedBefore := wait(conns[:consumers])
				heap, counted := wait(conns[consumers:])
				heap, counted = (heap-heapBefore)/consumers, (counted-countedBefore)/consumers
				t.Logf("a fetch takes %d bytes, and counts %d", heap, counted)
				const noise = 8 << 10 // a connection may or may not have a buffer
				if counted < heap || counted > 2*max(heap, 0)+noise {
					t.Fail()
				}
			})
		})
	}
}
