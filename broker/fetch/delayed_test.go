package fetch

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// fetch returns the response, also if the request has to wait.
func fetch(m *Manager, ctx context.Context, req *Request) Response {
	return fetchUntil(m, ctx, req, nil)
}

// fetchUntil is fetch that ends the wait when end is closed.
func fetchUntil(m *Manager, ctx context.Context, req *Request, end <-chan struct{}) Response {
	got, wait := m.Fetch(ctx, req)
	if wait == nil {
		return got
	}
	answered := make(chan Response, 1)
	wait.Start(func(r Response) { answered <- r }, nil)
	select {
	case got = <-answered:
		return got
	case <-end:
		wait.End(false)
	case <-ctx.Done():
		wait.End(true)
	}
	return <-answered
}

// waits runs a fetch in a synctest bubble. The returned function returns the response and how long
// it took.
func waits(m *Manager, ctx context.Context, req *Request) func() (Response, time.Duration) {
	return waitsUntil(m, ctx, req, nil)
}

func waitsUntil(m *Manager, ctx context.Context, req *Request, end <-chan struct{}) func() (Response, time.Duration) {
	var got Response
	var took time.Duration
	begin := time.Now()
	done := make(chan struct{})
	go func() {
		got = fetchUntil(m, ctx, req, end)
		took = time.Since(begin)
		close(done)
	}()
	return func() (Response, time.Duration) { <-done; return got, took }
}

func TestWaiting(t *testing.T) {
	for _, mode := range []string{"sessionless", "session"} {
		t.Run(mode, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(map[string]int{"t": 5, "other": 1})
				m := c.manager(t, 10)
				epoch := int32(0)
				session := int32(0)
				if mode == "session" {
					req := request(0, InitialEpoch, all("t", 5, 0)...)
					session = fetch(m, t.Context(), req).SessionID
				}
				next := func() *Request {
					req := request(0, FinalEpoch, all("t", 5, 0)...)
					if mode == "session" {
						epoch++
						req = request(session, epoch)
					}
					req.MaxWait = 500 * time.Millisecond
					return req
				}
				// Without records, the response is sent after MaxWait.
				got, took := waits(m, t.Context(), next())()
				if took != 500*time.Millisecond {
					t.Errorf("an empty fetch took %v, want 500ms", took)
				}
				if mode == "session" {
					expect(t, got, "")
				} else {
					expect(t, got, "t-0:0 t-1:0 t-2:0 t-3:0 t-4:0 ")
				}
				// New records end the wait.
				result := waits(m, t.Context(), next())
				time.Sleep(100 * time.Millisecond)
				c.partitions["other"][0].append(1) // not ours
				time.Sleep(100 * time.Millisecond)
				c.partitions["t"][3].append(9)
				got, took = result()
				if took != 200*time.Millisecond || !slices.ContainsFunc(got.Results, func(r Result) bool { return r.Partition == 3 && r.Range.Len == 9 }) {
					t.Errorf("after %v: %s; want 9 bytes of partition 3 after 200ms", took, show(got))
				}
				// MinBytes is more than one append adds.
				c.partitions["t"][3].change(func() { c.partitions["t"][3].hw, c.partitions["t"][3].lso = 0, 0 })
				req := next()
				req.MinBytes = 10
				result = waits(m, t.Context(), req)
				for i := range 4 {
					time.Sleep(50 * time.Millisecond)
					c.partitions["t"][i].append(3)
				}
				got, took = result()
				sum := 0
				for _, r := range got.Results {
					sum += r.Range.Len
				}
				if took != 200*time.Millisecond || sum != 12 {
					t.Errorf("after %v: %d bytes, %s; want 12 after 200ms", took, sum, show(got))
				}
				for i := range 4 {
					c.partitions["t"][i].change(func() { c.partitions["t"][i].hw, c.partitions["t"][i].lso = 0, 0 })
				}
				// After MaxWait, the response has fewer bytes than MinBytes.
				req = next()
				req.MinBytes = 10
				result = waits(m, t.Context(), req)
				time.Sleep(time.Millisecond)
				c.partitions["t"][0].append(3)
				got, took = result()
				if took != 500*time.Millisecond || !slices.ContainsFunc(got.Results, func(r Result) bool { return r.Partition == 0 && r.Range.Len == 3 }) {
					t.Errorf("after %v: %s; want 3 bytes of partition 0 after 500ms", took, show(got))
				}
				c.partitions["t"][0].change(func() { c.partitions["t"][0].hw, c.partitions["t"][0].lso = 0, 0 })
				// An error ends the wait.
				result = waits(m, t.Context(), next())
				time.Sleep(time.Millisecond)
				c.partitions["t"][2].change(func() { c.partitions["t"][2].err = kerr.KafkaStorageError })
				if got, took = result(); took != time.Millisecond {
					t.Errorf("after %v: %s; want the error after 1ms", took, show(got))
				}
				c.partitions["t"][2].change(func() { c.partitions["t"][2].err = nil })
				// The broker drains.
				fetch(m, t.Context(), nextNow(next))
				draining := make(chan struct{})
				result = waitsUntil(m, t.Context(), next(), draining)
				time.Sleep(time.Millisecond)
				close(draining)
				if _, took = result(); took != time.Millisecond {
					t.Errorf("the fetch took %v after Drain, want 1ms", took)
				}
				// The client disconnects.
				ctx, cancel := context.WithCancel(t.Context())
				result = waits(m, ctx, next())
				time.Sleep(time.Millisecond)
				cancel()
				if got, took = result(); took != time.Millisecond || len(got.Results) != 0 {
					t.Errorf("after %v: %s; want nothing after 1ms", took, show(got))
				}
			})
		})
	}
}

