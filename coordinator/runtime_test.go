package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// lab is a running coordinator of counters.
type lab struct {
	t   *testing.T
	log *coordinatortest.Log
	r   *counters
}

// start returns a coordinator that leads both partitions in epoch 5 and has loaded them.
func start(t *testing.T, log *coordinatortest.Log, change ...func(*counterConfig)) *lab {
	t.Helper()
	l := &lab{t, log, newCounters(log, change...)}
	if err := l.r.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	lead(l.r, log, 0, 5)
	lead(l.r, log, 1, 5)
	synctest.Wait()
	return l
}

// keyIn is a key that belongs to a partition.
func keyIn(n int32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("k", i); PartitionFor(key, 2) == n {
			return key
		}
	}
}

type result struct {
	value int64
	err   error
}

func (l *lab) add(key string, n int64) <-chan result {
	c := make(chan result, 1)
	addTo(l.r, key, n, func(value int64, err error) { c <- result{value, err} })
	return c
}

func (l *lab) expectAdded(c <-chan result, value int64, err error) {
	l.t.Helper()
	if got := <-c; !errors.Is(got.err, err) || err == nil && (got.err != nil || got.value != value) {
		l.t.Errorf("the sum is %d, %v; want %d, %v", got.value, got.err, value, err)
	}
}

// expect expects the value of a counter, or the beginning of an error's text.
func (l *lab) expect(key string, want any) {
	l.t.Helper()
	value, err := get(l.r, key)
	got := fmt.Sprint(value)
	if err != nil {
		got = err.Error()
	}
	if !strings.HasPrefix(got, fmt.Sprint(want)) {
		l.t.Errorf("%s is %s, want %v", key, got, want)
	}
}

// A request is answered when its record is durable, and the next leader has it.
func TestHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		here, there := keyIn(1), keyIn(0)
		l.expectAdded(l.add(here, 2), 2, nil)
		l.expectAdded(l.add(there, 7), 7, nil)
		l.log.Hold(true)
		waiting := l.add(here, 3)
		synctest.Wait()
		if len(waiting) > 0 {
			t.Error("the response came before the record was durable")
		}
		l.expect(here, 2)
		l.log.Acknowledge(nil, false)
		l.expectAdded(waiting, 5, nil)

		follow(l.r, l.log, 1, 6)
		l.expect(here, "NOT_COORDINATOR")
		l.expect(there, 7)
		l.log.Reads = make(chan struct{})
		lead(l.r, l.log, 1, 7)
		synctest.Wait()
		l.expect(here, "COORDINATOR_LOAD_IN_PROGRESS")
		l.expectAdded(l.add(here, 1), 0, kerr.CoordinatorLoadInProgress)
		close(l.log.Reads)
		synctest.Wait()
		l.expect(here, 5)
		l.r.Stop()
		l.expect(here, "COORDINATOR_NOT_AVAILABLE")
		if used := l.r.Usage(); used != (Usage{}) {
			t.Errorf("%+v is in use after the end of the leadership, want nothing", used)
		}
	})
}

// When the leadership ends, writes that are on their way or queued fail at once. Their
// acknowledgement may come during the next leadership, and changes nothing there.
func TestLeadershipIsLostWhileWritesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		key := keyIn(1)
		l.expectAdded(l.add(key, 1), 1, nil)
		l.log.Hold(true)
		sent, queued := l.add(key, 10), l.add(key, 100)
		synctest.Wait()
		l.r.RoleChanged(role(1, notLeader, 4)) // older than the leadership
		l.r.RoleChanged(role(1, leader, 6))    // the same leadership in the next epoch
		if synctest.Wait(); len(sent)+len(queued) > 0 {
			t.Error("a response came although the writes are not durable")
		}
		follow(l.r, l.log, 1, 7)
		l.expectAdded(sent, 0, kerr.NotCoordinator)
		l.expectAdded(queued, 0, kerr.NotCoordinator)
		lead(l.r, l.log, 1, 8)
		synctest.Wait()
		l.expect(key, "COORDINATOR_LOAD_IN_PROGRESS") // the in-sync replicas do not have it all
		l.log.Acknowledge(nil, false)
		synctest.Wait()
		l.expect(key, 11) // what was sent is in the log
	})
}

