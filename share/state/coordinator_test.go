package state

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// onBoth runs a test with the client beside the coordinator, and with the one on the other broker.
func onBoth(t *testing.T, test func(*lab, *Client)) {
	for id, name := range []string{"local", "remote"} {
		t.Run(name, func(t *testing.T) { bubble(t, func(l *lab) { test(l, l.clients[id]) }) })
	}
}

func TestLifeOfAState(t *testing.T) {
	onBoth(t, func(l *lab, c *Client) {
		key := keyOf(0)
		summary := func(want Summary) {
			t.Helper()
			l.is("summary", wait(func(done func(error)) {
				c.ReadSummary(key, func(got Summary, err error) {
					if got != want {
						t.Errorf("the summary is %+v, want %+v", got, want)
					}
					done(err)
				})
			}), nil)
		}
		summary(noState)
		_, err := read(c, key, 1)
		l.is("read before initialize", err, ErrNotInitialized)
		l.is("write before initialize", <-beginWrite(c, key, 0), ErrNotInitialized)
		l.open(c, key)
		l.write(c, key, 5, accepted(3, 5), accepted(8, 9), Batch{First: 7, Last: 7, State: Available, Count: 2})
		l.write(c, key, 2, Batch{First: 6, Last: 10, State: Available, Count: 1}) // a late write
		l.is("initialize again", wait(func(done func(error)) { c.Initialize(key, 7, NoOffset, done) }), nil)
		for range 2 {
			l.expect(c, key, "5: 5-5/2×1 6-7/0×1 8-9/2×1 10-10/0×1")
			summary(Summary{StateEpoch: 1, LeaderEpoch: 1, StartOffset: 5, CompleteCount: 3})
			l.failOver()
		}
		l.is("delete", wait(func(done func(error)) { c.Delete(key, done) }), nil)
		l.failOver()
		summary(noState)
		_, err = read(c, keyOf(100), 1)
		l.is("unknown partition", err, ErrNotInitialized)
		l.is("initialize unknown partition", wait(func(done func(error)) { c.Initialize(keyOf(100), 1, NoOffset, done) }), kerr.UnknownTopicOrPartition)
		l.is("delete unknown partition", wait(func(done func(error)) { c.Delete(keyOf(100), done) }), nil)
	})
}

func TestOldLeaderIsFenced(t *testing.T) {
	onBoth(t, func(l *lab, c *Client) {
		l.open(c, keyOf(0))
		_, err := read(c, keyOf(0), 2)
		l.is("new leader", err, nil)
		l.failOver()
		l.is("write", <-beginWrite(c, keyOf(0), 9), kerr.FencedLeaderEpoch)
		_, err = read(c, keyOf(0), 1)
		l.is("read", err, kerr.FencedLeaderEpoch)
	})
}

// The leader must notice a reset even if the state epoch is the same as before.
func TestLeaderLearnsOfResets(t *testing.T) {
	onBoth(t, func(l *lab, c *Client) {
		key, told := keyOf(0), 0
		l.clients[0].OnReset(func(Key) { t.Error("broker 0 does not lead the partition") })
		l.clients[1].OnReset(func(Key) { told++ })
		check := func(want error) {
			t.Helper()
			_, before := l.bounds()
			l.is("check", wait(func(done func(error)) { c.Check(key, 1, 1, withoutFull(done)) }), want)
			if _, after := l.bounds(); after != before {
				t.Error("a check has written a record")
			}
		}
		l.open(c, key)
		check(nil)
		l.is("replace", wait(func(done func(error)) { c.Replace(key, 1, 3, done) }), nil)
		l.failOver()
		check(kerr.FencedStateEpoch)
		l.is("write", <-beginWrite(c, key, 9), kerr.FencedStateEpoch)
		l.expect(c, key, "3:")
		check(nil)
		l.is("older epoch", wait(func(done func(error)) { c.Replace(key, 0, 7, done) }), kerr.FencedStateEpoch)

		l.is("delete", wait(func(done func(error)) { c.Delete(key, done) }), nil)
		check(ErrNotInitialized)
		l.is("initialize", wait(func(done func(error)) { c.Initialize(key, 1, NoOffset, done) }), nil)
		check(kerr.FencedStateEpoch)
		if told != 3 {
			t.Errorf("the leader was told %d times, want 3", told)
		}
	})
}

