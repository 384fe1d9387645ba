package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	latencyRate  = 2000    // records a second
	latencyValue = 1 << 10 // bytes
)

const (
	p50         = "p50 ms"
	p99         = "p99 ms"
	p999        = "p99.9 ms"
	clientP99   = "client p99 ms" // how late the client itself sent a record
	perRequest  = "records/request"
	cpuUsRecord = "cpu µs/record"
)

const latencyCell = "2,000 records a second"

// latencyScenario measures the time from when a record is due to be sent until a consumer has
// it. Records are due at fixed times, even if earlier ones have not arrived yet. So if a broker
// pauses, all records of that time are late.
func latencyScenario(b *bench) error {
	f, err := b.startWithFloor()
	if err != nil {
		return err
	}
	turns := b.turns(func(c cluster) (Values, error) { return latencyOnce(b, c, latencyRate) })
	turns = append(turns, turn{theFloor, func() (Values, error) {
		topic := b.topic()
		if err := f.relay(topic); err != nil {
			return nil, err
		}
		return latencyTurn(b, latencyPath{from: f.kafka, to: f.kafka, topic: topic}, f.spent, latencyRate)
	}})
	return latencyRounds(b, latencyCell, turns)
}

func latencyRounds(b *bench, name string, turns []turn) error {
	b.progress.at(0, 1, name)
	return b.measureLoad(name, cpuUsRecord, b.scale.rounds, turns)
}

func latencyOnce(b *bench, c cluster, rate int) (Values, error) {
	topic := b.topic()
	if err := createTopics(c.addr(), 1, topic); err != nil {
		return nil, err
	}
	values, err := latencyTurn(b, latencyPath{from: c.addr(), to: c.addr(), topic: topic}, c.spent, rate)
	if err != nil {
		return nil, err
	}
	if err := c.allInSync(topic); err != nil {
		return nil, err
	}
	return values, b.drop(c, topic)
}

// latencyPath leads from a producer to a consumer.
type latencyPath struct {
	from, to string // their brokers
	topic    string
	end      int64 // of the topic before the turn
}

// latencyTurn sends records along a path, at rate records a second. The scale sets the
// duration.
func latencyTurn(b *bench, path latencyPath, spent func(func() error) (time.Duration, error), rate int) (Values, error) {
	m := &meter{}
	producer, err := kgo.NewClient(
		kgo.SeedBrokers(path.from), kgo.WithHooks(m), kgo.DefaultProduceTopic(path.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	)
	if err != nil {
		return nil, err
	}
	defer producer.Close()
	consumer, err := kgo.NewClient(
		kgo.SeedBrokers(path.to), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{path.topic: {0: kgo.NewOffset().At(path.end)}}),
	)
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), loadLimit)
	defer cancel()

	// The first record opens the connections.
	n := int(b.scale.latency.Seconds() * float64(rate))
	if err := producer.ProduceSync(ctx, &kgo.Record{Value: binary.BigEndian.AppendUint64(nil, uint64(n))}).FirstErr(); err != nil {
		return nil, err
	}
	if err := consumer.PollFetches(ctx).Err(); err != nil {
		return nil, err
	}

	begin := time.Now().Add(10 * time.Millisecond)
	due := func(i int) time.Time { return begin.Add(time.Duration(i) * time.Second / time.Duration(rate)) }
	defer holdGarbage()()
	arrived := make(chan error, 1)
	latencies := make([]float64, 0, n)
	go func() { arrived <- receive(ctx, consumer, n, due, &latencies) }()
	before, sentBefore := m.requests.Load(), time.Now()
	late := make([]float64, 0, n)
	cpu, err := spent(func() error {
		exact := exactTimer()
		defer exact.stop()
		for i := range n {
			exact.sleep(time.Until(due(i)))
			value := make([]byte, latencyValue)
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
	return Values{
		p50: percentile(latencies, 0.5), p99: percentile(latencies, 0.99), p999: percentile(latencies, 0.999),
		clientP99:   percentile(late, 0.99),
		perRequest:  float64(n) / float64(m.requests.Load()-before),
		cpuUsRecord: float64(cpu.Microseconds()) / float64(n),
	}, nil
}

// mostGarbage is far more than the garbage of one turn.
const mostGarbage = 1 << 30 // bytes

// holdGarbage stops garbage collection in the client until release is called. Otherwise the
// client's own pauses would count as the broker's, and would hide the difference between fast
// brokers.
func holdGarbage() (release func()) {
	runtime.GC()
	limit, percent := debug.SetMemoryLimit(mostGarbage), debug.SetGCPercent(-1)
	return func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	}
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
