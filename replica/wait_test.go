package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// outcome collects the results of waiting produces.
type outcome struct {
	mu    sync.Mutex
	heard []string
}

func (o *outcome) of(name string) func(error) {
	return func(err error) {
		o.mu.Lock()
		defer o.mu.Unlock()
		var k *kerr.Error
		if err != nil && !errors.As(err, &k) {
			k = &kerr.Error{Message: "?"}
		}
		if k != nil {
			name += " " + k.Message
		}
		o.heard = append(o.heard, name)
	}
}

func (o *outcome) take() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	heard := o.heard
	o.heard = nil
	return heard
}

// Records wait for follower 2, which fetches nothing, until the controller removes it from the
// ISR.
func TestNotifyAt(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 5, 1, 2)
	var o outcome
	for i := range 4 {
		r := mustAppend(t, p, produceAll(), batch(t, 1, 10))
		cancel, done := p.Committer.NotifyAt(r.LastOffset+1, r.LeaderEpoch, o.of(fmt.Sprint(i)))
		if done {
			t.Fatalf("the high watermark passed batch %d before a follower had it", i)
		}
		if i == 2 {
			if first, again := cancel(), cancel(); !first || again {
				t.Errorf("cancel returned %v, then %v; want true, then false", first, again)
			}
		}
	}
	if got := o.take(); got != nil {
		t.Errorf("%v were released before the high watermark moved", got)
	}
	w.leads(t0, 6)
	if got, want := o.take(), []string{"0", "1", "3"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if _, done := p.Committer.NotifyAt(40, 5, o.of("late")); !done {
		t.Error("NotifyAt waits for an offset below the high watermark")
	}
	if _, done := p.Committer.NotifyAt(41, 6, o.of("never appended")); done || o.take() != nil {
		t.Error("NotifyAt did not wait for an offset that does not exist")
	}
}

// An append of one epoch must not succeed in a later one if another broker led in between,
// because the log may have other records.
func TestWaitersEndWithTheRole(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 5, 1, 2)
	var o outcome
	p.Committer.NotifyAt(10, 5, o.of("a"))
	w.leads(t0, 6, 1, 2) // the same leader goes on
	p.Committer.NotifyAt(10, 5, o.of("b"))
	if got := o.take(); got != nil {
		t.Errorf("%v were released, although this broker still leads", got)
	}
	w.apply(change(epoch(7), version(7), leader(2)))
	if got, want := o.take(), []string{"a NOT_LEADER_FOR_PARTITION", "b NOT_LEADER_FOR_PARTITION"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if _, done := p.Committer.NotifyAt(0, 6, o.of("c")); done {
		t.Error("NotifyAt succeeded at a follower")
	}
	w.leads(t0, 8)
	if _, done := p.Committer.NotifyAt(0, 6, o.of("d")); done {
		t.Error("NotifyAt succeeded for an earlier leader epoch")
	}
	if got, want := o.take(), []string{"c NOT_LEADER_FOR_PARTITION", "d NOT_LEADER_FOR_PARTITION"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if _, done := p.Committer.NotifyAt(0, 8, o.of("e")); !done {
		t.Error("NotifyAt waits in the new epoch for an offset below the high watermark")
	}
	p.Committer.NotifyAt(1, 8, o.of("f"))
	w.replicas.Stop(t.Context())
	if got, want := o.take(), []string{"f NOT_LEADER_FOR_PARTITION"}; !slices.Equal(got, want) {
		t.Errorf("after Stop: %v, want %v", got, want)
	}
}

// With too few in-sync replicas the high watermark stays. Produces that it has passed meanwhile
// fail with NotEnoughReplicasAfterAppend.
func TestMinInSync(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 5, 1, 2)
	mustAppend(t, p, produceAll(), batch(t, 1, 1))
	var o outcome
	p.Committer.NotifyAt(1, 5, o.of("a"))
	w.configure("t", func(c *config.Topic) { c.MinInsyncReplicas = 2 })
	w.apply(change(epoch(6), version(6))) // ISR 1 of replicas 1, 2
	if log, _ := p.Log(); log.HighWatermark() != 0 || o.take() != nil {
		t.Errorf("the high watermark moved to %d with too few replicas in sync, want 0", log.HighWatermark())
	}
	log, _ := p.Log()
	log.AdvanceHighWatermark(1) // as a follower that has fetched just before would
	p.Committer.completeWaiters(p.roleState.Load())
	if got, want := o.take(), []string{"a NOT_ENOUGH_REPLICAS_AFTER_APPEND"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	w.configure("t", func(c *config.Topic) { c.MinInsyncReplicas = 1 })
	mustAppend(t, p, produceAll(), batch(t, 1, 1))
	if log.HighWatermark() != 2 {
		t.Errorf("high watermark %d with enough replicas in sync, want 2", log.HighWatermark())
	}
}

// Waiters are completed in the order of their offsets, and only up to the high watermark,
// whatever the order of arrival and cancellation.
func TestWaiterOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		w := newWorld(t)
		p := w.leads(t0, 5)
		var heard, want []int64
		var cancels []func() bool
		offsets := r.Perm(40)
		for _, o := range offsets {
			offset := int64(o) + 1
			cancel, _ := p.Committer.NotifyAt(offset, 5, func(error) { heard = append(heard, offset) })
			if r.IntN(3) == 0 {
				cancels = append(cancels, cancel)
			} else {
				want = append(want, offset)
			}
		}
		for _, cancel := range cancels {
			cancel()
		}
		slices.Sort(want)
		hw := int64(0)
		for hw < 40 {
			n := 1 + r.IntN(9)
			mustAppend(t, p, produce, batch(t, 1, n))
			hw += int64(n)
			expected := 0
			for _, o := range want {
				if o <= hw {
					expected++
				}
			}
			if !slices.Equal(heard, want[:expected]) {
				t.Fatalf("at %d: %v of %v", hw, heard, want)
			}
		}
	}
}