func nextNow(next func() *Request) *Request {
	r := next()
	r.MaxWait = 0
	return r
}

// Appends race with a fetch that starts to wait. No record may be missed.
func TestNoLostWakeups(t *testing.T) {
	c := newCluster(map[string]int{"t": 3})
	m := c.manager(t, 10)
	id := fetch(m, t.Context(), request(0, InitialEpoch, all("t", 3, 0)...)).SessionID
	go func() {
		for i := range 3000 {
			c.partitions["t"][i%3].append(1)
		}
	}()
	offsets := [3]int64{}
	var moved []PartitionRequest
	for epoch := int32(1); offsets[0]+offsets[1]+offsets[2] < 3000; epoch++ {
		req := request(id, epoch, moved...)
		req.MaxWait = time.Minute
		got := fetch(m, t.Context(), req)
		moved = moved[:0]
		for _, r := range got.Results {
			offsets[r.Partition] += int64(r.Range.Len)
			moved = append(moved, all("t", 3, offsets[r.Partition])[r.Partition])
		}
	}
}

// Records are appended between the read and the watch.
func TestMovedBeforeTheWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, epoch := range []int32{InitialEpoch, FinalEpoch} {
			c := newCluster(map[string]int{"t": 1})
			p := c.partitions["t"][0]
			p.onWatch = func() { p.append(2) }
			req := request(0, epoch, all("t", 1, 0)...)
			req.MaxWait = time.Hour
			got, took := waits(c.manager(t, 10), t.Context(), req)()
			expect(t, got, "t-0:2 ")
			if took != 0 {
				t.Errorf("epoch %d: the fetch took %v, want no wait", epoch, took)
			}
		}
	})
}

