package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// restarts is a queue whose three partitions have three leaders, and whose franz-go workers crash or stop often.
// A job's value is its name.
type restarts struct {
	*cluster
	mu   sync.Mutex
	runs map[string]int
}

func startRestarts(t *testing.T, settings ...string) *restarts {
	c := start(t, 3, []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}, simulator.Brokers(3),
		simulator.Property("errors.deadletterqueue.auto.create.topics.enable", "true"))
	leaders := map[int32]bool{}
	for _, p := range c.describe("jobs").Partitions {
		leaders[p.Leader] = true
	}
	if len(leaders) != 3 {
		t.Fatalf("the leaders are %v", leaders)
	}
	c.configure(append(settings, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")...)
	return &restarts{cluster: c, runs: map[string]int{}}
}

// add produces n jobs with 20 keys.
func (c *restarts) add(partition int32, kind string, n int) {
	var jobs []*kgo.Record
	for i := range n {
		jobs = append(jobs, &kgo.Record{Partition: partition, Key: []byte(strconv.Itoa(i % 20)), Value: fmt.Appendf(nil, "%s %d-%d", kind, partition, i)})
	}
	c.must(c.client.ProduceSync(c.ctx, jobs...).FirstErr())
}

// run counts a run of a job, and reports whether it is healthy.
func (c *restarts) run(job *kgo.Record) (healthy bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs[string(job.Value)]++
	return !isBad(job)
}

func isBad(job *kgo.Record) bool { return strings.HasPrefix(string(job.Value), "bad") }

// workerConn is a connection of a worker. A process that ends sends nothing more, even while it closes its other connections.
type workerConn struct {
	net.Conn
	crashed *atomic.Bool
}

func (c workerConn) Write(b []byte) (int, error) {
	if c.crashed.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// worker returns a new worker. crash closes its connections as the end of its process does.
func (c *restarts) worker() (client *kgo.Client, crash func()) {
	var mu sync.Mutex
	var conns []net.Conn
	var crashed atomic.Bool
	client = c.newClient(kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"), kgo.RequestRetries(0), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := c.dial(ctx, network, addr) // not under mu, because the clock stands still while a goroutine waits for a mutex
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		if crashed.Load() {
			conn.Close()
			return nil, errors.New("the worker has crashed")
		}
		conns = append(conns, conn)
		return workerConn{conn, &crashed}, nil
	}))
	return client, func() {
		mu.Lock()
		defer mu.Unlock()
		crashed.Store(true)
		for _, conn := range conns {
			conn.Close()
		}
		go client.Close()
	}
}

// nextJob returns the next job, or nil if ctx ends.
func nextJob(ctx context.Context, client *kgo.Client) *kgo.Record {
	for ctx.Err() == nil {
		if jobs := client.PollRecords(ctx, 1).Records(); len(jobs) > 0 {
			return jobs[0]
		}
	}
	return nil
}

// finish runs workers again and again until the queue is empty. It returns the names of the dead jobs.
func (c *restarts) finish(workers int, life func(context.Context)) (dead []string) {
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for range workers {
		running.Go(func() {
			for ctx.Err() == nil {
				life(ctx)
			}
		})
	}
	poll.Every(50*time.Millisecond).Until(c, "a lag of 0", func() bool { return c.lag() == 0 })
	var letters int64
	poll.Until(c, "the end of the letters", func() bool {
		ends, err := c.admin.ListEndOffsets(c.ctx, "dlq.jobs")
		letters = ends["dlq.jobs"][0].Offset
		return err == nil && ends.Error() == nil
	})
	for _, letter := range c.read("dlq.jobs", int(letters)) {
		dead = append(dead, string(letter.Value))
	}
	return slices.Compact(slices.Sorted(slices.Values(dead))) // a letter can be written twice
}