// With concurrent appends, waits and cancellations, every waiter is either notified once or
// cancelled.
func TestNoWakeupIsLost(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 5)
	var group sync.WaitGroup
	var heard, cancelled, waited atomic.Int64
	for range 4 {
		group.Go(func() {
			for range 300 {
				r, err := p.Append(batch(t, 1, 1), produceAll())
				if err != nil {
					t.Error(err)
					return
				}
				// Wait for an append of another goroutine, or give up.
				cancel, done := p.Committer.NotifyAt(r.LastOffset+2, r.LeaderEpoch, func(error) { heard.Add(1) })
				if done {
					continue
				}
				waited.Add(1)
				if r.LastOffset%3 == 0 && cancel() {
					cancelled.Add(1)
				}
			}
		})
	}
	group.Wait()
	mustAppend(t, p, produce, batch(t, 1, 2))
	if heard.Load()+cancelled.Load() != waited.Load() {
		t.Errorf("%d waiters, but %d were released and %d cancelled", waited.Load(), heard.Load(), cancelled.Load())
	}
}

func TestWatchers(t *testing.T) {
	w := newWorld(t)
	t1 := protocol.TopicPartition{Topic: "t", Partition: 1}
	p, q := w.leads(t0, 5), w.leads(t1, 5)
	var a, b recorder
	p.Watch(&a, 10, allChanges)
	p.Watch(&b, 20, allChanges)
	q.Watch(&a, 11, allChanges)
	tell := func(what string, wantA, wantB []uint32) {
		t.Helper()
		if gotA, gotB := a.take(), b.take(); !slices.Equal(gotA, wantA) || !slices.Equal(gotB, wantB) {
			t.Errorf("%s: notified %v and %v, want %v and %v", what, gotA, gotB, wantA, wantB)
		}
	}
	mustAppend(t, p, produce, batch(t, 1, 1))
	tell("append", []uint32{10}, []uint32{20})
	mustAppend(t, q, produce, batch(t, 1, 1, producer(1, 0, 0)))
	tell("append to the other", []uint32{11}, nil)
	mustAppend(t, q, produce, batch(t, 1, 1, producer(1, 0, 0)))
	tell("duplicate", nil, nil)
	w.leads(t0, 6)
	tell("epoch", []uint32{10}, []uint32{20})
	p.Unwatch(&b, 21) // another token
	p.Unwatch(&a, 10)
	p.Unwatch(&a, 10)
	mustAppend(t, p, produce, batch(t, 1, 1))
	tell("after Unwatch", nil, []uint32{20})
}

// The cost of watching does not depend on the number of watchers.
func TestManyWatchers(t *testing.T) {
	race.Skip(t, "the race detector allocates")
	w := newWorld(t)
	p := w.leads(t0, 5)
	for token := range uint32(10_000) {
		p.Watch(silent{}, token, Commits)
	}
	if n := testing.AllocsPerRun(100, func() {
		p.Watch(silent{}, 20_000, Commits)
		p.Unwatch(silent{}, 20_000)
	}); n > 0 {
		t.Errorf("%v allocations, want none", n)
	}
	for token := range uint32(10_000) {
		p.Unwatch(silent{}, token)
	}
	if p.watchers.list != nil || p.watchers.notEmpty.Load() {
		t.Errorf("%d watches are left, want none", len(p.watchers.list))
	}
}

