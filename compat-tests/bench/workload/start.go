package workload

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

// StartWithFloor starts the floor, all brokers, and those in more, and heats Kafka.
func StartWithFloor(b *runner.Bench, more ...string) (*floor.Process, error) {
	f, err := floor.Start(b.TempDir())
	if err != nil {
		return nil, err
	}
	b.Cleanup(f.Stop)
	b.StartAll()
	for _, subject := range more {
		b.Start(subject)
	}
	return f, HeatRecords(b, results.Kafka)
}

// HeatRecords heats a JVM with all steps of a turn: new topics, new clients, produces and fetches.
func HeatRecords(b *runner.Bench, subject string, opts ...kgo.Opt) error {
	l := Records{Record: 1 << 10, Batch: SmallBatch, Codec: "none", Acks: "all", Bytes: 1e6}
	return runner.HeatJVM(b, subject, func(c runner.Cluster) error {
		topic := b.Topic()
		if err := setup.CreateTopics(c.Addr(), 1, topic); err != nil {
			return err
		}
		if err := c.UntilLed(topic); err != nil {
			return err
		}
		if _, err := Produce(c.Addr(), topic, l, b.Payload.Values(l.Record), opts...); err != nil {
			return err
		}
		if _, err := Consume(c.Addr(), topic, l, append(opts, kgo.FetchMaxPartitionBytes(int32(l.Batch)))...); err != nil {
			return err
		}
		return setup.DeleteTopics(c.Addr(), topic)
	})
}