// The cost of an idle session does not depend on its number of partitions.
func TestWorkIsProportionalToChange(t *testing.T) {
	const n = 10000
	c := newCluster(map[string]int{"t": n})
	m := c.manager(t, 10)
	id := fetch(m, t.Context(), request(0, InitialEpoch, all("t", n, 0)...)).SessionID
	reads := func() (sum int) {
		for _, p := range c.partitions["t"] {
			sum += p.reads
		}
		return sum
	}
	before := reads()
	fetch(m, t.Context(), request(id, 1))
	if d := reads() - before; d != 0 {
		t.Errorf("an idle fetch read %d partitions, want none", d)
	}
	for i := range 10 {
		c.partitions["t"][i*997].append(1)
	}
	before = reads()
	got := fetch(m, t.Context(), request(id, 2))
	if d := reads() - before; len(got.Results) != 10 || d != 10 {
		t.Errorf("10 partitions changed: %d results from %d reads, want 10 from 10", len(got.Results), d)
	}
}

// If a consumer no longer fetches, its session is notified once and no longer watches the
// partition.
func TestSilentSessionIsNotTold(t *testing.T) {
	c := newCluster(map[string]int{"t": 1})
	m := c.manager(t, 10)
	id := fetch(m, t.Context(), request(0, InitialEpoch, all("t", 1, 0)...)).SessionID
	p := c.partitions["t"][0]
	for range 3 {
		p.append(1)
	}
	if len(p.watches) != 0 {
		t.Error("a session without a fetch is still notified of appends")
	}
	expect(t, fetch(m, t.Context(), request(id, 1)), "t-0:3 ")
	expect(t, fetch(m, t.Context(), request(id, 2, all("t", 1, 3)...)), "")
	if len(p.watches) != 1 {
		t.Error("the session does not watch the partition after its next fetch")
	}
	p.append(2)
	expect(t, fetch(m, t.Context(), request(id, 3)), "t-0:2 ")
}

// There are fewer bytes than MinBytes when the wait begins. Further appends end the wait, also if
// several come between two reads.
func TestRecordsToThoseAlreadyThere(t *testing.T) {
	for _, epoch := range []int32{InitialEpoch, FinalEpoch} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(map[string]int{"t": 1})
			p := c.partitions["t"][0]
			p.append(3)
			req := request(0, epoch, all("t", 1, 0)...)
			req.MaxWait, req.MinBytes = time.Hour, 12 // with the last of them
			result := waits(c.manager(t, 10), t.Context(), req)
			for _, n := range []int64{1, 1, 1} { // with or without a look in between
				synctest.Wait()
				time.Sleep(time.Millisecond)
				p.append(n)
				p.append(1)
				p.append(1)
			}
			got, took := result()
			expect(t, got, "t-0:12 ")
			if took != 3*time.Millisecond {
				t.Errorf("epoch %d: the fetch took %v, want 3ms", epoch, took)
			}
		})
	}
}

// The next batch does not fit the response, which has fewer bytes than MinBytes. The fetch does not
// wait, because that would not change it.
func TestDoesNotWaitForWhatDoesNotFit(t *testing.T) {
	for _, epoch := range []int32{InitialEpoch, FinalEpoch} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(map[string]int{"t": 2})
			c.partitions["t"][0].append(3)
			c.partitions["t"][1].batch = 50
			c.partitions["t"][1].append(50)
			req := request(0, epoch, all("t", 2, 0)...)
			req.MaxWait, req.MinBytes, req.MaxBytes = time.Hour, 10, 20
			got, took := waits(c.manager(t, 10), t.Context(), req)()
			expect(t, got, "t-0:3 t-1:0 ")
			if took != 0 {
				t.Errorf("epoch %d: the fetch took %v, want no wait", epoch, took)
			}
		})
	}
}

// Before Fetch 3, even the first batch must not exceed the limit. The fetch then returns no records
// and does not wait.
func TestHardLimits(t *testing.T) {
	for _, hard := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(map[string]int{"t": 1})
			c.partitions["t"][0].batch = 50
			c.partitions["t"][0].append(50)
			req := request(0, FinalEpoch, all("t", 1, 0)...)
			req.MaxWait, req.MinBytes, req.MaxBytes, req.HardLimits = time.Hour, 1, 20, hard
			got, took := waits(c.manager(t, 10), t.Context(), req)()
			expect(t, got, map[bool]string{false: "t-0:50 ", true: "t-0:0 "}[hard])
			if took != 0 {
				t.Errorf("hard=%v: the fetch took %v, want no wait", hard, took)
			}
		})
	}
}