func TestWaitingWritesShareAnAppend(t *testing.T) {
	onBoth(t, func(l *lab, c *Client) {
		for n := range int32(20) {
			l.open(c, keyOf(n))
		}
		batches, sent := len(l.log.Batches(0)), l.sent.Load()
		l.log.Hold(true)
		results := []<-chan error{beginWrite(c, keyOf(0), 0)}
		synctest.Wait()
		for offset := range int64(50) {
			for n := range int32(20) {
				results = append(results, beginWrite(c, keyOf(n), NoOffset, accepted(offset, offset)))
			}
		}
		synctest.Wait()
		if slices.ContainsFunc(results, func(result <-chan error) bool { return len(result) > 0 }) {
			t.Error("a write has returned before it was durable")
		}
		for ; l.log.Held() > 0; synctest.Wait() {
			l.log.Acknowledge(nil, true)
		}
		l.log.Hold(false)
		for _, result := range results {
			l.is("write", <-result, nil)
		}
		if batches, sent = len(l.log.Batches(0))-batches, l.sent.Load()-sent; batches > 8 || sent > 5 {
			t.Errorf("1001 writes took %d appends and %d requests", batches, sent)
		}
		l.expect(c, keyOf(19), "-1: 0-49/2×1")
	})
}

// A write that has failed may be in the log. It must not surface at a fail-over after later writes.
func TestFailedWriteIsOverwritten(t *testing.T) {
	bubble(t, func(l *lab) {
		c, key := l.clients[0], keyOf(0)
		l.open(c, key)
		l.log.Hold(true)
		result := begin(func(done func(error)) {
			c.Serve(&Request{Op: OpDelete, Key: key, Respond: func(r Result) { done(r.Err) }})
		})
		synctest.Wait()
		l.log.Acknowledge(kerr.RequestTimedOut, false)
		l.is("delete", <-result, kerr.CoordinatorNotAvailable)
		l.write(c, key, 4)
		l.failOver()
		l.expect(c, key, "4:")
	})
}

func TestCallsAreRepeated(t *testing.T) {
	onBoth(t, func(l *lab, c *Client) {
		l.open(c, keyOf(0))
		l.log.Refuse(kerr.NotEnoughReplicas)
		first := beginWrite(c, keyOf(0), 1)
		time.Sleep(20 * time.Second)
		second := beginWrite(c, keyOf(0), 2)
		l.is("first", <-first, kerr.CoordinatorNotAvailable)
		l.log.Refuse(nil)
		l.lose.Store(2)
		l.is("second", <-second, nil)

		l.log.Refuse(kerr.NotEnoughReplicas)
		third, began := beginWrite(c, keyOf(0), 3), time.Now()
		c.Stop()
		l.is("during the stop", <-third, kerr.CoordinatorNotAvailable)
		l.is("after the stop", <-beginWrite(c, keyOf(0), 3), kerr.CoordinatorNotAvailable)
		if took := time.Since(began); took > 0 {
			t.Errorf("the stop took %v", took)
		}
	})
}

func TestWithdrawnCallIsNotRepeated(t *testing.T) {
	onBoth(t, func(l *lab, c *Client) {
		l.open(c, keyOf(0))
		l.log.Refuse(kerr.NotEnoughReplicas)
		deleted := begin(func(done func(error)) { c.Delete(keyOf(0), done) })
		written := beginWrite(c, keyOf(0), 4)
		synctest.Wait()
		c.Withdraw(keyOf(0))
		l.log.Refuse(nil)
		l.is("delete", <-deleted, errWithdrawn)
		l.is("write", <-written, nil)
		l.expect(c, keyOf(0), "4:")
	})
}

func TestFirstCallCreatesTheTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		initialize := func(done func(error)) { l.clients[1].Initialize(keyOf(0), 1, NoOffset, done) }
		l.createErr.Store(new(errors.New("too few brokers")))
		if err := wait(initialize); !errors.Is(err, kerr.CoordinatorNotAvailable) || !strings.Contains(err.Error(), "too few brokers") {
			t.Errorf("the error is %v, and should name the cause", err)
		}
		l.createErr.Store(nil)
		time.Sleep(time.Second)
		began := time.Now()
		l.is("initialize", wait(initialize), nil)
		if took := time.Since(began); took > 20*time.Millisecond {
			t.Errorf("the call has slept for %v", took)
		}
	})
}

func TestLogIsCutDespiteIdleStates(t *testing.T) {
	bubble(t, func(l *lab) {
		c := l.clients[0]
		for n := range int32(10) {
			l.open(c, keyOf(n))
			l.write(c, keyOf(n), 1, accepted(5, 6))
		}
		for offset := range int64(3000) {
			l.write(c, keyOf(0), offset+10)
		}
		time.Sleep(16 * time.Minute)
		start, end := l.bounds()
		if end-start > 600 {
			t.Errorf("the log has the records from %d to %d", start, end)
		}
		time.Sleep(24 * time.Hour)
		if _, later := l.bounds(); later != end {
			t.Errorf("idle states have written %d records", later-end)
		}
		l.failOver()
		l.expect(c, keyOf(0), "3009:")
		l.expect(c, keyOf(9), "1: 5-6/2×1")
	})
}

func TestStatesOfDeletedTopicsAreRemoved(t *testing.T) {
	bubble(t, func(l *lab) {
		c := l.clients[0]
		l.open(c, keyOf(0))
		l.setTopic("t", topicT, 100, cluster.LeaderDuringDelete)
		time.Sleep(time.Hour)
		l.setTopic("t", topicT, 100, 1)
		l.expect(c, keyOf(0), "-1:") // only this broker did not know the topic

		l.setTopic("t", topicT, 100, cluster.LeaderDuringDelete)
		l.inZooKeeper.Delete(topicT)
		time.Sleep(6 * time.Minute)
		for range 2 {
			if used := l.clients[l.leader].local.states.Usage().Bytes; used != 0 {
				t.Errorf("the states take %d bytes", used)
			}
			l.failOver()
			synctest.Wait()
		}
	})
}

func TestMemoryLimit(t *testing.T) {
	bubble(t, func(l *lab) {
		c := l.clients[0]
		l.open(c, keyOf(0))
		offset := int64(10)
		for ; <-beginWrite(c, keyOf(0), NoOffset, accepted(offset, offset)) == nil; offset += 2 {
			if offset > 1000 {
				t.Fatal("the state grows without a limit")
			}
		}
		l.open(c, keyOf(1))
		l.is("new state", wait(func(done func(error)) { c.Initialize(keyOf(2), 1, NoOffset, done) }), kerr.CoordinatorNotAvailable)
		l.write(c, keyOf(1), NoOffset, accepted(3, 3)) // small states go on
		l.write(c, keyOf(0), offset, accepted(offset+1, offset+1))
		l.open(c, keyOf(2))
	}, func(s *Settings) { s.MemoryBytes = 5000 })
}