// Nothing is appended for a leadership that ends while a batch is built.
func TestLeadershipIsLostBeforeTheAppend(t *testing.T) {
	for _, while := range []string{"the limit is read", "the batch is built"} {
		synctest.Test(t, func(t *testing.T) {
			l := start(t, coordinatortest.New())
			defer l.r.Stop()
			key, ended := keyIn(1), 0
			end := func() {
				ended++
				l.r.RoleChanged(role(1, notLeader, 6))
			}
			e, err := l.r.GetOrCreate(key)
			if err != nil {
				t.Fatal(err)
			}
			c := make(chan result, 1)
			a := &addition{n: 1, respond: func(value int64, err error) { c <- result{value, err} }}
			if while == "the batch is built" {
				a.built = end
			} else {
				l.log.OnMaxBatchBytes = end
			}
			var fx Effects[func()]
			m, now := e.Begin()
			m.add(now, a, &fx)
			e.End(&fx)
			l.expectAdded(c, 0, kerr.NotCoordinator)
			if n := len(l.log.Batches(1)); n > 0 || ended != 1 {
				t.Errorf("while %s: %d batches, the leadership ended %d times; want 0 and 1", while, n, ended)
			}
		})
	}
}

// A step that is taken just after the end of the leadership writes nothing.
func TestWriteAfterTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		key := keyIn(1)
		l.expectAdded(l.add(key, 1), 1, nil)
		l.r.Partitions()[1].appender.close()
		l.expectAdded(l.add(key, 1), 0, kerr.NotCoordinator)
		if n := len(l.log.Batches(1)); n != 1 {
			t.Errorf("%d batches, want 1", n)
		}
	})
}

// Clients are told when the log refuses a batch or does not acknowledge it in time.
func TestFailuresOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		key := keyIn(0)
		l.expectAdded(l.add(key, 1), 1, nil)
		l.log.Refuse(kerr.NotEnoughReplicas)
		l.expectAdded(l.add(key, 1), 0, kerr.NotEnoughReplicas)
		l.log.Refuse(nil)
		l.expect(key, 1)

		l.log.Hold(true)
		began := time.Now()
		late, next := l.add(key, 1), l.add(key, 1)
		l.expectAdded(late, 0, kerr.RequestTimedOut)
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("the append timed out after %v, want 5s", took)
		}
		synctest.Wait()
		l.log.Acknowledge(nil, false)
		l.expectAdded(next, 3, nil)
	})
}

// A partition that cannot be read is loaded when it can be, and other partitions do not wait
// for it. Records that the loader does not understand are skipped.
func TestLoadIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := coordinatortest.New()
		b := record.NewBuilder()
		b.Append(1, []byte(keyIn(1)), []byte{0, 0, 0, 0, 0, 0, 0, 9})
		b.Append(1, []byte(keyIn(1)), []byte("?"))
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		log.Put(1, batch)
		log.FailReads(errors.New("unreadable"))
		l := start(t, log)
		defer l.r.Stop()
		time.Sleep(10 * time.Second)
		l.expect(keyIn(1), "COORDINATOR_LOAD_IN_PROGRESS")
		log.FailReads(nil)
		time.Sleep(loadRetry.Max)
		synctest.Wait()
		l.expect(keyIn(1), 9)
		if n := l.r.Loads(); n != 2 {
			t.Errorf("%d loads, want 2", n)
		}
	})
}

// Counters that are not used expire, and do not come back from the log.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		key, used := keyIn(1), keyIn(0)
		l.expectAdded(l.add(key, 1), 1, nil)
		for range 3 {
			time.Sleep(30 * time.Minute)
			<-l.add(used, 1)
		}
		synctest.Wait()
		l.expect(key, "no such counter")
		l.expect(used, 3)
		follow(l.r, l.log, 1, 6)
		lead(l.r, l.log, 1, 7)
		synctest.Wait()
		l.expect(key, "no such counter")
		l.expectAdded(l.add(key, 5), 5, nil) // a new one
	})
}

// When the keys take all the memory that they may take, there is no new one, and those that
// exist are served.
func TestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New(), func(c *counterConfig) { c.Max.Bytes = 3 * counterBytes })
		defer l.r.Stop()
		for i := range 3 {
			l.expectAdded(l.add(fmt.Sprint(i), 1), 1, nil)
		}
		l.expectAdded(l.add("another", 1), 0, kerr.CoordinatorNotAvailable)
		l.expectAdded(l.add("0", 1), 2, nil)
		if used := l.r.Usage(); used.Bytes != 3*counterBytes || used.Requests != 0 {
			t.Errorf("%+v is in use, want the bytes of 3 counters and no request", used)
		}
	})
}

