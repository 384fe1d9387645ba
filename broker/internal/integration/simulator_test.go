package integration

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Each step returns only when the running brokers know its result.
func TestStepsWaitForTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.Start(t, simulator.Brokers(3), simulator.Topic("orders", 1), simulator.Property("min.insync.replicas", "2"))
		client := c.Client(kgo.DefaultProduceTopic("orders"))
		expectInSync := func(when string, want ...int32) {
			t.Helper()
			for _, id := range want {
				p, _ := c.Nodes[id-1].Broker().Parts().View.Snapshot().Partition(protocol.TopicPartition{Topic: "orders"})
				if got := slices.Sorted(slices.Values(p.ISR)); !slices.Equal(got, want) {
					t.Errorf("%s, broker %d knows the ISR %v, want %v", when, id, got, want)
				}
			}
			if err := client.ProduceSync(t.Context(), kgo.StringRecord(when)).FirstErr(); err != nil {
				t.Errorf("%s: %v", when, err)
			}
		}
		expectInSync("after the start", 1, 2, 3)
		c.StopBroker(1)
		expectInSync("after a stop", 2, 3)
		c.StartBroker(1)
		expectInSync("after a restart", 1, 2, 3)
		c.KillBroker(2)
		expectInSync("after a kill", 1, 3)
		c.StartBroker(2)
		expectInSync("after a recovery", 1, 2, 3)
	})
}

// Both topics have a leader in epoch 0. That is no violation.
func TestTopicIsCreatedAgainOnAnotherBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := simulator.Start(t, simulator.Brokers(2)).Client()
		for _, leader := range []int32{1, 2} {
			topic := kmsg.CreateTopicsRequestTopic{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1}
			topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{leader}}}
			req := &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
			if resp, err := req.RequestWith(t.Context(), client); err != nil || resp.Topics[0].ErrorCode != 0 {
				t.Fatalf("the creation on broker %d gets %+v, %v", leader, resp, err)
			}
			synctest.Wait()
			if _, err := kadm.NewClient(client).DeleteTopic(t.Context(), "orders"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // the name stays taken for a moment
		}
	})
}
