package single

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

type Reading struct {
	workload.Records
	Fetch int // largest number of bytes in one request
}

func (r Reading) String() string {
	s := fmt.Sprintf("%s records, %s batches, %s", workload.SizeName(r.Record), workload.SizeName(r.Batch), r.Codec)
	if r.Fetch != workload.DefaultFetch {
		s += fmt.Sprintf(", %s a fetch", workload.SizeName(r.Fetch))
	}
	return s
}

func readings() []Reading {
	var all []Reading
	add := func(record, batch int, codec string, fetch int) {
		all = append(all, Reading{workload.Records{Record: record, Batch: batch, Codec: codec, Acks: "all"}, fetch})
	}
	for _, record := range []int{1 << 10, 100} {
		for _, batch := range []int{workload.SmallBatch, 1 << 20} {
			add(record, batch, "none", workload.DefaultFetch)
		}
	}
	for _, record := range []int{1 << 10, 100} {
		add(record, workload.SmallBatch, "none", workload.BatchAtATime)
	}
	for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
		add(1<<10, 1<<20, codec, workload.DefaultFetch)
	}
	return all
}

// ConsumeScenario measures the processor time of consuming. The records were produced just
// before, so they are in the page cache. They are no longer the newest, so Gracchus checks them.
func ConsumeScenario(b *runner.Bench) error {
	f, err := workload.StartWithFloor(b)
	if err != nil {
		return err
	}
	all := runner.Some(b.Scale, readings())
	for i, r := range all {
		r.Bytes = b.Scale.Bytes(r.Fetch)
		b.Progress.At(i, len(all), r.String())
		if err := consumeCell(b, f, r); err != nil {
			return err
		}
	}
	return nil
}

func consumeCell(b *runner.Bench, f *floor.Process, r Reading) error {
	topic, what := b.Topic(), r.String()
	var turns []runner.Turn
	for _, subject := range b.Brokers {
		c := b.Running[subject]
		b.Progress.Say(what + ", producing to " + subject)
		if err := setup.CreateTopics(c.Addr(), 1, topic); err != nil {
			return err
		}
		if _, err := workload.Produce(c.Addr(), topic, r.Records, b.Payload.Values(r.Record)); err != nil {
			return err
		}
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			return consumeTurn(c.Addr(), c.Spent, topic, r)
		}})
	}
	written := b.Running[results.Ours][0].Options.Dirs[0]
	if err := f.Serve(topic, filepath.Join(written, topic+"-0")); err != nil {
		return err
	}
	turns = append(turns, runner.Turn{Subject: results.Floor, Measure: func() (results.Values, error) {
		return consumeTurn(f.KafkaAddr, f.Spent, topic, r)
	}})
	if err := b.MeasureLoad(what, results.CPUPerGB, b.Scale.Rounds, turns); err != nil {
		return err
	}
	for _, subject := range b.Brokers {
		if err := b.Drop(b.Running[subject], topic); err != nil {
			return err
		}
	}
	return nil
}

// consumeTurn reads the topic with a new client.
func consumeTurn(addr string, spent func(func() error) (time.Duration, error), topic string, r Reading, more ...kgo.Opt) (results.Values, error) {
	var all workload.Traffic
	cpu, err := spent(func() (err error) {
		all, err = workload.Consume(addr, topic, r.Records, append(more, kgo.FetchMaxPartitionBytes(int32(r.Fetch)))...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return all.PerGB(cpu.Seconds()), nil
}
