package workload

import (
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	afterStart = "after start"
	UnderLoad  = "under load"
)

func MemoryCells(b *runner.Bench, start func(subject string) (runner.Cluster, error)) error {
	idle, load := results.Cell{Name: afterStart, Kind: results.NewProcess}, results.Cell{Name: UnderLoad, Kind: results.NewProcess}
	for i := range b.Scale.LongRounds {
		b.Progress.At(i, b.Scale.LongRounds, "memory")
		empty, loaded := results.Round{}, results.Round{}
		for _, subject := range b.Brokers {
			c, err := start(subject)
			if err != nil {
				return err
			}
			b.Progress.Say("idle: " + subject)
			time.Sleep(b.Scale.Idle) // a JVM continues to load classes for a while
			if empty[subject], err = runner.MemoryNow(c); err != nil {
				return err
			}
			b.Progress.Say("under load: " + subject)
			if err := mixedLoad(b, c.Addr()); err != nil {
				return err
			}
			if loaded[subject], err = runner.MemoryNow(c); err != nil {
				return err
			}
			c.Stop(b)
		}
		idle.Rounds = append(idle.Rounds, empty)
		load.Rounds = append(load.Rounds, loaded)
	}
	b.Add(idle)
	b.Add(load)
	return nil
}

// mixedLoad runs four producers and then four consumers at the same time.
func mixedLoad(b *runner.Bench, addr string) error {
	loads := []Records{
		{Record: 1 << 10, Batch: SmallBatch, Codec: "none", Acks: "all", Bytes: b.Scale.SmallBatches},
		{Record: 1 << 10, Batch: 1 << 20, Codec: "none", Acks: "all", Bytes: b.Scale.LargeBatches},
		{Record: 100, Batch: 1 << 20, Codec: "none", Acks: "all", Bytes: b.Scale.LargeBatches / 4},
		{Record: 1 << 10, Batch: 1 << 20, Codec: "zstd", Acks: "all", Bytes: b.Scale.LargeBatches},
	}
	topics := make([]string, len(loads))
	for i := range topics {
		topics[i] = b.Topic()
	}
	if err := setup.CreateTopics(addr, 1, topics...); err != nil {
		return err
	}
	for _, l := range loads {
		b.Payload.Values(l.Record) // not in the goroutines, which share the payload
	}
	err := parallel.Run(len(loads), func(i int) error {
		_, err := Produce(addr, topics[i], loads[i], b.Payload.Values(loads[i].Record))
		return err
	})
	if err != nil {
		return err
	}
	return parallel.Run(len(loads), func(i int) error {
		_, err := Consume(addr, topics[i], loads[i])
		return err
	})
}