// The appending goroutine can continue waiting fetches itself. Otherwise other goroutines do.
func TestWakeups(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 5)
	mustAppend(t, p, produce, batch(t, 0, 1))
	ran := make(chan int, 10)
	var watchers [3]recorder
	for i := range watchers {
		watchers[i].goOn = func() { ran <- i }
		p.Watch(&watchers[i], 0, Commits)
	}
	all := func() []int {
		got := []int{<-ran, <-ran, <-ran}
		slices.Sort(got)
		return got
	}
	var woken Wakeups
	req := produce
	req.Wakeups = &woken
	mustAppend(t, p, req, batch(t, 1, 1))
	if len(woken) != 3 || len(ran) != 0 {
		t.Fatalf("%d fetches are woken and %d have continued, want 3 and 0", len(woken), len(ran))
	}
	first := make(chan struct{})
	watched := woken[0]
	woken[0] = func() { watched(); close(first) }
	woken.Run()
	select {
	case <-first:
	default:
		t.Error("no fetch continued before Run returned")
	}
	if got := all(); !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("the fetches %v continued, want [0 1 2]", got)
	}
	mustAppend(t, p, produce, batch(t, 1, 1))
	if got := all(); !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("the fetches %v continued, want [0 1 2]", got)
	}
	woken.Run() // the list is empty
}

// A follower that waits for records is not woken when they are committed, and a consumer is not
// woken before.
func TestWatchersGetAwaitedChanges(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 4, 1, 2)
	var follower, consumer, deleter recorder
	p.Watch(&follower, 1, Appends)
	p.Watch(&consumer, 2, Commits)
	p.Watch(&deleter, 3, 0)
	tell := func(what string, wanted ...uint32) {
		t.Helper()
		if got := slices.Concat(follower.take(), consumer.take(), deleter.take()); !slices.Equal(got, wanted) {
			t.Errorf("%s: notified %v, want %v", what, got, wanted)
		}
	}
	mustRead(t, p, fetchOf(2, 0, 20))
	follower.take()
	consumer.take()
	deleter.take()
	follower.noted = nil
	mustAppend(t, p, produce, batch(t, 1000, 3))
	tell("append", 1)
	mustRead(t, p, fetchOf(2, 3, 20))
	tell("all replicas have it", 2)
	if !slices.Equal(follower.noted, []uint32{1}) || len(consumer.noted) > 0 {
		t.Errorf("the follower heard of %v, the consumer of %v; want [1] and none", follower.noted, consumer.noted)
	}
	w.leads(t0, 5, 1, 2)
	tell("epoch", 1, 2, 3)
}

// countSyncs counts the fsyncs of the journal.
func (w *world) countSyncs() *atomic.Int64 {
	var n atomic.Int64
	w.faults.Inject(func(c vfstest.Call) error {
		if syncsJournal(c) {
			n.Add(1)
		}
		return nil
	})
	return &n
}

func flushEach(c *config.Topic) { c.FlushMessages = 1 }

// With flush.messages=1 nothing is committed before it is on the disk, and all produces that
// arrive during an fsync share the next one.
func TestFlushBeforeAcknowledgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.configure("t", flushEach)
		p := w.leads(t0, 5)
		syncs := w.countSyncs()
		w.faults.Hang(syncsJournal)
		var o outcome
		for i := range 10 {
			r := mustAppend(t, p, produceAll(), batch(t, 1, 1))
			synctest.Wait()
			if _, done := p.Committer.NotifyAt(r.LastOffset+1, 5, o.of(fmt.Sprint(i))); done {
				t.Fatal("the high watermark passed the record before the fsync")
			}
		}
		log, _ := p.Log()
		if r, err := p.Read(readAll); err != nil || r.Range.Len != 0 || log.HighWatermark() != 0 {
			t.Errorf("a consumer reads %d bytes before the fsync, high watermark %d, error %v; want none and 0", r.Range.Len, log.HighWatermark(), err)
		}
		w.faults.Resume()
		synctest.Wait()
		if got := o.take(); len(got) != 10 || syncs.Load() != 2 || log.HighWatermark() != 10 {
			t.Errorf("%v were released after %d fsyncs with high watermark %d, want 10 after 2 with 10", got, syncs.Load(), log.HighWatermark())
		}
		r := mustAppend(t, p, produceAll(), batch(t, 1, 1))
		if _, done := p.Committer.NotifyAt(r.LastOffset+1, 5, o.of("next")); done {
			o.of("next")(nil) // the fsync was quicker
		}
		synctest.Wait()
		if got := o.take(); !slices.Equal(got, []string{"next"}) || syncs.Load() != 3 {
			t.Errorf("%v were released after %d fsyncs, want next after 3", got, syncs.Load())
		}
		// With acks=1 the records are synced when Append returns.
		mustAppend(t, p, produce, batch(t, 1, 1))
		if syncs.Load() != 4 || log.Durability.End() != 12 || log.HighWatermark() != 12 {
			t.Errorf("%d fsyncs, durable to %d, high watermark %d; want 4, 12 and 12", syncs.Load(), log.Durability.End(), log.HighWatermark())
		}
		w.faults.Inject(nil)
	})
}

