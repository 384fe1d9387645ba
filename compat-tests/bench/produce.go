package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	cpuPerGB = "cpu s/GB"
	rate     = "MB/s"
	batchIs  = "batch bytes"   // mean on the wire
	request  = "request bytes" // mean on the wire
)

const gb = 1e9

// perGB returns the processor time of a load for each GB, its speed, and its mean batch and request
// sizes.
func (t traffic) perGB(cpu float64) Values {
	return Values{
		cpuPerGB: cpu / (float64(t.values) / gb),
		rate:     float64(t.values) / 1e6 / t.took.Seconds(),
		batchIs:  float64(t.wire) / float64(t.batches),
		request:  float64(t.wire) / float64(t.requests),
	}
}

func produceLoads() []load {
	var all []load
	for _, record := range []int{1 << 10, 100} {
		for _, batch := range []int{smallBatch, 1 << 20} {
			for _, acks := range []string{"all", "1"} {
				all = append(all, load{record: record, batch: batch, codec: "none", acks: acks})
			}
		}
	}
	for _, batch := range []int{smallBatch, 1 << 20} {
		for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
			all = append(all, load{record: 1 << 10, batch: batch, codec: codec, acks: "all"})
		}
	}
	return all
}

// produceScenario measures the processor time of producing. Loads with a codec are measured
// with both kinds of validation.
func produceScenario(b *bench) error {
	f, err := b.startWithFloor(oursFull)
	if err != nil {
		return err
	}
	loads := some(b.scale, produceLoads())
	for i, l := range loads {
		if l.bytes = b.scale.bytes(l.batch); l.codec != "none" {
			l.bytes = b.scale.smallBatches // the client is slow
		}
		b.progress.at(i, len(loads), l.String())
		subjects := b.brokers
		if l.codec != "none" {
			subjects = slices.Concat(b.brokers[:1], []string{oursFull}, b.brokers[1:])
		}
		var last traffic // the floor must handle the same traffic
		var turns []turn
		for _, subject := range subjects {
			turns = append(turns, turn{subject, func() (values Values, err error) {
				values, last, err = produceOnce(b, b.running[subject], l)
				return values, err
			}})
		}
		turns = append(turns, turn{theFloor, func() (Values, error) { return f.writeOnce(last, f.write) }})
		if err := measureBytes(b, l.String(), l.bytes, turns); err != nil {
			return err
		}
	}
	return nil
}

// smallBatch is the size of the smaller batches in bytes.
const smallBatch = 16 << 10

// measureBytes adds a cell whose turns write up to so many bytes, and delete them again.
func measureBytes(b *bench, name string, written int64, turns []turn) error {
	release, err := backFreeMemory(2*written + b.scale.spare) // the floor keeps its file until its next turn
	if err != nil {
		return err
	}
	defer release()
	return b.measureLoad(name, cpuPerGB, b.scale.rounds, turns)
}

// produceOnce sends a load to a new topic and deletes the topic afterwards. It may have options for
// the client that sends.
func produceOnce(b *bench, c cluster, l load, more ...kgo.Opt) (Values, traffic, error) {
	topic := b.topic()
	if err := createTopics(c.addr(), 1, topic); err != nil {
		return nil, traffic{}, fmt.Errorf("create a topic: %w", err)
	}
	var sent traffic
	cpu, err := c.spent(func() (err error) {
		sent, err = produce(c.addr(), topic, l, b.payload.values(l.record), more...)
		return err
	})
	if err != nil {
		return nil, traffic{}, err
	}
	if err := c.allInSync(topic); err != nil {
		return nil, traffic{}, err
	}
	return sent.perGB(cpu.Seconds()), sent, b.drop(c, topic)
}

// writeOnce lets the floor receive and write the same traffic as a broker. write sends it.
func (f *floor) writeOnce(t traffic, write func(n, size int64) error) (Values, error) {
	if err := f.empty(); err != nil {
		return nil, err
	}
	cpu, err := f.spent(func() error { return write(t.requests, t.wire/t.requests) })
	return Values{cpuPerGB: cpu.Seconds() / (float64(t.values) / gb)}, err
}
