package workload

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

const (
	LatencyRate  = 2000    // records a second
	LatencyValue = 1 << 10 // bytes
)

const (
	ClientP99         = "client p99 ms" // how late the client itself sent a record
	RecordsPerRequest = "records/request"
)

const LatencyCell = "2,000 records a second"

func LatencyRounds(b *runner.Bench, name string, turns []runner.Turn) error {
	b.Progress.At(0, 1, name)
	return b.MeasureLoad(name, results.CPUPerRecord, b.Scale.Rounds, turns)
}

func LatencyOnce(b *runner.Bench, c runner.Cluster, rate int) (results.Values, error) {
	topic := b.Topic()
	if err := setup.CreateTopics(c.Addr(), 1, topic); err != nil {
		return nil, err
	}
	values, err := LatencyTurn(b, LatencyPath{From: c.Addr(), To: c.Addr(), Topic: topic}, c.Spent, rate)
	if err != nil {
		return nil, err
	}
	if err := c.AllInSync(topic); err != nil {
		return nil, err
	}
	return values, b.Drop(c, topic)
}

// LatencyPath leads from a producer to a consumer.
type LatencyPath struct {
	From, To string // their brokers
	Topic    string
	End      int64 // of the topic before the turn
}

// LatencyTurn sends records along a path, at rate records a second. The scale sets the
// duration.
func LatencyTurn(b *runner.Bench, path LatencyPath, spent func(func() error) (time.Duration, error), rate int) (results.Values, error) {
	m := &meter{}
	producer, err := kgo.NewClient(
		kgo.SeedBrokers(path.From), kgo.WithHooks(m), kgo.DefaultProduceTopic(path.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	)
	if err != nil {
		return nil, err
	}
	defer producer.Close()
	consumer, err := kgo.NewClient(
		kgo.SeedBrokers(path.To), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{path.Topic: {0: kgo.NewOffset().At(path.End)}}),
	)
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()

	// The first record opens the connections.
	n := int(b.Scale.Latency.Seconds() * float64(rate))
	if err := producer.ProduceSync(ctx, &kgo.Record{Value: binary.BigEndian.AppendUint64(nil, uint64(n))}).FirstErr(); err != nil {
		return nil, err
	}
	if err := consumer.PollFetches(ctx).Err(); err != nil {
		return nil, err
	}

	begin := time.Now().Add(10 * time.Millisecond)
	due := func(i int) time.Time { return begin.Add(time.Duration(i) * time.Second / time.Duration(rate)) }
	defer noise.HoldGarbage()()
	arrived := make(chan error, 1)
	latencies := make([]float64, 0, n)
	go func() { arrived <- receive(ctx, consumer, n, due, &latencies) }()
	before, sentBefore := m.requests.Load(), time.Now()
	late := make([]float64, 0, n)
	cpu, err := spent(func() error {
		exact := noise.ExactTimer()
		defer exact.Stop()
		for i := range n {
			exact.Sleep(time.Until(due(i)))
			value := make([]byte, LatencyValue)
			binary.BigEndian.PutUint64(value, uint64(i))
			late = append(late, time.Since(due(i)).Seconds()*1e3)
			producer.Produce(ctx, &kgo.Record{Value: value}, nil)
		}
		return <-arrived
	})
	if err != nil {
		return nil, fmt.Errorf("after %v: %w", time.Since(sentBefore), err)
	}
	slices.Sort(latencies)
	slices.Sort(late)
	return results.Values{
		results.P50: results.Percentile(latencies, 0.5), results.P99: results.Percentile(latencies, 0.99),
		results.P999:         results.Percentile(latencies, 0.999),
		ClientP99:            results.Percentile(late, 0.99),
		RecordsPerRequest:    float64(n) / float64(m.requests.Load()-before),
		results.CPUPerRecord: float64(cpu.Microseconds()) / float64(n),
	}, nil
}

// receive reads n records and stores how long after its due time each one arrived.
func receive(ctx context.Context, consumer *kgo.Client, n int, due func(int) time.Time, latencies *[]float64) error {
	for len(*latencies) < n {
		fetches := consumer.PollFetches(ctx)
		now := time.Now()
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) {
			i := int(binary.BigEndian.Uint64(r.Value))
			*latencies = append(*latencies, now.Sub(due(i)).Seconds()*1e3)
		})
	}
	return nil
}
