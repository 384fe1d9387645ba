package relay_test

import (
	"context"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// A forwarded record is compressed at the default level, so it is larger than its original.
func TestRecordThatFitsOnlyAtTheBestLevel(t *testing.T) {
	race.Skip(t, "the race detector makes compression slow")
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		random, words := rand.New(rand.NewPCG(1, 2)), make([][]byte, 100)
		for i := range words {
			for range 200 {
				words[i] = append(words[i], "abcd"[random.IntN(4)])
			}
		}
		var value []byte
		for len(value) < 500_000 {
			value = append(value, words[random.IntN(len(words))]...)
		}
		size := func(level int) int {
			b := record.NewBuilder().SetCodec(record.Gzip, level)
			b.Append(1, nil, value)
			batch, _ := b.Build()
			return len(batch)
		}
		limit := size(9) + 1000
		if usual := size(record.DefaultLevel); usual < limit {
			t.Fatalf("the batch has %d bytes at the default level, which fits into %d", usual, limit)
		}
		c := start(t, []simulator.Option{simulator.Property("message.max.bytes", strconv.Itoa(limit))})
		c.must(kerr.ErrorForCode(c.produceBatch(record.NewBuilder().SetCodec(record.Gzip, 9), kgo.SliceRecord(value)).ErrorCode))
		c.produce(action("commit", "a"))
		c.want("failed", string(value[:20])+" too-large out", "a unknown-id")
		if !slices.ContainsFunc(c.read("failed", 2), func(r *kgo.Record) bool { return slices.Equal(r.Value, value) }) {
			t.Error("the failed topic lacks the whole value")
		}
	})
}

// Forwarding adds headers. The partitions of the target have three leaders, so two records go to other brokers.
func TestForwardedRecordsExceedTheLimitOfCompressedRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, append(three(), simulator.Property("max.decompressed.message.bytes", "1000")))
		producer := c.newClient(kgo.ProducerBatchCompression(kgo.SnappyCompression()))
		const records = 12
		for i := range records {
			c.must(producer.ProduceSync(c.ctx, &kgo.Record{Topic: "in", Key: []byte{byte(i)}, Value: make([]byte, 990)}).FirstErr())
		}
		partitions := map[int32]bool{}
		for _, r := range c.read("out", records) {
			partitions[r.Partition] = true
		}
		if len(partitions) != 3 {
			t.Errorf("the forwarded records are only in the partitions %v", partitions)
		}
	})
}

func TestClientCannotSendAnOversizeBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Property("message.max.bytes", "10000")})
		b := record.NewBuilder()
		b.Append(time.Now().UnixMilli(), nil, make([]byte, 20_000))
		batch, err := b.Build()
		c.must(err)
		req := kmsg.NewPtrProduceRequest()
		req.Topics = []kmsg.ProduceRequestTopic{{TopicID: c.topicID("failed"), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
		req.TransactionID = new(protocol.OversizeID)
		resp, err := req.RequestWith(c.ctx, c.client.Broker(1))
		c.must(err)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != kerr.MessageTooLarge.Code {
			t.Errorf("the response is %+v", p)
		}
	})
}

// It measures the heap while the relay works. So it does not run in parallel, and needs a real clock and a real disk.
func TestLargeRecordsInManyPartitions(t *testing.T) {
	if testing.Short() {
		t.Skip("it forwards 384 MiB")
	}
	race.Skip(t, "the race detector makes compression slow")
	const partitions, size, most = 32, 12 << 20, 250 << 20
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	kafka := brokertest.Start(t, brokertest.Topic("out", 1), brokertest.Topic("checks", 1), brokertest.Topic("failed", 1))
	c := &cluster{T: t, ctx: ctx, connection: []kgo.Opt{kgo.SeedBrokers(kafka.Addr)}}
	c.client = c.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(2*size), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	c.admin = kadm.NewClient(c.client)
	settings := []string{".enable=true", ".failed.topic=failed", ".check.topic=checks", ".check.backoff.ms=600000", ".route.out=#"}
	_, err := c.admin.CreateTopic(c.ctx, partitions, 1, configs(settings), "in")
	c.must(err)
	var commits []*kgo.Record // they make all records ready at the same moment
	value := make([]byte, size)
	for partition := range int32(partitions) {
		half, commit := action("half", "a"), action("commit", "a")
		half.Value, half.Partition, commit.Partition = value, partition, partition
		c.produce(half)
		commits = append(commits, commit)
	}
	c.produce(commits...)
	live, peak := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, uint64(0)
	poll.Within(3*time.Minute).Until(c, "the forwarded records", func() bool {
		runtime.GC()
		metrics.Read(live)
		peak = max(peak, live[0].Value.Uint64())
		return c.size("out") == partitions
	})
	if t.Logf("the heap had %d MiB", peak>>20); peak > most {
		t.Errorf("the heap had more than %d MiB", most>>20)
	}
}