// flush.messages=1 is set or removed during an append. The produce must not wait for the next
// append.
func TestFlushSetMeanwhile(t *testing.T) {
	for _, comes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			if !comes {
				w.configure("t", flushEach)
			}
			p := w.leads(t0, 5)
			w.start()
			changed := false
			w.faults.Inject(func(c vfstest.Call) error {
				if c.Op == vfstest.OpWrite && strings.HasSuffix(c.Name, ".log") && !changed {
					changed = true
					w.configure("t", func(c *config.Topic) {
						if comes {
							flushEach(c)
						}
					})
				}
				return nil
			})
			r := mustAppend(t, p, produceAll(), batch(t, 1, 1))
			synctest.Wait()
			log, _ := p.Log()
			if !changed || log.HighWatermark() != r.LastOffset+1 {
				t.Errorf("flush.messages=1 was set during the append: %v; high watermark %d, want %d", comes, log.HighWatermark(), r.LastOffset+1)
			}
			w.faults.Inject(nil)
		})
	}
}

// flush.messages=3 syncs when three records are not synced, and delays nothing.
func TestFlushEveryFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.configure("t", func(c *config.Topic) { c.FlushMessages = 3 })
		p := w.leads(t0, 5)
		w.start()
		log, _ := p.Log()
		for i, wantSynced := range []int64{0, 0, 3, 3, 3, 6} {
			mustAppend(t, p, produce, batch(t, 1, 1))
			synctest.Wait()
			if log.Flusher.SyncedOffset() != wantSynced || log.HighWatermark() != int64(i+1) {
				t.Errorf("after %d records the log is synced to %d with high watermark %d, want %d and %d", i+1, log.Flusher.SyncedOffset(), log.HighWatermark(), wantSynced, i+1)
			}
		}
	})
}

// After a failed fsync, neither waiting nor later produces are acknowledged.
func TestFailedFsyncAcknowledgesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.configure("t", flushEach)
		p := w.leads(t0, 5)
		w.start()
		synctest.Wait()
		w.faults.Inject(vfstest.FailOp(vfstest.OpSync, journal.FileName, errors.New("disk on fire")))
		var o outcome
		r := mustAppend(t, p, produceAll(), batch(t, 1, 1))
		p.Committer.NotifyAt(r.LastOffset+1, 5, o.of("a"))
		synctest.Wait()
		if got, want := o.take(), []string{"a KAFKA_STORAGE_ERROR"}; !slices.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
		w.faults.Inject(nil)
		for _, acks := range []int16{AcksLeader, AcksAll, AcksNone} {
			req := produce
			req.Acks = acks
			if _, err := p.Append(batch(t, 1, 1), req); !errors.Is(err, kerr.KafkaStorageError) {
				t.Errorf("acks=%d: error %v, want KafkaStorageError", acks, err)
			}
		}
	})
}

// The same for a produce that waits inside of Append.
func TestFailedFsyncBeforeAnswer(t *testing.T) {
	w := newWorld(t)
	w.configure("t", flushEach)
	p := w.leads(t0, 5)
	w.faults.Inject(vfstest.FailOp(vfstest.OpSync, journal.FileName, errors.New("disk on fire")))
	_, err := p.Append(batch(t, 1, 1), produce)
	w.faults.Inject(nil)
	if !errors.Is(err, kerr.KafkaStorageError) {
		t.Error(err)
	}
}

// A new leader's existing records count as committed only when they are synced, too. It does
// not wait for an append to sync them.
func TestTakingOverSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		p := w.leads(t0, 5)
		w.start()
		mustAppend(t, p, produce, batch(t, 1, 3))
		log, _ := p.Log()
		w.configure("t", flushEach)
		w.apply(change(epoch(6), version(6), leader(2)))
		w.apply(change(epoch(7), version(7)))
		synctest.Wait()
		if log.Flusher.SyncedOffset() != 3 || log.HighWatermark() != 3 {
			t.Errorf("synced to %d, high watermark %d; want 3 for both", log.Flusher.SyncedOffset(), log.HighWatermark())
		}
	})
}

// A leader whose log had an unknown end can begin to serve before setRole fails its waiters. They must go on waiting.
func TestLateFailureAcknowledgesNothing(t *testing.T) {
	p := newWorld(t).leads(t0, 5, 1, 2)
	var o outcome
	p.Committer.NotifyAt(10, 5, o.of("a"))
	p.Committer.failWaitersWithReasonOf(p.roleState.Load())
	if got := o.take(); got != nil {
		t.Errorf("%v were released before a follower had their records", got)
	}
}
