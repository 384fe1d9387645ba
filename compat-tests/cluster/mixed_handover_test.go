package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMixedHandOver lets Kafka's controller, broker 1, move a leadership in all planned ways. The followers are always
// behind a producer with acks=1. If a record got lost, the next leader would acknowledge its offset again.
func TestMixedHandOver(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterOptions{Kafka: []int{1}, First: []int{1}, Session: mixedSession, Properties: []string{"auto.leader.rebalance.enable=false"}})
	const topic = "handed-over"
	cl := client(t, c.Addrs()[:1])
	admin := kadm.NewClient(cl)
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3, 1}}},
	}}
	if resp, err := req.RequestWith(within(t, time.Minute), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("answer %+v, error %v", resp, err)
	}
	c.Member(2).DelayPeers(50 * time.Millisecond)
	c.Member(3).DelayPeers(50 * time.Millisecond)

	producer := client(t, c.Addrs(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	var end atomic.Int64
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
			if r, err := producer.ProduceSync(ctx, &kgo.Record{Topic: topic}).First(); err == nil {
				if lost := end.Swap(r.Offset+1) - r.Offset; lost > 0 {
					t.Errorf("%d records from offset %d are lost", lost, r.Offset)
				}
			}
		}
	})
	await := func(leader int32, replicas ...int32) {
		t.Helper()
		upTo(time.Minute).Until(t, "the partition has its leader and replicas", func() bool {
			m := describe(t.Context(), cl, topic)
			return m != nil && m.Topics[0].Partitions[0].Leader == leader && slices.Equal(m.Topics[0].Partitions[0].Replicas, replicas)
		})
		from := end.Load()
		upTo(time.Minute).Until(t, "the producer goes on", func() bool { return end.Load() > from+100 })
		t.Logf("broker %d leads %v at offset %d", leader, replicas, end.Load())
	}
	reassign := func(replicas ...int32) {
		t.Helper()
		if _, err := admin.AlterPartitionAssignments(within(t, time.Minute), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}}); err != nil {
			t.Fatal(err)
		}
	}

	await(2, 2, 3, 1)
	reassign(3, 2, 1)
	await(2, 3, 2, 1)
	if _, err := admin.ElectLeaders(within(t, time.Minute), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}}); err != nil {
		t.Fatal(err)
	}
	await(3, 3, 2, 1)
	reassign(2, 1)
	await(2, 2, 1)
	c.Member(2).Terminate(time.Minute)
	await(1, 2, 1)
}
