package broker_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// A batch is larger than the budgets for requests, appends, responses and followers of the smallest broker. It still passes.
func TestSmallestBrokersReplicateABatchAboveTheirBudgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		var brokers []*simulator.Broker
		for id := 1; id <= 2; id++ {
			b := startMember(t, z.Host.Neighbour(), id, func(e *broker.Env) { e.HeapBytes = sizing.SmallestHeapBytes })
			defer simulator.Stop(t, b)
			brokers = append(brokers, b)
		}
		for _, b := range brokers {
			poll.Until(t, "a broker knows both", func() bool { return len(b.Parts().View.Snapshot().Brokers()) == len(brokers) })
		}
		c := z.Host.Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)), kgo.ConsumeTopics("t"),
			kgo.ProducerBatchMaxBytes(16<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer c.Close()
		simulator.CreateTopicWithReplicas(t, c, 2, "t", 1, map[string]string{"max.message.bytes": "16777216", "min.insync.replicas": "2"})
		values := []string{strings.Repeat("x", 9<<20), "small"}
		simulator.Produce(t, c, "t", 1, values...)
		var got []string
		for len(got) < len(values) {
			fetches := c.PollFetches(t.Context())
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			for r := range fetches.RecordsAll() {
				got = append(got, string(r.Value))
			}
		}
		if !slices.Equal(got, values) {
			t.Error("the consumer got other records than the producer has sent")
		}
	})
}