func TestInvalidRequests(t *testing.T) {
	bubble(t, func(l *lab) {
		c := l.clients[1]
		l.open(c, keyOf(0))
		for _, b := range []Batch{{First: -1}, {First: 2, Last: 1}, {Last: math.MaxInt64}, {State: 5}, {State: -1}, {Count: -1}} {
			if err := <-beginWrite(c, keyOf(0), 0, b); !errors.Is(err, kerr.InvalidRequest) || Stale(err) {
				t.Errorf("batch %+v: error %v", b, err)
			}
		}
		l.is("start offset", <-beginWrite(c, keyOf(0), -2), kerr.InvalidRequest)
		l.is("many batches", <-beginWrite(c, keyOf(0), 0, make([]Batch, maxUpdateBatches+1)...), kerr.InvalidRequest)
		for _, key := range []Key{keyOf(-1), {TopicID: topicT}} {
			l.is("key", wait(func(done func(error)) { c.Initialize(key, 1, NoOffset, done) }), kerr.InvalidRequest)
		}
		long := Key{Group: strings.Repeat("g", 1<<15), TopicID: topicT} // no request has room for it, so the coordinator's own broker asks
		l.is("long key", wait(func(done func(error)) { l.clients[0].Initialize(long, 1, NoOffset, done) }), kerr.InvalidRequest)
		l.expect(c, keyOf(0), "-1:")
	})
}

// With thousands of waiting records, the bytes for each write are as few as with none.
func TestWriteCostsWhatChanged(t *testing.T) {
	race.SkipSequential(t)
	bubble(t, func(l *lab) {
		c, key := l.clients[0], keyOf(0)
		l.open(c, key)
		fillWithWaiting(l, 4000)
		const writes = 20_000
		before := len(l.log.Batches(0))
		for i := range int64(writes) {
			l.write(c, key, NoOffset, Batch{First: i % 4000 * 2, Last: i % 4000 * 2, State: Available, Count: int16(2 + i/4000)})
		}
		bytes := 0
		for _, b := range l.log.Batches(0)[before:] {
			bytes += len(b)
		}
		if bytes/writes > 170 {
			t.Errorf("a write takes %d bytes", bytes/writes)
		}
	})
}

func fillWithWaiting(l *lab, waiting int64) {
	var batches []Batch
	for i := range waiting {
		batches = append(batches, Batch{First: 2 * i, Last: 2 * i, State: Available, Count: 1}, accepted(2*i+1, 2*i+1))
	}
	l.write(l.clients[0], keyOf(0), 0, batches...)
}

func BenchmarkWrite(b *testing.B) {
	for _, waiting := range []int64{1, 4000} {
		b.Run(fmt.Sprint("waiting=", waiting), func(b *testing.B) {
			l := newLab(b)
			l.lead(0)
			l.open(l.clients[0], keyOf(0))
			fillWithWaiting(l, waiting)
			l.log.Discard = true
			done, batch := func(_ bool, err error) { l.is("write", err, nil) }, make([]Batch, 1)
			b.ReportAllocs()
			for i := int64(0); b.Loop(); i++ {
				batch[0] = Batch{First: i % waiting * 2, Last: i % waiting * 2, State: Available, Count: int16(i / waiting % 5)}
				l.clients[0].Write(keyOf(0), Update{1, 1, NoOffset, batch}, done)
			}
		})
	}
}

// The memory that states count is about what they take on the heap.
func TestMemorySize(t *testing.T) {
	if isolate.Rerun(t) {
		return
	}
	for _, batches := range []int64{0, 300} {
		entries, counted, before := map[string]*entry{}, 0, pools.LiveHeap()
		var machines []*machine
		for n := range int32(1000) {
			m := newMachine(keyOf(n), limitsOf(Config{}))
			for i := range batches {
				m.batches.put(accepted(2*i, 2*i))
			}
			entries[m.key.String()], machines, counted = &entry{}, append(machines, m), counted+m.Usage().Bytes
		}
		if took := int(pools.LiveHeap() - before); counted < took*8/10 || counted > 2*took {
			t.Errorf("states with %d batches take %d bytes, but %d are counted", batches, took, counted)
		}
		runtime.KeepAlive(entries)
		runtime.KeepAlive(machines)
	}
}