// A late notification for an ended watch comes while the set watches again. There is one watch
// afterwards, and none after close.
func TestToldWhileTheWatchBegins(t *testing.T) {
	p := &fakePartition{watches: map[watch]int{}}
	s := newSet(false, 1)
	s.put(&all("t", 1, 0)[0])
	s.entries[0].partition = p
	s.takeQueue(nil)
	p.onWatch = func() {
		s.Changed(0, true)
		s.Changed(0, true)
	}
	s.watch(0)
	s.watch(0)
	if n := p.watches[watch{s, 0, s.awaited}]; n != 1 {
		t.Errorf("%d watches, want 1", n)
	}
	s.close()
	if len(p.watches) != 0 {
		t.Errorf("%d watches of a closed set, want none", len(p.watches))
	}
}

// TestUnawaitedChanges checks a change for which a fetch does not wait. It does not end the wait,
// is part of the response, and does not hide later changes for which the fetch waits.
func TestUnawaitedChanges(t *testing.T) {
	s := newSet(false, 1)
	s.put(&all("t", 1, 0)[0])
	p := &fakePartition{}
	s.entries[0].partition = p
	s.takeQueue(nil)
	s.watch(0)
	s.Changed(0, false)
	s.Changed(0, false)
	if s.changed || len(p.watches) != 1 {
		t.Errorf("after a change that the session does not await: changed %v, %d watches; want false and 1", s.changed, len(p.watches))
	}
	s.Changed(0, true)
	if !s.changed || len(p.watches) != 1 {
		t.Errorf("after a change that the session awaits: changed %v, %d watches; want true and 1", s.changed, len(p.watches))
	}
	if queue := s.takeQueue(nil); len(queue) != 1 {
		t.Errorf("queue %v, want one partition", queue)
	}
	s.Changed(0, false)
	if queue := s.takeQueue(nil); len(queue) != 1 || s.changed {
		t.Errorf("after a change that the session no longer awaits: queue %v, changed %v; want one partition and false", queue, s.changed)
	}
}

// The goroutine that changes a partition answers the waiting fetch.
func TestAnsweredByWhoMoves(t *testing.T) {
	for _, epoch := range []int32{InitialEpoch, FinalEpoch} {
		c := newCluster(map[string]int{"t": 3})
		req := request(0, epoch, all("t", 3, 0)...)
		req.MaxWait, req.MinBytes = time.Hour, 4
		_, wait := c.manager(t, 10).Fetch(t.Context(), req)
		answered := 0
		var got Response
		wait.Start(func(r Response) { answered++; got = r }, nil)
		c.partitions["t"][1].append(3)
		if answered != 0 {
			t.Fatalf("the fetch ended with too few bytes: %s", show(got))
		}
		c.partitions["t"][2].append(1)
		if expect(t, got, "t-0:0 t-1:3 t-2:1 "); answered != 1 {
			t.Errorf("%d responses, want 1", answered)
		}
		wait.End(false)
		c.partitions["t"][2].append(1)
		if answered != 1 {
			t.Errorf("%d responses, want 1", answered)
		}
	}
}

// If a fetch has many partitions, another goroutine answers it.
func TestMoverIsNotHeldUp(t *testing.T) {
	const n = fewPartitions + 1
	c := newCluster(map[string]int{"t": n})
	req := request(0, FinalEpoch, all("t", n, 0)...)
	req.MaxWait = time.Hour
	_, wait := c.manager(t, 10).Fetch(t.Context(), req)
	gate, answered := make(chan struct{}), make(chan Response)
	wait.Start(func(r Response) { <-gate; answered <- r }, nil)
	c.partitions["t"][1].append(3)
	close(gate)
	if got := <-answered; len(got.Results) != n || got.Results[1].Range.Len != 3 {
		t.Errorf("got %s, want %d results with 3 bytes of the second partition", show(got), n)
	}
}

