package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type reading struct {
	load
	fetch int // largest number of bytes in one request
}

func (r reading) String() string {
	s := fmt.Sprintf("%s records, %s batches, %s", sizeName(r.record), sizeName(r.batch), r.codec)
	if r.fetch != defaultFetch {
		s += fmt.Sprintf(", %s a fetch", sizeName(r.fetch))
	}
	return s
}

const (
	// defaultFetch is the default limit of clients for one partition, in bytes.
	defaultFetch = 1 << 20
	// batchAtATime fetches one full batch of 16 KiB at a time, like a consumer that keeps up
	// with a producer.
	batchAtATime = smallBatch
)

func readings() []reading {
	var all []reading
	add := func(record, batch int, codec string, fetch int) {
		all = append(all, reading{load{record: record, batch: batch, codec: codec, acks: "all"}, fetch})
	}
	for _, record := range []int{1 << 10, 100} {
		for _, batch := range []int{smallBatch, 1 << 20} {
			add(record, batch, "none", defaultFetch)
		}
	}
	for _, record := range []int{1 << 10, 100} {
		add(record, smallBatch, "none", batchAtATime)
	}
	for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
		add(1<<10, 1<<20, codec, defaultFetch)
	}
	return all
}

// consumeScenario measures the processor time of consuming. The records were produced just
// before, so they are in the page cache. They are no longer the newest, so Gracchus checks them.
func consumeScenario(b *bench) error {
	f, err := b.startWithFloor()
	if err != nil {
		return err
	}
	all := some(b.scale, readings())
	for i, r := range all {
		r.bytes = b.scale.bytes(r.fetch)
		b.progress.at(i, len(all), r.String())
		if err := consumeCell(b, f, r); err != nil {
			return err
		}
	}
	return nil
}

func consumeCell(b *bench, f *floor, r reading) error {
	topic, what := b.topic(), r.String()
	var turns []turn
	for _, subject := range b.brokers {
		c := b.running[subject]
		b.progress.say(what + ", producing to " + subject)
		if err := createTopics(c.addr(), 1, topic); err != nil {
			return err
		}
		if _, err := produce(c.addr(), topic, r.load, b.payload.values(r.record)); err != nil {
			return err
		}
		turns = append(turns, turn{subject, func() (Values, error) { return consumeTurn(c.addr(), c.spent, topic, r) }})
	}
	written := b.running[ours][0].Options.Dirs[0]
	if err := f.serve(topic, filepath.Join(written, topic+"-0")); err != nil {
		return err
	}
	turns = append(turns, turn{theFloor, func() (Values, error) { return consumeTurn(f.kafka, f.spent, topic, r) }})
	if err := b.measureLoad(what, cpuPerGB, b.scale.rounds, turns); err != nil {
		return err
	}
	for _, subject := range b.brokers {
		if err := b.drop(b.running[subject], topic); err != nil {
			return err
		}
	}
	return nil
}

// consumeTurn reads the topic with a new client.
func consumeTurn(addr string, spent func(func() error) (time.Duration, error), topic string, r reading, more ...kgo.Opt) (Values, error) {
	var all traffic
	cpu, err := spent(func() (err error) {
		all, err = consume(addr, topic, r.load, append(more, kgo.FetchMaxPartitionBytes(int32(r.fetch)))...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return all.perGB(cpu.Seconds()), nil
}