// What is called after a load is called before the partition is served, in order, and never if
// the leadership ends before.
func TestAfterLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := coordinatortest.New()
		log.Reads = make(chan struct{})
		l := start(t, log)
		defer l.r.Stop()
		var calls []string
		p := l.r.Partitions()[1]
		call := func(name string) func() {
			return func() { calls = append(calls, fmt.Sprint(name, " loading=", p.Loading())) }
		}
		p.afterLoaded(func() {
			call("first")()
			p.afterLoaded(call("third"))
		})
		p.afterLoaded(call("second"))
		l.r.Partitions()[0].afterLoaded(call("resigned"))
		follow(l.r, log, 0, 6)
		if len(calls) > 0 {
			t.Errorf("functions were called before the load: %q", calls)
		}
		close(log.Reads)
		synctest.Wait()
		p.afterLoaded(call("served"))
		want := []string{"first loading=true", "second loading=true", "third loading=true", "served loading=false"}
		if !slices.Equal(calls, want) {
			t.Errorf("%q, want %q", calls, want)
		}
	})
}

// The first steps after a load look up their partition. The load runs in a goroutine of its own, so
// the test needs many leaderships to see a load that begins too early.
func TestLoadFindsItsPartition(t *testing.T) {
	log := coordinatortest.New()
	found := make(chan error, 1)
	var r *counters
	newLoader := func() Loader[*counter] {
		_, err := r.Partition(keyIn(0))
		found <- err
		return counterLoader{}
	}
	for i := range 5000 {
		r = newCounters(log, func(cfg *counterConfig) { cfg.NewLoader = newLoader })
		lead(r, log, 0, 1)
		if err := r.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		atStart := <-found
		follow(r, log, 0, 2)
		lead(r, log, 0, 3)
		later := <-found
		r.Stop()
		if atStart != nil || later != nil {
			t.Fatalf("round %d: the lookup returns %v at the start, and %v in a later leadership", i, atStart, later)
		}
	}
}

// A load that ends after the leadership serves nothing.
func TestLoadIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		p := l.r.Partitions()[1]
		follow(l.r, l.log, 1, 6)
		if p.serve(map[string]*counter{"a": {key: "a"}}) || len(p.Entries()) > 0 {
			t.Error("a load that ended after the leadership has an effect")
		}
		if _, err := p.Get("a"); err != error(kerr.NotCoordinator) {
			t.Errorf("Get: error %v, want NotCoordinator", err)
		}
		if err := p.Go(func(context.Context) { t.Error("the function was called, although the leadership has ended") }); err != error(kerr.NotCoordinator) {
			t.Errorf("Go: error %v, want NotCoordinator", err)
		}
		if used := l.r.Usage(); used != (Usage{}) {
			t.Errorf("%+v is in use, want nothing", used)
		}
	})
}

// The number of partitions is kept until the topic is deleted.
func TestTopicDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := int32(2)
		l := start(t, coordinatortest.New(), func(c *counterConfig) { c.PartitionCount = func(context.Context) (int32, error) { return n, nil } })
		defer l.r.Stop()
		partitionFor := func(want int32, wantErr error) {
			t.Helper()
			if got, err := l.r.PartitionFor(t.Context(), keyIn(1)); got != want || !errors.Is(err, wantErr) {
				t.Errorf("partition %d, %v; want %d, %v", got, err, want, wantErr)
			}
		}
		n = 0
		partitionFor(1, nil)
		l.r.MetadataChanged(MetadataChange{Deleted: []protocol.TopicPartition{{Topic: "t"}}})
		partitionFor(1, nil)
		l.r.MetadataChanged(MetadataChange{Deleted: []protocol.TopicPartition{{Topic: "t"}, {Topic: counterTopic}}})
		partitionFor(0, kerr.CoordinatorNotAvailable)
		n = 1
		partitionFor(0, nil)
	})
}

func TestAwaitLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := coordinatortest.New()
		log.Hold(true) // a load waits for the replicas
		r := newCounters(log)
		if err := r.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer r.Stop()
		lead(r, log, 0, 1)
		lead(r, log, 1, 1)
		await := func(event func()) time.Duration {
			began := time.Now()
			time.AfterFunc(time.Second, event)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			r.AwaitLoaded(ctx)
			return time.Since(began)
		}
		if took := await(func() { follow(r, log, 0, 2) }); took != 3*time.Second {
			t.Errorf("with a partition that is still loading the wait took %v, want its limit", took)
		}
		if took := await(func() { log.Acknowledge(nil, false) }); took != time.Second {
			t.Errorf("the wait took %v, want it to end with the load", took)
		}
	})
}
