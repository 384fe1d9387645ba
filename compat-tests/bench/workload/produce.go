package workload

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

// MeasureBytes adds a cell whose turns write up to so many bytes, and delete them again.
func MeasureBytes(b *runner.Bench, name string, written int64, turns []runner.Turn) error {
	release, err := noise.BackFreeMemory(2*written + b.Scale.Spare) // the floor keeps its file until its next turn
	if err != nil {
		return err
	}
	defer release()
	return b.MeasureLoad(name, results.CPUPerGB, b.Scale.Rounds, turns)
}

// ProduceOnce sends a load to a new topic and deletes the topic afterwards. It may have options for
// the client that sends.
func ProduceOnce(b *runner.Bench, c runner.Cluster, l Records, more ...kgo.Opt) (results.Values, Traffic, error) {
	topic := b.Topic()
	if err := setup.CreateTopics(c.Addr(), 1, topic); err != nil {
		return nil, Traffic{}, fmt.Errorf("create a topic: %w", err)
	}
	var sent Traffic
	cpu, err := c.Spent(func() (err error) {
		sent, err = Produce(c.Addr(), topic, l, b.Payload.Values(l.Record), more...)
		return err
	})
	if err != nil {
		return nil, Traffic{}, err
	}
	if err := c.AllInSync(topic); err != nil {
		return nil, Traffic{}, err
	}
	return sent.PerGB(cpu.Seconds()), sent, b.Drop(c, topic)
}

// WriteAtFloor lets the floor receive and write the same traffic as a broker. write sends it.
func WriteAtFloor(f *floor.Process, t Traffic, write func(n, size int64) error) (results.Values, error) {
	if err := f.Empty(); err != nil {
		return nil, err
	}
	cpu, err := f.Spent(func() error { return write(t.Requests, t.Wire/t.Requests) })
	return results.Values{results.CPUPerGB: cpu.Seconds() / (float64(t.Values) / results.GB)}, err
}
