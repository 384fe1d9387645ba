package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// The subjects beside Gracchus in the scenario of queues.
const (
	kafka4        = "Kafka 4.3.1"
	rabbitClassic = "RabbitMQ, classic"
	rabbitQuorum  = "RabbitMQ, quorum"
	oursLong      = "gracchus, a long backlog"
	oursSilent    = "gracchus, workers send nothing"
	oursUnused    = "gracchus, no queue"
)

const (
	queueBatchCell   = "batches of 100"
	queueSingleCell  = "single messages, no backlog"
	queueBacklogCell = "single messages, a backlog"
	queueLatencyCell = "latency, 500 messages a second"
	queueIdleCell    = "idle"
)

const queueRate = 500 // messages a second

// queueProperties let a new group get its partitions at once. They do not affect what is measured.
var queueProperties = []string{"group.share.assignment.interval.ms=0"}

// queueSubject is a broker and a kind of queue.
type queueSubject struct {
	name  string
	open  func(l queueLoad) (*queue, error)
	share int // it gets this fraction of the messages in batches, because it is slow
}

func shareSubject(b *bench, name string, c cluster) queueSubject {
	return queueSubject{name, func(l queueLoad) (*queue, error) { return openShareQueue(b, c, l) }, 1}
}

// queuesScenario measures messages that are produced, delivered to one of several workers, and acknowledged.
// It is one scenario, so that Kafka warms up only once.
func queuesScenario(b *bench) error {
	var subjects []queueSubject
	for _, name := range b.modern() {
		b.progress.say("starting " + name)
		subjects = append(subjects, shareSubject(b, name, cluster{b.start(name, queueProperties...)}))
	}
	batches := queueLoad{messages: b.scale.batchedMessages, batch: relayBatch}
	single := queueLoad{messages: b.scale.queuedMessages, batch: 1}
	backlog := queueLoad{messages: b.scale.queuedMessages, batch: 1, backlog: b.scale.queuedMessages}
	paced := queueLoad{messages: int(b.scale.idle.Seconds() * queueRate), batch: 1, rate: queueRate}
	const parts = 6
	if b.withPeers() {
		b.progress.at(0, parts, "warming up "+kafka4)
		if err := heatQueues(b, subjects[len(subjects)-1], batches, single, backlog); err != nil {
			return fmt.Errorf("warm-up of %s: %w", kafka4, err)
		}
		subjects = append(subjects, rabbitSubjects(b)...)
	}
	f, err := startFloor(b.TempDir())
	if err != nil {
		return err
	}
	b.Cleanup(f.stop)
	onFloor := queueSubject{theFloor, func(l queueLoad) (*queue, error) { return openFloorQueue(b, f, l) }, 1}
	long := queueSubject{oursLong, func(l queueLoad) (*queue, error) {
		l.backlog = b.scale.longBacklog
		return openShareQueue(b, b.running[ours], l)
	}, 1}
	for i, cell := range []struct {
		name     string
		load     queueLoad
		subjects []queueSubject
	}{
		{queueBatchCell, batches, slices.Insert(slices.Clone(subjects), 1, onFloor)},
		{queueSingleCell, single, subjects},
		{queueLatencyCell, paced, subjects},
		{queueBacklogCell, backlog, slices.Insert(slices.Clone(subjects), 1, long)},
	} {
		if !b.wants(cell.name) {
			continue
		}
		b.progress.at(1+i, parts, cell.name)
		if err := queueCell(b, cell.name, cell.load, cell.subjects); err != nil {
			return err
		}
	}
	if !b.wants(queueIdleCell) {
		return nil
	}
	b.progress.at(parts-1, parts, queueIdleCell)
	return idleQueueCell(b)
}

// heatQueues gives a JVM all loads in turn, until the time for its warm-up is over.
func heatQueues(b *bench, s queueSubject, loads ...queueLoad) error {
	for _, l := range loads {
		q, err := s.open(l)
		if err != nil {
			return err
		}
		err = heatPeers(b, []turn{{s.name, q.turn}}, b.scale.jvmHeat/2)
		if err := errors.Join(err, q.close()); err != nil {
			return err
		}
	}
	return nil
}

// queueCell measures a load. Each subject keeps its queue and its workers for all turns.
func queueCell(b *bench, name string, l queueLoad, subjects []queueSubject) (err error) {
	var turns []turn
	for _, s := range subjects {
		its := l
		if l.batch > 1 {
			its.messages /= s.share
		}
		b.progress.say(name + ", filling the queue: " + s.name)
		q, failed := s.open(its)
		if failed != nil {
			return fmt.Errorf("%s, %s: %w", name, s.name, failed)
		}
		defer func() {
			if failed := q.close(); failed != nil && err == nil {
				err = fmt.Errorf("%s, %s: %w", name, s.name, failed)
			}
		}()
		turns = append(turns, turn{s.name, q.turn})
		if s.name == kafka4 {
			err = errors.Join(b.warmUp(name, cpuPer100k, turns[len(turns)-1:]), b.running[kafka4].untilQuiet())
		} else {
			err = heatPeers(b, turns[len(turns)-1:], 0)
		}
		if err != nil {
			return err
		}
	}
	rounds, err := b.rounds(name, b.scale.rounds, turns)
	b.add(Cell{Name: name, Rounds: rounds})
	return err
}

