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

// queueProperties let a new group get its partitions at once, and silent workers outlast the warm-up of a peer. They do not
// affect what is measured.
var queueProperties = []string{
	"group.share.assignment.interval.ms=0", "group.share.session.timeout.ms=3600000", "group.share.max.session.timeout.ms=3600000",
}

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
	const parts = 5
	if b.withPeers() {
		subjects = append(subjects, shareSubject(b, oursSynced, cluster{b.start(oursSynced, queueProperties...)}))
		subjects = append(subjects, rabbitSubjects(b)...)
	}
	long := queueSubject{oursLong, func(l queueLoad) (*queue, error) {
		l.backlog = b.scale.longBacklog
		return openShareQueue(b, b.running[ours], l)
	}, 1}
	for i, cell := range []struct {
		name     string
		load     queueLoad
		subjects []queueSubject
	}{
		{queueSingleCell, single, subjects}, // first, because it warms a JVM fastest
		{queueBatchCell, batches, subjects},
		{queueLatencyCell, paced, subjects},
		{queueBacklogCell, backlog, slices.Insert(slices.Clone(subjects), 1, long)},
	} {
		if !b.wants(cell.name) {
			continue
		}
		b.progress.at(i, parts, cell.name)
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
	}
	return b.measureLoad(name, cpuPer100k, b.scale.rounds, turns)
}

// idleQueueCell measures queues whose workers wait for messages. Two more brokers show what Gracchus does of
// its own accord: one has a queue whose workers send nothing, and one has no queue.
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
	var turns []turn
	for i, name := range subjects {
		turns = append(turns, turn{name, func() (Values, error) { return idleFor(b.scale.periodic, brokers[i].pids()...) }})
	}
	return b.measureLoad(queueIdleCell, cpuPerMinute, b.scale.long, turns)
}
