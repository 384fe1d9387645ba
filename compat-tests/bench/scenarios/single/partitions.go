package single

import (
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	seconds     = "s"
	cpuPerFetch = "cpu µs/fetch"
)

const (
	creating   = "creating the partitions"
	idleAlone  = "idle, no client"
	IdleWith   = "idle, a consumer of all partitions"
	someActive = "ten partitions with 10 records a second each, a consumer of all"
	fetchOfFew = "an idle fetch over 10 partitions"
	fetchOfAll = "an idle fetch over all partitions"
)

func PartitionsScenario(b *runner.Bench) error {
	many := setup.ManyPartitions{Each: b.Scale.Partitions / setup.ManyTopics}
	for range setup.ManyTopics {
		many.Topics = append(many.Topics, b.Topic())
	}
	b.HeapGiB = runner.SingleHeapGiB
	b.StartAll()
	const parts = 6
	b.Progress.At(0, parts, creating)
	if err := runner.WarmForEvent(b, b.Brokers...); err != nil {
		return err
	}
	// One round only, because Kafka needs long.
	rounds, err := b.Rounds(creating, 1, b.Turns(func(c runner.Cluster) (results.Values, error) {
		begin := time.Now()
		cpu, err := c.Spent(func() error {
			for _, topic := range many.Topics { // Kafka's controller cannot create all at once
				if err := setup.CreateTopics(c.Addr(), many.Each, topic); err != nil {
					return err
				}
			}
			return nil
		})
		return results.Values{seconds: time.Since(begin).Seconds(), results.CPUSeconds: cpu.Seconds()}, err
	}))
	if err != nil {
		return err
	}
	b.Add(results.Cell{Name: creating, Kind: results.RareEvent, Rounds: rounds})
	// Measure these first: thousands of fetches warm up the JVM for the slower measurements.
	if err := idleFetchCells(b, many, 1, parts); err != nil {
		return err
	}
	if err := waitingCells(b, many, 3, parts); err != nil {
		return err
	}
	// Kafka's memory would only show the heap that we gave it.
	builds := slices.DeleteFunc(b.Turns(runner.MemoryNow), func(t runner.Turn) bool { return t.Subject == results.Kafka })
	if err := b.Measure("memory at the end", results.NewProcess, 1, builds); err != nil {
		return err
	}
	return idleScrubberCell(b, many) // comes last, because it fills the partitions
}

// idleFetchCells measures idle fetches of a few partitions and of all partitions.
func idleFetchCells(b *runner.Bench, many setup.ManyPartitions, part, parts int) error {
	for i, cell := range []struct {
		name string
		over setup.ManyPartitions
	}{
		{fetchOfFew, setup.ManyPartitions{Topics: many.Topics[:1], Each: min(10, many.Each)}},
		{fetchOfAll, many},
	} {
		b.Progress.At(part+i, parts, cell.name)
		turns := b.Turns(func(c runner.Cluster) (results.Values, error) { return idleFetches(c, cell.over, b.Scale.Idle/4) })
		if err := b.MeasureLoad(cell.name, cpuPerFetch, b.Scale.Rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

// waitingCells measures brokers without clients, with a consumer that waits for records, and
// with a consumer of all partitions while a few of them are active.
func waitingCells(b *runner.Bench, many setup.ManyPartitions, part, parts int) error {
	for i, cell := range []struct {
		name   string
		client func(addr string, many setup.ManyPartitions) (stop func() error, err error)
	}{
		{idleAlone, noClient},
		{IdleWith, consumerOfAll},
		{someActive, consumerOfActive},
	} {
		if !b.Wants(cell.name) {
			continue
		}
		b.Progress.At(part+i, parts, cell.name)
		rounds, err := b.WarmRounds(cell.name, results.CPUPerMinute, b.Scale.LongRounds, b.Turns(func(c runner.Cluster) (results.Values, error) {
			stop, err := cell.client(c.Addr(), many)
			if err != nil {
				return nil, err
			}
			values, err := process.IdleFor(b.Scale.Periodic, c.Pids()...)
			return values, errors.Join(err, stop())
		}))
		if err != nil {
			return err
		}
		b.Add(results.Cell{Name: cell.name, Rounds: rounds})
	}
	return nil
}
