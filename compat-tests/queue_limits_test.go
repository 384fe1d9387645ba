package compat

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// These tests fill one partition of an ordered queue. QUEUE_KEYS is the number of different keys. A hot key has a tenth
// as many records.
func queueKeys(t *testing.T) int { return harness.FromEnvironment(t, "QUEUE_KEYS", 50_000) }

// TestOrderedQueueWithManyKeys lets all jobs fail until the queue is at its memory limit. After that, every seventh job fails once.
func TestOrderedQueueWithManyKeys(t *testing.T) {
	t.Parallel()
	keys := queueKeys(t)
	limit := max(4*keys, 1<<20)
	q := newOrderedQueue(t, "--retry 1s,2s,5s,30s --max-deliveries 25", fmt.Sprint("gracchus.share.memory.bytes=", limit))
	jobs := keys + keys/10
	q.send(jobs, func(i int) int {
		if i%11 == 10 {
			return i - 5
		}
		return i
	})

	var recovered atomic.Bool
	stop := q.startWorkers(func(r *kgo.Record) bool { return recovered.Load() && (r.Offset%7 != 0 || r.DeliveryCount() > 1) })
	defer stop()
	q.broker.WaitFor(`WARN.*gracchus\.share\.memory\.bytes`, 5*time.Minute)
	recovered.Store(true)
	q.awaitAccepted(jobs)

	// Decoded batches get half the limit again, and the garbage collector lets the heap double.
	const restOfBroker = 100 << 20
	peak := q.broker.OwnMemory("VmHWM")
	t.Logf("with a limit of %d MiB, the broker took at most %d MiB", limit>>20, peak>>20)
	if most := restOfBroker + 3*limit; peak > most {
		t.Errorf("the broker took %d MiB, want at most %d", peak>>20, most>>20)
	}
}

// TestOrderedQueueWithHotKey puts other keys behind many records of one key, whose first job a worker holds.
func TestOrderedQueueWithHotKey(t *testing.T) {
	t.Parallel()
	const others = 1000
	hot := queueKeys(t) / 10
	q := newOrderedQueue(t, "--lock session")
	q.send(hot+others, func(i int) int { return max(i-hot+1, 0) })
	holder := q.worker(kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
	if held := holder.PollFetches(within(t, time.Minute)).Records(); len(held) != 1 || held[0].Offset != 0 {
		t.Fatalf("the first worker got %d jobs, want only the first one", len(held))
	}

	stop := q.startWorkers(func(*kgo.Record) bool { return true })
	defer stop()
	q.awaitAccepted(others)
	runDocumented(t, q.broker, fmt.Sprint("gracchus group peek workers --blocking-keys --json  # shows ", hot-1))
	holder.Close() // releases the job
	q.awaitAccepted(hot + others)
	t.Logf("the broker took at most %d MiB", q.broker.OwnMemory("VmHWM")>>20)
}

// orderedQueue is a queue with one partition. Its workers check that no job comes too early, or again after its success.
type orderedQueue struct {
	t        *testing.T
	broker   *harness.Broker
	previous []int // for each offset, the last earlier one with its key, or -1
	accepted []atomic.Bool
	count    atomic.Int64 // of the accepted jobs
}

func newOrderedQueue(t *testing.T, flags string, properties ...string) *orderedQueue {
	b := harness.StartGracchus(t, harness.Options{Properties: append(properties, "share.coordinator.state.topic.num.partitions=1")})
	createTopic(t, b, "jobs", 1, nil)
	runDocumented(t, b, "gracchus group create-queue workers --topic jobs --order key "+flags)
	return &orderedQueue{t: t, broker: b}
}

// send produces all jobs of the queue. Each key is a number below jobs.
func (q *orderedQueue) send(jobs int, key func(offset int) int) {
	q.previous, q.accepted = make([]int, jobs), make([]atomic.Bool, jobs)
	afterLast := make([]int, jobs)
	ctx, producer := within(q.t, 10*time.Minute), franz(q.t, q.broker)
	first := kgo.AbortingFirstErrPromise(producer)
	for i := range jobs {
		k := key(i)
		q.previous[i], afterLast[k] = afterLast[k]-1, i+1
		producer.Produce(ctx, &kgo.Record{Topic: "jobs", Key: fmt.Append(nil, "account-", k), Value: []byte("book")}, first.Promise())
	}
	if err := first.Err(); err != nil {
		q.t.Fatal(err)
	}
}

func (q *orderedQueue) worker(options ...kgo.Opt) *kgo.Client {
	return franz(q.t, q.broker, append(options, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))...)
}

func (q *orderedQueue) startWorkers(succeeds func(*kgo.Record) bool) (stop func()) {
	ctx, cancel := context.WithCancel(q.t.Context())
	var workers sync.WaitGroup
	for range 4 {
		client := q.worker()
		workers.Go(func() {
			for ctx.Err() == nil && !q.t.Failed() {
				for r := range client.PollFetches(ctx).RecordsAll() {
					r.Ack(q.run(r, succeeds(r)))
				}
			}
		})
	}
	return func() { cancel(); workers.Wait() }
}

func (q *orderedQueue) run(r *kgo.Record, succeeds bool) kgo.AckStatus {
	if previous := q.previous[r.Offset]; previous >= 0 && !q.accepted[previous].Load() {
		q.t.Errorf("offset %d came before offset %d had succeeded", r.Offset, previous)
	}
	if q.accepted[r.Offset].Swap(succeeds) {
		q.t.Errorf("offset %d came again after its success", r.Offset)
	}
	if !succeeds {
		return kgo.AckRelease
	}
	q.count.Add(1)
	return kgo.AckAccept
}

// awaitAccepted waits for as long as the workers make progress.
func (q *orderedQueue) awaitAccepted(jobs int) {
	q.t.Helper()
	begin := time.Now()
	for n := q.count.Load(); n < int64(jobs); n = q.count.Load() {
		poller.Until(q.t, fmt.Sprintf("more than %d of %d jobs have succeeded", n, jobs), func() bool {
			return q.count.Load() > n || q.t.Failed()
		})
		if q.t.Failed() {
			q.t.FailNow()
		}
	}
	q.t.Logf("%d jobs have succeeded after %v", jobs, time.Since(begin).Round(time.Millisecond))
}
