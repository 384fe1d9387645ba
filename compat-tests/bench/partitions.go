package main

import (
	"errors"
	"slices"
	"time"
)

const (
	seconds      = "s"
	cpuSeconds   = "cpu s"
	cpuPerMinute = "cpu ms/min"
	cpuPerFetch  = "cpu µs/fetch"
)

const (
	creating   = "creating the partitions"
	idleAlone  = "idle, no client"
	idleWith   = "idle, a consumer of all partitions"
	someActive = "ten partitions with 10 records a second each, a consumer of all"
	fetchOfFew = "an idle fetch over 10 partitions"
	fetchOfAll = "an idle fetch over all partitions"
)

// manyTopics is the number of topics that share the partitions equally.
const manyTopics = 20

type manyPartitions struct {
	topics []string
	each   int
}

func (p manyPartitions) count() int { return len(p.topics) * p.each }

func partitionsScenario(b *bench) error {
	many := manyPartitions{each: b.scale.partitions / manyTopics}
	for range manyTopics {
		many.topics = append(many.topics, b.topic())
	}
	b.heapGiB = singleHeapGiB
	b.startAll()
	const parts = 6
	b.progress.at(0, parts, creating)
	if err := warmForEvent(b, b.brokers...); err != nil {
		return err
	}
	// One round only, because Kafka needs long.
	rounds, err := b.rounds(creating, 1, b.turns(func(c cluster) (Values, error) {
		begin := time.Now()
		cpu, err := c.spent(func() error {
			for _, topic := range many.topics { // Kafka's controller cannot create all at once
				if err := createTopics(c.addr(), many.each, topic); err != nil {
					return err
				}
			}
			return nil
		})
		return Values{seconds: time.Since(begin).Seconds(), cpuSeconds: cpu.Seconds()}, err
	}))
	if err != nil {
		return err
	}
	b.add(Cell{Name: creating, Kind: rareEvent, Rounds: rounds})
	// Measure these first: thousands of fetches warm up the JVM for the slower measurements.
	if err := idleFetchCells(b, many, 1, parts); err != nil {
		return err
	}
	if err := waitingCells(b, many, 3, parts); err != nil {
		return err
	}
	// Kafka's memory would only show the heap that we gave it.
	builds := slices.DeleteFunc(b.turns(memoryNow), func(t turn) bool { return t.subject == kafka })
	if err := b.measure("memory at the end", newProcess, 1, builds); err != nil {
		return err
	}
	return idleScrubberCell(b, many) // comes last, because it fills the partitions
}

// idleFetchCells measures idle fetches of a few partitions and of all partitions.
func idleFetchCells(b *bench, many manyPartitions, part, parts int) error {
	for i, cell := range []struct {
		name string
		over manyPartitions
	}{
		{fetchOfFew, manyPartitions{topics: many.topics[:1], each: min(10, many.each)}},
		{fetchOfAll, many},
	} {
		b.progress.at(part+i, parts, cell.name)
		turns := b.turns(func(c cluster) (Values, error) { return idleFetches(c, cell.over, b.scale.idle/4) })
		if err := b.measureLoad(cell.name, cpuPerFetch, b.scale.rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

// waitingCells measures brokers without clients, with a consumer that waits for records, and
// with a consumer of all partitions while a few of them are active.
func waitingCells(b *bench, many manyPartitions, part, parts int) error {
	for i, cell := range []struct {
		name   string
		client func(addr string, many manyPartitions) (stop func() error, err error)
	}{
		{idleAlone, noClient},
		{idleWith, consumerOfAll},
		{someActive, consumerOfActive},
	} {
		if !b.wants(cell.name) {
			continue
		}
		b.progress.at(part+i, parts, cell.name)
		rounds, err := b.warmRounds(cell.name, cpuPerMinute, b.scale.long, b.turns(func(c cluster) (Values, error) {
			stop, err := cell.client(c.addr(), many)
			if err != nil {
				return nil, err
			}
			values, err := idleFor(b.scale.periodic, c.pids()...)
			return values, errors.Join(err, stop())
		}))
		if err != nil {
			return err
		}
		b.add(Cell{Name: cell.name, Rounds: rounds})
	}
	return nil
}

// idleFor measures the processor time of processes while the benchmark does nothing.
func idleFor(d time.Duration, pids ...int) (Values, error) {
	cpu, err := spent(pids, func() error {
		time.Sleep(d)
		return nil
	})
	return Values{cpuPerMinute: msPerMinute(cpu, d)}, err
}

// msPerMinute returns the value cpuPerMinute for the processor time that was used in a period.
func msPerMinute(cpu, period time.Duration) float64 { return float64(cpu) / float64(period) * 60e3 }
