package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Errors that Kafka may return for a new topic, because a broker does not know the topic or its
// leader yet. Kafka clients retry them without telling the user.
var young = []int16{kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code, kerr.LeaderNotAvailable.Code, kerr.NotLeaderForPartition.Code}

// TestThousandTopics creates a thousand topics, produces to each, and asks for its end offset.
// Each request goes to a random broker. Every tenth topic has three replicas. Only errors that
// Kafka would return are allowed. COMPAT_TARGETS=kafka runs the test with Kafka.
func TestThousandTopics(t *testing.T) {
	o := harness.ClusterOptions{Session: steadySession}
	if os.Getenv("COMPAT_TARGETS") == "kafka" {
		o.Kafka = []int{1, 2, 3}
	}
	c := harness.StartCluster(t, o)
	const topics, workers, records = 1000, 8, 3
	work := make(chan int)
	var wg sync.WaitGroup
	ctx := within(t, 10*time.Minute)
	began := time.Now()
	for w := range workers {
		clients := each(t, c, kgo.RecordRetries(0), kgo.DisableIdempotentWrite()) // the test must see every error
		random := rand.New(rand.NewPCG(uint64(w), 1))
		broker := func() *kgo.Client { return clients[random.IntN(len(clients))] }
		wg.Go(func() {
			for i := range work {
				name, replicas := fmt.Sprintf("topic-%d", i), int16(1)
				if i%10 == 0 {
					replicas = 3
				}
				if err := useTopic(ctx, name, replicas, records, broker); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	}
	for i := range topics {
		work <- i
	}
	close(work)
	wg.Wait()
	t.Logf("%d topics in %v", topics, time.Since(began).Round(time.Millisecond))
}

// useTopic creates a topic, produces to it, and asks for its end offset.
func useTopic(ctx context.Context, name string, replicas int16, records int, broker func() *kgo.Client) error {
	create := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, replicas
	create.Topics, create.TimeoutMillis = append(create.Topics, topic), 60_000
	created, err := create.RequestWith(ctx, broker()) // finds the controller
	if err != nil {
		return fmt.Errorf("create: %w", err)
	}
	if code := created.Topics[0].ErrorCode; code != 0 {
		return fmt.Errorf("create: %s", errorOf(code))
	}
	if err := produceTo(ctx, name, records, broker); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	end, err := endOf(ctx, name, broker)
	if err == nil && end != int64(records) {
		err = fmt.Errorf("it ends at %d, not %d", end, records)
	}
	return err
}

// produceTo writes records through random brokers until each record is acknowledged.
func produceTo(ctx context.Context, name string, records int, broker func() *kgo.Client) error {
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		var batch []*kgo.Record
		for range records {
			batch = append(batch, &kgo.Record{Topic: name, Value: []byte("value")})
		}
		for _, result := range broker().ProduceSync(ctx, batch...) {
			refused, ok := errors.AsType[*kerr.Error](result.Err)
			switch {
			case result.Err == nil:
				records--
			case !ok || !slices.Contains(young, refused.Code):
				return result.Err
			}
		}
		if records == 0 {
			return nil
		}
	}
	return ctx.Err()
}

// endOf asks a random broker for the leader of partition 0, and the leader for the end offset.
func endOf(ctx context.Context, name string, broker func() *kgo.Client) (int64, error) {
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		any := broker()
		m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).RequestWith(ctx, any.SeedBrokers()[0])
		if err != nil {
			return 0, fmt.Errorf("describe: %w", err)
		}
		told := m.Topics[0]
		if slices.Contains(young, told.ErrorCode) {
			continue
		}
		if told.ErrorCode != 0 || len(told.Partitions) != 1 {
			return 0, fmt.Errorf("describe: %s, %d partitions", errorOf(told.ErrorCode), len(told.Partitions))
		}
		if code := told.Partitions[0].ErrorCode; code == kerr.LeaderNotAvailable.Code {
			continue
		} else if code != 0 {
			return 0, fmt.Errorf("describe: partition: %s", errorOf(code))
		}
		ask := kmsg.NewPtrListOffsetsRequest()
		ask.ReplicaID = -1
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Timestamp = -1
		asked := kmsg.NewListOffsetsRequestTopic()
		asked.Topic, asked.Partitions = name, append(asked.Partitions, partition)
		ask.Topics = append(ask.Topics, asked)
		resp, err := any.Broker(int(told.Partitions[0].Leader)).Request(ctx, ask)
		if err != nil {
			return 0, fmt.Errorf("list offsets: %w", err)
		}
		answer := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		if slices.Contains(young, answer.ErrorCode) {
			continue
		}
		if answer.ErrorCode != 0 {
			return 0, fmt.Errorf("list offsets: %s", errorOf(answer.ErrorCode))
		}
		return answer.Offset, nil
	}
	return 0, ctx.Err()
}
