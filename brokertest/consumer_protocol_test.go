package brokertest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// consumerCrowd starts consumers of one group, and fails the test if two of them have a partition at once.
type consumerCrowd struct {
	t       *testing.T
	cluster *brokertest.Cluster
	admin   *kgo.Client

	mu      sync.Mutex
	owners  map[string]string // by partition
	records map[string]int    // how often each was consumed
}

func newConsumerCrowd(t *testing.T) *consumerCrowd {
	cluster := brokertest.Start(t, brokertest.Topic("orders", 6), brokertest.Topic("other", 1),
		brokertest.Property("group.consumer.heartbeat.interval.ms", "50"), brokertest.Property("group.consumer.min.heartbeat.interval.ms", "50"),
		brokertest.Property("group.consumer.assignment.interval.ms", "0"))
	return &consumerCrowd{t: t, cluster: cluster, admin: newClient(t, cluster.Addrs), owners: map[string]string{}, records: map[string]int{}}
}

// start starts a consumer, and returns the function that stops it.
func (c *consumerCrowd) start(name string, opts ...kgo.Opt) (stop func()) {
	change := func(owner string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for topic, partitions := range changed {
				for _, p := range partitions {
					key := fmt.Sprint(topic, p)
					if other := c.owners[key]; other != "" && other != name {
						c.t.Errorf("%s and %s have %s", other, name, key)
					}
					c.owners[key] = owner
				}
			}
		}
	}
	client := newClient(c.t, c.cluster.Addrs, append([]kgo.Opt{
		kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.HeartbeatInterval(100 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsAssigned(change(name)), kgo.OnPartitionsRevoked(change("")),
	}, opts...)...)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			records := client.PollFetches(ctx).Records()
			if err := client.CommitRecords(context.Background(), records...); err != nil {
				c.t.Errorf("commit of %s: %v", name, err)
			}
			c.mu.Lock()
			for _, r := range records {
				c.records[string(r.Value)]++
			}
			c.mu.Unlock()
			client.AllowRebalance()
		}
	}()
	stop = sync.OnceFunc(func() { cancel(); <-done; client.Close() })
	c.t.Cleanup(stop)
	return stop
}

// await waits until the group has a type, and its members have equal shares. Then each record of a new
// round must be consumed once.
func (c *consumerCrowd) await(groupType string, members int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	until := func(what string, done func() bool) {
		c.t.Helper()
		poll.UntilNil(c.t, what, func() error {
			c.mu.Lock()
			defer c.mu.Unlock()
			if !done() {
				return fmt.Errorf("the owners are %v, and the records %v", c.owners, c.records)
			}
			return nil
		})
	}
	until(fmt.Sprintf("a %s group of %d members", groupType, members), func() bool {
		shares := map[string]int{}
		for _, owner := range c.owners {
			shares[owner]++
		}
		for _, n := range shares {
			if n != 6/members || shares[""] > 0 {
				return false
			}
		}
		list, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, c.admin)
		return len(shares) == members && err == nil && len(list.Groups) == 1 && list.Groups[0].GroupType == groupType && list.Groups[0].GroupState == "Stable"
	})
	c.mu.Lock()
	before := len(c.records)
	c.mu.Unlock()
	const round = 30
	for i := range round {
		value := fmt.Append(nil, before+i)
		if err := c.admin.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: value, Value: value}).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
	until("all records are consumed", func() bool { return len(c.records) == before+round })
	c.mu.Lock()
	defer c.mu.Unlock()
	for value, n := range c.records {
		if n != 1 {
			c.t.Errorf("record %s was consumed %d times", value, n)
		}
	}
}

func TestConsumerProtocol(t *testing.T) {
	c := newConsumerCrowd(t)
	first := c.start("a", kgo.ServerSideBalancer())
	c.await("consumer", 1)
	c.start("b", kgo.ServerSideBalancer(), kgo.InstanceID("static"))
	c.start("c", kgo.ServerSideBalancer(), kgo.ConsumeTopics("^ord.*"), kgo.ConsumeRegex())
	c.await("consumer", 3)
	first()
	c.await("consumer", 2)
}

func TestGroupChangesItsProtocolAndBack(t *testing.T) {
	c := newConsumerCrowd(t)
	c.start("a")
	c.start("b")
	c.await("classic", 2)
	stop := c.start("c", kgo.ServerSideBalancer())
	c.await("consumer", 3)
	stop()
	c.await("classic", 2)
}
