package integration

import (
	"bytes"
	"crypto/rand"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

func random(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

// produceOne appends a batch with one record to a partition of jobs. It waits until the topic accepts its size.
func (c *cluster) produceOne(partition int32, codec record.Codec, value []byte) {
	c.Helper()
	b := record.NewBuilder().SetCodec(codec, record.DefaultLevel)
	b.Append(time.Now().UnixMilli(), nil, value)
	batch, err := b.Build()
	c.must(err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 60_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "jobs", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}
	leader := c.member("", int(c.describe("jobs").Partitions[partition].Leader), 9)
	poll.Until(c, "the limit of the topic", func() bool {
		err = kerr.ErrorForCode(leader.call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		return err != kerr.MessageTooLarge
	})
	c.must(err)
}

// The two partitions have different leaders, so one of them sends its letters to another broker.
func TestLetterCarriesWhatItsTopicHasAccepted(t *testing.T) {
	if testing.Short() {
		t.Skip("it has large records")
	}
	race.Skip(t, "it is about large records, which the race detector makes slow")
	t.Parallel()
	c := startReal(t, 2, 2) // the pools of zstd codecs do not work in a bubble
	settings := map[string]*string{groupconfig.TopicEnable: new("true"), "compression.type": new("uncompressed")}
	_, err := c.admin.CreateTopic(c.ctx, 1, 2, settings, "dlq.jobs")
	c.must(err)
	c.configure("errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
	_, err = c.admin.AlterTopicConfigs(c.ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("3000000")}}, "jobs")
	c.must(err)
	values := [][]byte{[]byte("small"), make([]byte, 4<<20), random(1<<20 - 100), random(2_999_900)}
	for partition := range int32(2) {
		for i, codec := range []record.Codec{record.None, record.Zstd, record.None, record.None} {
			c.produceOne(partition, codec, values[i])
		}
	}
	c.work(1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
	poll.Within(2*time.Minute).Until(c, "a lag of 0", func() bool { return c.lag() == 0 })
	for _, letter := range c.read("dlq.jobs", 2*len(values)) {
		if !slices.ContainsFunc(values, func(v []byte) bool { return bytes.Equal(v, letter.Value) }) {
			t.Errorf("a letter has %d bytes and the headers %q", len(letter.Value), letter.Headers)
		}
	}
}

func TestCreatedDeadLetterTopicIsAsSafeAsItsSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Brokers(2), simulator.Property("errors.deadletterqueue.auto.create.topics.enable", "true"),
			simulator.Property("default.replication.factor", "1"))
		settings := map[string]*string{"min.insync.replicas": new("2"), "flush.messages": new("1"), "max.message.bytes": new("3000000")}
		_, err := c.admin.CreateTopic(c.ctx, 1, 2, settings, "safe")
		c.must(err)
		c.configure("errors.deadletterqueue.topic.name=dlq.jobs")
		c.must(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "safe"}).FirstErr())
		c.work(1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject }, kgo.ConsumeTopics("safe"))
		var described kadm.ResourceConfigs
		poll.Until(c, "the dead letter topic", func() bool {
			described, err = c.admin.DescribeTopicConfigs(c.ctx, "dlq.jobs")
			return err == nil && described[0].Err == nil
		})
		for _, v := range described[0].Configs {
			if want := settings[v.Key]; want != nil && *want != v.MaybeValue() {
				t.Errorf("%s is %s, want %s", v.Key, v.MaybeValue(), *want)
			}
		}
		var replicas []int32
		poll.Until(c, "its replicas", func() bool { replicas = c.describe("dlq.jobs").Partitions[0].Replicas; return len(replicas) > 0 })
		if len(replicas) != 2 {
			t.Errorf("the replicas are %v, want 2", replicas)
		}
	})
}

// The two partitions have different leaders, so one of them sends its letter to another broker.
func TestLetterExceedsTheLimitOfCompressedRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 2, nil, simulator.Brokers(2))
		settings := map[string]*string{groupconfig.TopicEnable: new("true"), "max.decompressed.message.bytes": new("1000")}
		_, err := c.admin.CreateTopic(c.ctx, 1, 2, settings, "dlq.jobs")
		c.must(err)
		c.configure("errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
		value := make([]byte, 600<<10) // the letter of such a large record stays compressed
		c.produceOne(0, record.Snappy, value)
		c.produceOne(1, record.Snappy, value)
		c.work(1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		poll.Until(c, "a lag of 0", func() bool { return c.lag() == 0 })
		for _, letter := range c.read("dlq.jobs", 2) {
			if len(letter.Value) != len(value) {
				t.Errorf("a letter has %d bytes and the headers %q", len(letter.Value), letter.Headers)
			}
		}
	})
}
