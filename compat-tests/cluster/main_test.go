// Package cluster tests clusters of several brokers during faults. It examines them only from
// outside.
package cluster

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// TestMain runs the tests, or a worker process of a test.
func TestMain(m *testing.M) {
	if role := os.Getenv(workerRole); role != "" {
		runWorker(role)
		return
	}
	if os.Getenv(franzProgram) != "" {
		runFranzProgram(os.Args[1], os.Args[2])
		return
	}
	if os.Getenv(goReadersProgram) != "" {
		runGoReaders(os.Args[1], os.Args[2])
		return
	}
	code := m.Run()
	harness.StopShared()
	os.Exit(code)
}

// takeover is how long the cluster may be without a controller or without leaders after it has
// lost a broker.
const takeover = harness.SessionTimeout + 3*time.Second

// steadySession is a timeout of ZooKeeper sessions that no stall of a busy machine reaches.
const steadySession = 18 * time.Second

// within returns a context with a time limit.
func within(t *testing.T, limit time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

// upTo returns a poller with this limit. Its pauses leave the processors to brokers and clients.
func upTo(limit time.Duration) poll.Poller { return poll.Within(limit).Every(20 * time.Millisecond) }

// timeUntil returns how long it takes until a condition holds. It fails the test after the limit.
func timeUntil(t *testing.T, limit time.Duration, what string, holds func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	upTo(limit).Until(t, what, holds)
	return time.Since(began)
}

// client returns a client with manual partitioning for the brokers at some addresses. It
// retries quickly and without a limit if a broker does not know a new topic yet. It also does
// not report a TLS problem if a broker ends before its first answer.
func client(t *testing.T, addrs []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50 * time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.AlwaysRetryEOF(),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// describe returns one broker's metadata, or nil if the broker does not answer. Without topic
// names, it has all topics.
func describe(ctx context.Context, broker *kgo.Client, topics ...string) *kmsg.MetadataResponse {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		req.Topics = append(req.Topics, topic)
	}
	bounded, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	resp, err := broker.SeedBrokers()[0].Request(bounded, req)
	if err != nil {
		return nil
	}
	return resp.(*kmsg.MetadataResponse)
}

// controllerOf returns the id of the controller that a broker reports, or -1.
func controllerOf(t *testing.T, broker *kgo.Client) int {
	if m := describe(t.Context(), broker, "none"); m != nil {
		return int(m.ControllerID)
	}
	return -1
}

// create creates a topic that does not exist. If the client says that it does, its first request was
// successful, and the answer came too late.
func create(t *testing.T, c *kgo.Client, topic string, partitions int32, replicas int16, configs map[string]*string) {
	t.Helper()
	if _, err := kadm.NewClient(c).CreateTopic(within(t, 30*time.Second), partitions, replicas, configs, topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Fatalf("create %s: %v", topic, err)
	}
}

// produce writes n records to each partition and waits for the acknowledgements.
func produce(t *testing.T, c *kgo.Client, topic string, partitions int32, n int) {
	t.Helper()
	var records []*kgo.Record
	for p := range partitions {
		for range n {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("value")})
		}
	}
	if err := c.ProduceSync(within(t, 30*time.Second), records...).FirstErr(); err != nil {
		t.Fatalf("produce to %s: %v", topic, err)
	}
}

// ends returns the latest offsets of a topic's partitions. It waits while a leader changes. That also happens long after a fault, when the
// controller gives a partition back to its preferred replica.
func ends(t *testing.T, c *kgo.Client, topic string) map[int32]int64 {
	t.Helper()
	var listed kadm.ListedOffsets
	var err error
	upTo(30*time.Second).Until(t, "the leaders of "+topic+" tell their end offsets", func() bool {
		if listed, err = kadm.NewClient(c).ListEndOffsets(within(t, 30*time.Second), topic); err == nil {
			err = listed.Error()
		}
		return !kerr.IsRetriable(err)
	})
	if err != nil {
		t.Fatalf("end offsets of %s: %v", topic, err)
	}
	all := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { all[o.Partition] = o.Offset })
	return all
}

// errorOf returns the name of an error code, for messages.
func errorOf(code int16) string {
	if err := kerr.ErrorForCode(code); err != nil {
		return err.Error()
	}
	return "no error"
}
