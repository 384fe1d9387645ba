package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMixedMoves lets Kafka's controller finish a move that ours has begun, and the other way round. The
// brokers 1 and 2 are Kafka's. Broker 2 is a target of each move and stops first, so that the move cannot
// end before the controller has changed.
func TestMixedMoves(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterOptions{Kafka: []int{1, 2}, First: []int{ourBroker}, Session: mixedSession, Properties: []string{"auto.leader.rebalance.enable=false"}})
	cl := client(t, c.Addrs())
	const topic = "moved"
	req := kmsg.NewPtrCreateTopicsRequest()
	created := kmsg.NewCreateTopicsRequestTopic()
	created.Topic, created.NumPartitions, created.ReplicationFactor = topic, -1, -1
	created.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}}
	req.Topics = append(req.Topics, created)
	if resp, err := req.RequestWith(within(t, 30*time.Second), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("answer %+v, error %v", resp, err)
	}
	sent := 0
	for _, move := range []struct {
		from, next int // the controllers that begin and end the move
		to         []int32
	}{{ourBroker, 1, []int32{ourBroker, 2}}, {1, ourBroker, []int32{1, 2}}} {
		survivor := client(t, []string{c.Addrs()[move.next-1]})
		produce(t, cl, topic, 1, 100)
		sent += 100
		if now := controllerOf(t, survivor); now != move.from {
			t.Fatalf("broker %d is the controller, want %d", now, move.from)
		}
		c.Member(2).Terminate(time.Minute)
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: move.to}}}}
		if resp, err := req.RequestWith(within(t, 30*time.Second), cl); err != nil || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("answer %+v, error %v", resp, err)
		}
		upTo(time.Minute).Until(t, "the new replica is in sync", func() bool {
			m := describe(t.Context(), survivor, topic)
			return m != nil && slices.Contains(m.Topics[0].Partitions[0].ISR, move.to[0])
		})
		c.Member(move.from).Terminate(time.Minute)
		upTo(time.Minute).Until(t, "the other broker is the controller", func() bool { return controllerOf(t, survivor) == move.next })
		c.Member(move.from).Start()
		c.Member(2).Start()
		upTo(time.Minute).Until(t, "the partition has moved", func() bool {
			m := describe(t.Context(), survivor, topic)
			return m != nil && slices.Equal(m.Topics[0].Partitions[0].Replicas, move.to) && len(m.Topics[0].Partitions[0].ISR) == 2
		})
		resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(within(t, 30*time.Second), cl)
		if err != nil || resp.ErrorCode != 0 || len(resp.Topics) > 0 {
			t.Errorf("moves %+v, error %v; want none", resp, err)
		}
	}
	if read := readAll(t, c, topic); len(read[0]) != sent {
		t.Errorf("%d records, want %d", len(read[0]), sent)
	}
}
