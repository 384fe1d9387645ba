package main

import "time"

const (
	resident  = "resident MB"
	peak      = "peak MB"
	anonymous = "resident without files MB"
)

// residentOfAll and peakOfAll are sums over several brokers.
const (
	residentOfAll = "resident of all MB"
	peakOfAll     = "peak of all MB"
)

func memoryNow(c cluster) (Values, error) {
	m, err := c.memory()
	now, most := resident, peak
	if len(c) > 1 {
		now, most = residentOfAll, peakOfAll
	}
	return Values{now: float64(m.resident) / 1e6, anonymous: float64(m.anonymous) / 1e6, most: float64(m.peak) / 1e6}, err
}

const (
	afterStart = "after start"
	underLoad  = "under load"
)

// memoryScenario measures the resident memory after the start and its peak under load. Each
// round starts new brokers. Gracchus decompresses batches as Kafka does, because that takes memory.
func memoryScenario(b *bench) error {
	return memoryCells(b, func(subject string) (cluster, error) { return cluster{b.start(subject, fullValidation)}, nil })
}

func memoryCells(b *bench, start func(subject string) (cluster, error)) error {
	idle, load := Cell{Name: afterStart, Kind: newProcess}, Cell{Name: underLoad, Kind: newProcess}
	for i := range b.scale.long {
		b.progress.at(i, b.scale.long, "memory")
		empty, loaded := Round{}, Round{}
		for _, subject := range b.brokers {
			c, err := start(subject)
			if err != nil {
				return err
			}
			b.progress.say("idle: " + subject)
			time.Sleep(b.scale.idle) // a JVM continues to load classes for a while
			if empty[subject], err = memoryNow(c); err != nil {
				return err
			}
			b.progress.say("under load: " + subject)
			if err := mixedLoad(b, c.addr()); err != nil {
				return err
			}
			if loaded[subject], err = memoryNow(c); err != nil {
				return err
			}
			c.stop(b)
		}
		idle.Rounds = append(idle.Rounds, empty)
		load.Rounds = append(load.Rounds, loaded)
	}
	b.add(idle)
	b.add(load)
	return nil
}

// mixedLoad runs four producers and then four consumers at the same time.
func mixedLoad(b *bench, addr string) error {
	loads := []load{
		{record: 1 << 10, batch: smallBatch, codec: "none", acks: "all", bytes: b.scale.smallBatches},
		{record: 1 << 10, batch: 1 << 20, codec: "none", acks: "all", bytes: b.scale.largeBatches},
		{record: 100, batch: 1 << 20, codec: "none", acks: "all", bytes: b.scale.largeBatches / 4},
		{record: 1 << 10, batch: 1 << 20, codec: "zstd", acks: "all", bytes: b.scale.largeBatches},
	}
	topics := make([]string, len(loads))
	for i := range topics {
		topics[i] = b.topic()
	}
	if err := createTopics(addr, 1, topics...); err != nil {
		return err
	}
	for _, l := range loads {
		b.payload.values(l.record) // not in the goroutines, which share the payload
	}
	err := together(len(loads), func(i int) error {
		_, err := produce(addr, topics[i], loads[i], b.payload.values(loads[i].record))
		return err
	})
	if err != nil {
		return err
	}
	return together(len(loads), func(i int) error {
		_, err := consume(addr, topics[i], loads[i])
		return err
	})
}
