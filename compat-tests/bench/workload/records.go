// Package workload has the loads of franz-go's clients that several scenarios share, and measures their turns.
package workload

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// SmallBatch is the size of the smaller batches in bytes.
const SmallBatch = 16 << 10

const (
	// DefaultFetch is the default limit of clients for one partition, in bytes.
	DefaultFetch = 1 << 20
	// BatchAtATime fetches one full batch of 16 KiB at a time, like a consumer that keeps up
	// with a producer.
	BatchAtATime = SmallBatch
)

const (
	BatchBytes   = "batch bytes"   // mean on the wire
	RequestBytes = "request bytes" // mean on the wire
)

// Records describes the records that a producer sends and a consumer reads.
type Records struct {
	Record int    // bytes of a record's value; there are no keys
	Batch  int    // bytes of a full batch before it is compressed
	Codec  string // none, gzip, snappy, lz4, zstd
	Acks   string // all, 1
	Bytes  int64  // bytes of all values
}

func (l Records) String() string {
	return fmt.Sprintf("%s records, %s batches, %s, acks=%s", SizeName(l.Record), SizeName(l.Batch), l.Codec, l.Acks)
}

func SizeName(bytes int) string {
	switch {
	case bytes >= 1<<20:
		return fmt.Sprintf("%d MiB", bytes>>20)
	case bytes >= 1<<10:
		return fmt.Sprintf("%d KiB", bytes>>10)
	default:
		return fmt.Sprintf("%d B", bytes)
	}
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(),
	"zstd": kgo.ZstdCompression(),
}

// Traffic is the network traffic of a load.
type Traffic struct {
	took     time.Duration
	Values   int64 // bytes of values
	Requests int64 // Produce requests, or Fetch responses with records
	Wire     int64 // their bytes
	Batches  int64
}

// meter counts Produce requests and Fetch responses on the client's side.
type meter struct{ requests, wire, batches atomic.Int64 }

func (m *meter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, err error) {
	if key == kmsg.Produce.Int16() && err == nil {
		m.requests.Add(1)
		m.wire.Add(int64(bytes))
	}
}

// emptyFetch is an upper bound for the size of a Fetch response without records, in bytes.
const emptyFetch = 200

func (m *meter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, err error) {
	if key == kmsg.Fetch.Int16() && err == nil && bytes > emptyFetch {
		m.requests.Add(1)
		m.wire.Add(int64(bytes))
	}
}

func (m *meter) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	m.batches.Add(1)
}

func (m *meter) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	m.batches.Add(1)
}

func (m *meter) traffic(took time.Duration, values int64) Traffic {
	return Traffic{took: took, Values: values, Requests: m.requests.Load(), Wire: m.wire.Load(), Batches: m.batches.Load()}
}

// Produce sends a load to partition 0 of a topic as fast as the broker accepts it. It repeats
// the values of the payload. All batches except the last one are full.
func Produce(addr, topic string, l Records, values [][]byte, more ...kgo.Opt) (Traffic, error) {
	m := &meter{}
	opts := []kgo.Opt{
		kgo.SeedBrokers(addr), kgo.WithHooks(m), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchMaxBytes(int32(l.Batch)), kgo.ProducerBatchCompression(codecs[l.Codec]),
		kgo.ProducerLinger(100 * time.Millisecond), kgo.MaxBufferedRecords(1 << 20), kgo.MaxBufferedBytes(32 << 20),
	}
	if l.Acks == "1" {
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5))
	}
	client, err := kgo.NewClient(append(opts, more...)...)
	if err != nil {
		return Traffic{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	var failed atomic.Pointer[error]
	promise := func(_ *kgo.Record, err error) {
		if err != nil {
			failed.CompareAndSwap(nil, &err)
		}
	}
	records := l.Bytes / int64(l.Record)
	begin := time.Now()
	var slab []kgo.Record
	for i := range records {
		if len(slab) == 0 {
			slab = make([]kgo.Record, 1024)
		}
		r := &slab[0]
		slab = slab[1:]
		r.Value = values[int(i)%len(values)]
		client.Produce(ctx, r, promise)
	}
	if err := client.Flush(ctx); err != nil {
		return Traffic{}, fmt.Errorf("produce %v to %s: %w", l, topic, err)
	}
	took := time.Since(begin)
	if err := failed.Load(); err != nil {
		return Traffic{}, fmt.Errorf("produce %v to %s: %w", l, topic, *err)
	}
	return m.traffic(took, records*int64(l.Record)), nil
}

// Consume reads a load from the start of partition 0 of a topic. It uses the client's default
// limits: 50 MiB for a response, 1 MiB for a partition.
func Consume(addr, topic string, l Records, opts ...kgo.Opt) (Traffic, error) {
	m := &meter{}
	begin := time.Now()
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(addr), kgo.WithHooks(m),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(0)}}),
	}, opts...)...)
	if err != nil {
		return Traffic{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	var got int64
	for left := l.Bytes / int64(l.Record); left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return Traffic{}, fmt.Errorf("consume %s: %w", topic, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			got += int64(len(r.Value))
			left--
		})
	}
	return m.traffic(time.Since(begin), got), nil
}

// PerGB returns the processor time of a load for each GB, its speed, and its mean batch and request
// sizes.
func (t Traffic) PerGB(cpu float64) results.Values {
	return results.Values{
		results.CPUPerGB: cpu / (float64(t.Values) / results.GB),
		results.Rate:     float64(t.Values) / 1e6 / t.took.Seconds(),
		BatchBytes:       float64(t.Wire) / float64(t.Batches),
		RequestBytes:     float64(t.Wire) / float64(t.Requests),
	}
}

func SendBatch(ctx context.Context, client *kgo.Client, records []*kgo.Record) error {
	var first kgo.FirstErrPromise
	for _, r := range records {
		client.Produce(ctx, r, first.Promise())
	}
	if err := client.Flush(ctx); err != nil {
		return err
	}
	return first.Err()
}
