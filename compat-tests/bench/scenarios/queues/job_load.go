package queues

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// jobQueue is a topic with one partition and a share group. Its clients are franz-go's, at their defaults.
type jobQueue struct {
	addr, topic, group string
}

// openJobQueue creates a queue with NAME=VALUE settings. Brokers other than ours work without those that they refuse.
func openJobQueue(b *runner.Bench, c runner.Cluster, strict bool, settings ...string) (jobQueue, error) {
	q := jobQueue{c.Addr(), b.Topic(), b.Group()}
	if err := setup.CreateTopics(q.addr, 1, q.topic); err != nil {
		return q, err
	}
	if err := errors.Join(c.UntilLed(q.topic), setup.UntilCoordinated(q.addr, []string{q.group}, 0)); err != nil {
		return q, err
	}
	admin, err := wire.Dial(q.addr)
	if err != nil {
		return q, err
	}
	defer admin.Close()
	for _, setting := range append([]string{"share.auto.offset.reset=earliest"}, settings...) {
		name, value, _ := strings.Cut(setting, "=")
		if err := setGroupConfig(admin, q.group, name, value); err != nil && (strict || !errors.Is(err, kerr.InvalidConfig)) {
			return q, err
		}
	}
	return q, nil
}

// send produces n jobs. key returns the key of a job; nil means none.
func (q jobQueue) send(n int, values [][]byte, key func(i int) int, options ...kgo.Opt) error {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(q.addr), kgo.DefaultProduceTopic(q.topic)}, options...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Admin)
	defer cancel()
	first := kgo.AbortingFirstErrPromise(client)
	for i := range n {
		r := &kgo.Record{Value: values[i%len(values)]}
		if key != nil {
			r.Key = fmt.Append(nil, "account-", key(i))
		}
		client.Produce(ctx, r, first.Promise())
	}
	return errors.Join(client.Flush(ctx), first.Err())
}

// crew are workers that run until stop.
type crew struct {
	done, busy atomic.Int64 // jobs, and workers that have had one
	failed     atomic.Bool
	stop       func() error
}

// hire starts workers that acknowledge each job as do says. With the option of another kind of group, they are consumers.
func (q jobQueue) hire(workers int, group kgo.Opt, do func(*kgo.Record) kgo.AckStatus) *crew {
	c := &crew{}
	c.stop = parallel.InBackground(func(ctx context.Context) error {
		return parallel.Run(workers, func(int) error {
			err := c.work(ctx, do, kgo.SeedBrokers(q.addr), kgo.ConsumeTopics(q.topic), group)
			c.failed.CompareAndSwap(false, err != nil)
			return err
		})
	})
	return c
}

func (c *crew) work(ctx context.Context, do func(*kgo.Record) kgo.AckStatus, opts ...kgo.Opt) error {
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	for first := true; ctx.Err() == nil; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			return err
		}
		for jobs := fetches.RecordIter(); !jobs.Done() && ctx.Err() == nil; {
			r := jobs.Next()
			if r.DeliveryCount() > 1 {
				return fmt.Errorf("offset %d was delivered again", r.Offset)
			}
			if first {
				first = false
				c.busy.Add(1)
			}
			r.Ack(do(r))
			c.done.Add(1)
		}
	}
	// In the request that closes the session, a release would only give the job back, and begin no wait.
	flush, cancel := context.WithTimeout(context.Background(), timeout.Admin)
	defer cancel()
	return client.FlushAcks(flush)
}

// until waits until a counter has reached n, a worker has failed, or the limit is over.
func (c *crew) until(counter *atomic.Int64, n int, limit time.Duration) error {
	poll.Within(limit).Every(5 * time.Millisecond).Reaches(func() bool { return counter.Load() >= int64(n) || c.failed.Load() })
	if reached := counter.Load(); reached < int64(n) {
		return fmt.Errorf("the workers have reached %d of %d", reached, n)
	}
	return nil
}

// finish waits until n jobs are done, and stops the workers.
func (c *crew) finish(n int) error { return errors.Join(c.until(&c.done, n, timeout.Admin), c.stop()) }

func acceptJob(*kgo.Record) kgo.AckStatus { return kgo.AckAccept }