// untilQuiet waits until the brokers use less than a tenth of a core, for at most ten seconds. A JVM goes on
// compiling after its warm-up.
func (c cluster) untilQuiet() error {
	const step = 250 * time.Millisecond
	for range 40 {
		cpu, err := c.spent(func() error { time.Sleep(step); return nil })
		if err != nil || cpu < step/10 {
			return err
		}
	}
	return nil
}

// idleQueueCell measures queues whose workers wait for messages. Two more brokers show what Gracchus does of
// its own accord: one has a queue whose workers send nothing, and one has no queue. All are measured at once.
// Gracchus gets new brokers, because the one in use still returns memory and deletes files.
func idleQueueCell(b *bench) (err error) {
	subjects := append(b.modern(), oursSilent, oursUnused)
	brokers := make([]cluster, len(subjects))
	for i, name := range subjects {
		if brokers[i] = b.running[name]; name != kafka4 {
			brokers[i] = cluster{b.launch(name, b.options(queueProperties...))}
		}
		if name == oursUnused {
			continue
		}
		stop, failed := idleQueue(b, brokers[i], name == oursSilent)
		if failed != nil {
			return fmt.Errorf("%s, %s: %w", queueIdleCell, name, failed)
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	time.Sleep(2 * b.scale.idle) // for some seconds after the creation of topics and groups, a broker still works
	cell := Cell{Name: queueIdleCell}
	for range b.scale.rounds {
		values := make([]Values, len(subjects))
		if err := together(len(subjects), func(i int) (err error) { values[i], err = measureIdle(b, brokers[i]); return err }); err != nil {
			return err
		}
		round := Round{}
		for i, name := range subjects {
			round[name] = values[i]
		}
		cell.Rounds = append(cell.Rounds, round)
	}
	b.add(cell)
	return nil
}

func queuesTables(r *Results) string {
	m := r.of("queues")
	var rows [][]string
	row := func(what, cell, value string) {
		c := m.cell(cell)
		rows = append(rows, []string{
			what, number(c.median(ours, value)), number(c.median(kafka4, value)), number(c.median(rabbitClassic, value)),
			number(c.median(rabbitQuorum, value)), spread(c.ratios(ours, kafka4, value)),
		})
	}
	alone := func(what, cell, subject, value string) {
		rows = append(rows, []string{what, number(m.cell(cell).median(subject, value)), "", "", "", ""})
	}
	row(queueBatchCell+": CPU s per 100,000", queueBatchCell, cpuPer100k)
	alone(queueBatchCell+": the floor", queueBatchCell, theFloor, cpuPer100k)
	row(queueSingleCell+": CPU s per 100,000", queueSingleCell, cpuPer100k)
	row(queueBacklogCell+" of 5,000: CPU s per 100,000", queueBacklogCell, cpuPer100k)
	alone(queueBacklogCell+" of a million: CPU s per 100,000", queueBacklogCell, oursLong, cpuPer100k)
	row("producer to a waiting worker: p50, ms", queueLatencyCell, p50)
	row("producer to a waiting worker: p99, ms", queueLatencyCell, p99)
	row("8 waiting workers: CPU ms a minute", queueIdleCell, cpuPerMinute)
	alone("8 workers that send no requests: CPU ms a minute", queueIdleCell, oursSilent, cpuPerMinute)
	alone("no queue: CPU ms a minute", queueIdleCell, oursUnused, cpuPerMinute)
	return table("lrrrrr", []string{"", "Gracchus", kafka4, rabbitClassic, rabbitQuorum, "Of Kafka's"}, rows)
}

func queueAims() []aim {
	of := func(cell, subject, to string) func(*Results) (float64, string) {
		return func(r *Results) (float64, string) {
			return r.of("queues").cell(cell).ratio(subject, to, cpuPer100k), ""
		}
	}
	return []aim{
		{"queues, batches of 100: CPU time relative to Kafka's", 0.25, "", of(queueBatchCell, ours, kafka4), false},
		// A speed aim also counts as met within 15 % of the floor.
		{"queues, batches of 100: CPU time relative to the floor", 1.15, "", of(queueBatchCell, ours, theFloor), false},
		{"queues, single messages: CPU time relative to Kafka's", 0.25, "", of(queueSingleCell, ours, kafka4), false},
		{"queues, a backlog of 5,000: CPU time relative to Kafka's", 0.1, "", of(queueBacklogCell, ours, kafka4), false},
		// The aim is the same cost. Two equal turns differ by up to a fifth.
		{"queues, a backlog of a million: CPU time relative to one of 5,000", 1.2, "", of(queueBacklogCell, oursLong, ours), false},
		{"queues, producer to a waiting worker: p99", 2, "ms", worstOfOurs("queues", p99), false},
		// The aim is no cost. Two idle brokers differ by some milliseconds.
		{"an idle queue without its requests: CPU time a minute above no queue", 10, "ms", func(r *Results) (float64, string) {
			c := r.of("queues").cell(queueIdleCell)
			return max(0, c.median(oursSilent, cpuPerMinute)-c.median(oursUnused, cpuPerMinute)), ""
		}, false},
	}
}