// wantOnlyBadDead checks that the bad jobs have died after some runs, and no others.
func (c *restarts) wantOnlyBadDead(dead []string, bad, mostRuns int) {
	c.Helper()
	healthy := slices.DeleteFunc(slices.Clone(dead), func(name string) bool { return !strings.HasPrefix(name, "healthy") })
	if len(healthy) > 0 || len(dead) != bad {
		c.Errorf("%d healthy jobs have died, and %d of %d bad ones: %q", len(healthy), len(dead)-len(healthy), bad, healthy)
	}
	for _, name := range dead {
		if n := c.runs[name]; n == 0 || n > mostRuns {
			c.Errorf("%s has died after %d runs", name, n)
		}
	}
}

func TestCrashingJobsKillNoOthers(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name           string
		limit, workers int
		bad            [3]int // by partition
		healthy        [3]int
		settings       []string
	}{
		{"one partition", 5, 1, [3]int{10, 0, 0}, [3]int{0, 100, 100}, []string{"gracchus.prefetch=auto"}},
		{"all partitions and three workers", 2, 3, [3]int{3, 3, 3}, [3]int{20, 20, 20}, []string{"gracchus.prefetch=4"}},
		{"no prefetch", 3, 1, [3]int{2, 0, 2}, [3]int{10, 10, 10}, []string{"gracchus.lock=session"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := startRestarts(t, append(test.settings, fmt.Sprint("share.delivery.count.limit=", test.limit))...)
				for p := range int32(3) {
					c.add(p, "bad", test.bad[p])
					c.add(p, "healthy", test.healthy[p])
				}
				dead := c.finish(test.workers, func(ctx context.Context) {
					client, crash := c.worker()
					defer crash()
					for ctx.Err() == nil {
						time.Sleep(50 * time.Millisecond) // so most polls have jobs of all brokers
						jobs := client.PollFetches(ctx).Records()
						if i := slices.IndexFunc(jobs, isBad); i >= 0 { // it runs first
							c.run(jobs[i])
							return
						}
						for _, job := range jobs {
							job.Ack(kgo.AckAccept)
						}
					}
				})
				c.wantOnlyBadDead(dead, test.bad[0]+test.bad[1]+test.bad[2], test.limit+1)
			})
		})
	}
}

func TestCleanStopsDelayNoJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startRestarts(t, "gracchus.prefetch=auto", "gracchus.order=key", "gracchus.retry.backoff.ms=600000")
		for p := range int32(3) {
			c.add(p, "healthy", 200)
		}
		var waiting int64
		for range 5 {
			client, _ := c.worker()
			for range 20 {
				if job := nextJob(c.ctx, client); job != nil {
					c.run(job)
					job.Ack(kgo.AckAccept)
				}
			}
			client.Close()
		}
		for broker := 1; broker <= 3; broker++ {
			for _, p := range c.status(c.client, broker) {
				waiting += p.Waiting - p.WaitingForKey
			}
		}
		if waiting > 0 {
			t.Fatalf("%d jobs wait for a retry", waiting)
		}
		c.work(1, func(job *kgo.Record) kgo.AckStatus {
			if job.DeliveryCount() != 1 {
				t.Errorf("%s has had %d deliveries", job.Value, job.DeliveryCount())
			}
			return kgo.AckAccept
		})
		poll.Until(c, "a lag of 0", func() bool { return c.lag() == 0 })
	})
}

// The request that closes the session releases the job that has failed, and those that the client has fetched ahead.
func TestWorkersThatPollOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 2
		c := startRestarts(t, "gracchus.prefetch=auto", fmt.Sprint("share.delivery.count.limit=", limit))
		for p := range int32(3) {
			c.add(p, "healthy", 3)
			c.add(p, "bad", int(p%2))
		}
		c.add(2, "bad", 1)
		dead := c.finish(1, func(ctx context.Context) {
			client, _ := c.worker()
			defer client.Close()
			if job := nextJob(ctx, client); job != nil && c.run(job) {
				job.Ack(kgo.AckAccept)
			} else if job != nil {
				job.Ack(kgo.AckRelease)
			}
		})
		c.wantOnlyBadDead(dead, 2, 4*limit)
	})
}
