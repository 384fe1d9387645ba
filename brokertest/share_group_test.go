package brokertest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// queueOperator runs workers of the share group g on the topic jobs, and administers the group.
type queueOperator struct {
	t       *testing.T
	cluster *brokertest.Cluster
	client  *kgo.Client
}

const queuePartitions = 6

func newQueueOperator(t *testing.T, opts ...brokertest.Option) *queueOperator {
	cluster := brokertest.Start(t, append(opts, brokertest.Topic("jobs", queuePartitions))...)
	q := &queueOperator{t, cluster, newClient(t, cluster.Addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))}
	for n := range int32(3 * queuePartitions) {
		if err := q.client.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Partition: n % queuePartitions}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return q
}

// until repeats a question until it has the result.
func (q *queueOperator) until(what, want string, ask func() string) {
	q.t.Helper()
	poll.UntilNil(q.t, what, func() error {
		if got := ask(); got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
}

// seek sets the start offset of all partitions.
func (q *queueOperator) seek(offset int64) {
	q.t.Helper()
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "jobs"}}}
	for n := range int32(queuePartitions) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: n, StartOffset: offset})
	}
	q.until("alter", "ok", func() string {
		resp, err := req.RequestWith(q.t.Context(), q.client)
		if err != nil || resp.ErrorCode != 0 || slices.ContainsFunc(resp.Topics[0].Partitions, func(p kmsg.AlterShareGroupOffsetsResponseTopicPartition) bool { return p.ErrorCode != 0 }) {
			return fmt.Sprintf("%+v %v", resp, err)
		}
		return "ok"
	})
}

// expectOffsets waits for the different start offsets and lags, such as "[1+2]".
func (q *queueOperator) expectOffsets(want string) {
	q.t.Helper()
	q.until("offsets", want, func() string {
		req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
		resp, err := req.RequestWith(q.t.Context(), q.client)
		if err != nil || resp.Groups[0].ErrorCode != 0 {
			return fmt.Sprintf("%+v %v", resp, err)
		}
		var found []string
		for _, topic := range resp.Groups[0].Topics {
			for _, p := range topic.Partitions {
				found = append(found, fmt.Sprint(p.StartOffset, "+", p.Lag))
			}
		}
		return fmt.Sprint(slices.Compact(found))
	})
}

// work starts a worker that must get the offsets from first to 2 of each partition, and accepts them.
func (q *queueOperator) work(first int64) {
	q.t.Helper()
	worker := newClient(q.t, q.cluster.Addrs, kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	defer worker.Close()
	ctx, cancel := context.WithTimeout(q.t.Context(), time.Minute)
	defer cancel()
	for left := (3 - first) * queuePartitions; left > 0; {
		if ctx.Err() != nil {
			q.t.Fatalf("%d records from offset %d on are missing", left, first)
		}
		for _, r := range worker.PollFetches(ctx).Records() {
			if r.Offset < first || r.DeliveryCount() != 1 {
				q.t.Errorf("offset %d of partition %d has come with delivery count %d, but the group starts at %d", r.Offset, r.Partition, r.DeliveryCount(), first)
			}
			r.Ack(kgo.AckAccept)
			left--
		}
	}
	if err := worker.FlushAcks(ctx); err != nil {
		q.t.Fatal(err)
	}
}

func (q *queueOperator) deleteGroup() {
	q.t.Helper()
	q.until("delete", "<nil>", func() string {
		resp, err := (&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).RequestWith(q.t.Context(), q.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.Groups[0].ErrorCode)
		}
		return fmt.Sprint(err)
	})
}

// The leaders of the partitions have the group's position in memory, and must follow each change.
func TestShareGroupOffsetsInACluster(t *testing.T) {
	if testing.Short() {
		t.Skip("it restarts three brokers")
	}
	q := newQueueOperator(t, brokertest.Brokers(3))
	q.seek(1)
	q.expectOffsets("[1+2]")
	q.work(1)
	q.expectOffsets("[3+0]")
	q.seek(0)
	q.work(0)

	for id := 1; id <= 3; id++ {
		q.cluster.StopBroker(id)
		q.client = newClient(t, q.cluster.Addrs) // the old one would keep asking a coordinator that is down
		q.expectOffsets("[3+0]")
		q.cluster.StartBroker(id)
		q.awaitReplicas(3)
	}

	q.deleteGroup()
	q.expectOffsets("[]")
	q.seek(2)
	q.work(2)
	q.until("delete offsets", "0 0", func() string {
		req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "jobs"}}}
		resp, err := req.RequestWith(t.Context(), q.client)
		if err != nil || len(resp.Topics) == 0 {
			return fmt.Sprintf("%+v %v", resp, err)
		}
		return fmt.Sprint(resp.ErrorCode, resp.Topics[0].ErrorCode)
	})
	q.expectOffsets("[]")
}

func (q *queueOperator) awaitReplicas(inSync int) {
	q.t.Helper()
	q.until("partitions with too few replicas in sync", "0", func() string {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(q.t.Context(), q.client)
		if err != nil {
			return err.Error()
		}
		behind := 0
		for _, topic := range resp.Topics {
			behind += len(slices.DeleteFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == inSync }))
		}
		return fmt.Sprint(behind)
	})
}

// A single broker needs no settings, and its coordinator cuts the log.
func TestShareStateOnOneBroker(t *testing.T) {
	q := newQueueOperator(t, brokertest.Property("share.coordinator.state.topic.prune.interval.ms", "50"))
	q.seek(0)
	q.work(0)
	q.seek(1)
	q.until("the log of the states is cut", "true", func() string {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = -2 // the earliest offset
		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "__share_group_state", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		resp, err := req.RequestWith(t.Context(), q.client)
		return fmt.Sprint(err == nil && resp.Topics[0].Partitions[0].Offset >= 2*queuePartitions)
	})
	q.cluster.StopBroker(1)
	q.cluster.StartBroker(1)
	q.expectOffsets("[1+2]")
	q.work(1)
}
