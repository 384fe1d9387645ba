package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// This file has what all tests of relay topics need.

// topicSettings parses NAME=VALUE pairs. A name that begins with a dot is a relay setting.
func topicSettings(pairs ...string) map[string]*string {
	values := map[string]*string{}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(name, ".") {
			name = "gracchus.relay" + name
		}
		values[name] = &value
	}
	return values
}

// createAssigned creates a topic with a partition for each list of replicas. It tries again after
// INVALID_CONFIG, because a new cluster enables relay topics a moment after its start.
func createAssigned(t *testing.T, c *kgo.Client, topic string, replicas [][]int32, settings ...string) {
	t.Helper()
	asked := kmsg.NewCreateTopicsRequestTopic()
	asked.Topic, asked.NumPartitions, asked.ReplicationFactor = topic, -1, -1
	for p, ids := range replicas {
		asked.ReplicaAssignment = append(asked.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: ids})
	}
	for name, value := range topicSettings(settings...) {
		asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = 30_000, []kmsg.CreateTopicsRequestTopic{asked}
	ctx := within(t, time.Minute)
	poll.Every(100*time.Millisecond).UntilNil(t, topic+" is created", func() error {
		resp, err := req.RequestWith(ctx, c)
		if err != nil {
			t.Fatalf("create %s: %v", topic, err)
		}
		result := resp.Topics[0]
		err = kerr.ErrorForCode(result.ErrorCode)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		if !errors.Is(err, kerr.InvalidConfig) || result.ErrorMessage == nil {
			t.Fatalf("create %s: %v", topic, err)
		}
		t.Logf("create %s: %s", topic, *result.ErrorMessage)
		return err
	})
}

// relayRecord returns a record with headers NAME=VALUE.
func relayRecord(topic string, partition int32, key string, value []byte, headers ...string) *kgo.Record {
	r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: value}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return r
}

func headerOf(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

// relayReport is a leader's report on a relay partition.
type relayReport struct {
	Partition                         int32
	State, Error                      string
	Undecided, Waiting, Ready, Unread int64
	Blocked                           []struct{ Topic, Error string }
}

func (r relayReport) idle() bool { return r.Undecided+r.Waiting+r.Ready+r.Unread == 0 }

// relayReports returns one broker's reports on the partitions that it leads.
func relayReports(ctx context.Context, broker *kgo.Client, topic string) []relayReport {
	return topicReports[relayReport](ctx, broker, topic, "gracchus.relay.status")
}

// topicReports returns the reports that a broker gives as a setting of a topic, or nil.
func topicReports[Report any](ctx context.Context, broker *kgo.Client, topic, setting string) (reports []Report) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{setting}},
	}
	resp, err := req.RequestWith(ctx, broker.SeedBrokers()[0])
	if err != nil || len(resp.Resources[0].Configs) != 1 || json.Unmarshal([]byte(*resp.Resources[0].Configs[0].Value), &reports) != nil {
		return nil
	}
	return reports
}

// awaitRelay waits until all partitions of a relay topic run, and their reports satisfy is.
func awaitRelay(t *testing.T, brokers []*kgo.Client, topic string, partitions int, what string, is func(relayReport) bool) {
	t.Helper()
	var reports []relayReport
	defer func() {
		if t.Failed() {
			t.Logf("the last reports on %s: %+v", topic, reports)
		}
	}()
	upTo(2*time.Minute).Until(t, what, func() bool {
		reports = nil
		for _, b := range brokers {
			reports = append(reports, relayReports(t.Context(), b, topic)...)
		}
		seen := map[int32]bool{}
		for _, r := range reports {
			if r.State != "running" || !is(r) {
				return false
			}
			seen[r.Partition] = true
		}
		return len(seen) == partitions
	})
}

// lowestStart returns the lowest log start offset of a topic's partitions, or 0 after an error.
func lowestStart(t *testing.T, c *kgo.Client, topic string) int64 {
	starts, err := kadm.NewClient(c).ListStartOffsets(within(t, 5*time.Second), topic)
	if err != nil || starts.Error() != nil {
		return 0
	}
	lowest := starts[topic][0].Offset
	starts.Each(func(o kadm.ListedOffset) { lowest = min(lowest, o.Offset) })
	return lowest
}

// readTopic returns the records of a topic up to its present end, without control records. Unlike
// readAll, it allows gaps between their offsets.
func readTopic(t *testing.T, c *harness.Cluster, topic string, level kgo.IsolationLevel) []*kgo.Record {
	t.Helper()
	return withoutMarkers(readWithMarkers(t, c.Addrs(), topic, level))
}

func withoutMarkers(records []*kgo.Record) []*kgo.Record {
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
}

// readWithMarkers is like readTopic, but also returns the markers of transactions.
func readWithMarkers(t *testing.T, addrs []string, topic string, level kgo.IsolationLevel) (records []*kgo.Record) {
	t.Helper()
	consumer := client(t, addrs, kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond))
	defer consumer.Close()
	var listed kadm.ListedOffsets
	upTo(time.Minute).Until(t, "the end offsets of "+topic+" are known", func() bool {
		var err error
		listed, err = kadm.NewClient(consumer).ListEndOffsets(within(t, 10*time.Second), topic)
		return err == nil && listed.Error() == nil
	})
	from := map[int32]kgo.Offset{}
	for p, end := range listed[topic] {
		if end.Offset > 0 {
			from[p] = kgo.NewOffset().AtStart()
		}
	}
	consumer.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: from})
	for ctx, left := within(t, time.Minute), maps.Clone(from); len(left) > 0; {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d partitions of %s were not read to their end: %v", len(left), topic, fetches.Errors())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset >= listed[topic][r.Partition].Offset-1 { // the last one may be aborted, and its marker come later
				delete(left, r.Partition)
			}
			records = append(records, r)
		})
	}
	return records
}