func TestEndOfWait(t *testing.T) {
	for _, gone := range []bool{false, true} {
		for _, early := range []bool{false, true} {
			c := newCluster(map[string]int{"t": 1})
			m := c.manager(t, 10)
			id := fetch(m, t.Context(), request(0, InitialEpoch, all("t", 1, 0)...)).SessionID
			c.partitions["t"][0].append(2)
			req := request(id, 1)
			req.MaxWait, req.MinBytes = time.Hour, 100
			_, wait := m.Fetch(t.Context(), req)
			var answers []Response
			answer := func(r Response) { answers = append(answers, r) }
			if early {
				wait.End(gone)
				wait.Start(answer, nil)
			} else {
				wait.Start(answer, nil)
				wait.End(gone)
			}
			wait.End(gone)
			if len(answers) != 1 {
				t.Fatalf("%d responses, want 1", len(answers))
			}
			// The client has not read the records. They are still in the queue.
			want, next := "t-0:2 ", ""
			if gone {
				want, next = "", want
			}
			expect(t, answers[0], want)
			if !gone {
				next = "t-0:2 " // the client has not said that it has it
			}
			expect(t, fetch(m, t.Context(), request(id, 2)), next)
		}
	}
}

// If several events end a wait at the same time, there is one response.
func TestOneAnswer(t *testing.T) {
	c := newCluster(map[string]int{"t": 2})
	m := c.manager(t, 10)
	id := fetch(m, t.Context(), request(0, InitialEpoch, all("t", 2, 0)...)).SessionID
	for epoch := int32(1); epoch < 3000; epoch++ {
		end := [2]int64{c.partitions["t"][0].hw, c.partitions["t"][1].hw}
		req := request(id, epoch, append(all("t", 1, end[0]), all("t", 2, end[1])[1])...)
		req.MaxWait, req.MinBytes = 20*time.Microsecond, 2
		_, wait := m.Fetch(t.Context(), req)
		if wait == nil {
			t.Fatalf("epoch %d: the fetch does not wait", epoch)
		}
		var all sync.WaitGroup
		all.Add(1)
		answers := atomic.Int32{}
		for i := range 2 {
			all.Go(func() { c.partitions["t"][i].append(1) })
		}
		all.Go(func() { wait.End(epoch%2 == 0) })
		wait.Start(func(Response) { answers.Add(1); all.Done() }, nil)
		all.Wait()
		if n := answers.Load(); n != 1 {
			t.Fatalf("%d responses, want 1", n)
		}
	}
}

// A fetch of a throttled partition waits, and does not read it again and again meanwhile. A later fetch
// of the session gets the records.
func TestThrottledPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(map[string]int{"t": 2})
		m := c.manager(t, 10)
		session := fetch(m, t.Context(), request(0, InitialEpoch, all("t", 2, 0)...)).SessionID
		p := c.partitions["t"][0]
		p.throttled = true
		p.append(5)
		fetch(m, t.Context(), request(session, 1)) // has the new high watermark
		before := p.reads
		req := request(session, 2)
		req.MaxWait, req.MinBytes = time.Second, 1
		got, took := waits(m, t.Context(), req)()
		if len(got.Results) != 0 || took != time.Second || p.reads > before+5 {
			t.Errorf("after %v there are %d results, and the partition was read %d times", took, len(got.Results), p.reads-before)
		}
		p.throttled = false
		if got := fetch(m, t.Context(), request(session, 3)); len(got.Results) != 1 || got.Results[0].Range.Len != 5 {
			t.Errorf("without the throttle there are the results %+v", got.Results)
		}
	})
}
