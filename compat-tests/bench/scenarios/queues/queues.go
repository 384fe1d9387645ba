// Package queues has the scenarios of queues and job queues. Their peers are Kafka 4.3.1 and RabbitMQ.
package queues

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// The subjects beside Gracchus in the scenario of queues.
const (
	oursLong   = "gracchus, a long backlog"
	oursSilent = "gracchus, workers send nothing"
	oursUnused = "gracchus, no queue"
)

const (
	queueBatchCell   = "batches of 100"
	SingleCell       = "single messages, no backlog"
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

func shareSubject(b *runner.Bench, name string, c runner.Cluster) queueSubject {
	return queueSubject{name, func(l queueLoad) (*queue, error) { return openShareQueue(b, c, l) }, 1}
}

// Scenario measures messages that are produced, delivered to one of several workers, and acknowledged.
// It is one scenario, so that Kafka warms up only once.
func Scenario(b *runner.Bench) error {
	var subjects []queueSubject
	for _, name := range b.Modern() {
		b.Progress.Say("starting " + name)
		subjects = append(subjects, shareSubject(b, name, runner.Cluster{b.Start(name, queueProperties...)}))
	}
	batches := queueLoad{messages: b.Scale.BatchedMessages, batch: payload.MessagesInBatch}
	single := queueLoad{messages: b.Scale.QueuedMessages, batch: 1}
	backlog := queueLoad{messages: b.Scale.QueuedMessages, batch: 1, backlog: b.Scale.QueuedMessages}
	paced := queueLoad{messages: int(b.Scale.Idle.Seconds() * queueRate), batch: 1, rate: queueRate}
	const parts = 5
	if b.WithPeers() {
		subjects = append(subjects, shareSubject(b, results.OursSynced, runner.Cluster{b.Start(results.OursSynced, queueProperties...)}))
		subjects = append(subjects, rabbitSubjects(b)...)
	}
	long := queueSubject{oursLong, func(l queueLoad) (*queue, error) {
		l.backlog = b.Scale.LongBacklog
		return openShareQueue(b, b.Running[results.Ours], l)
	}, 1}
	for i, cell := range []struct {
		name     string
		load     queueLoad
		subjects []queueSubject
	}{
		{SingleCell, single, subjects}, // first, because it warms a JVM fastest
		{queueBatchCell, batches, subjects},
		{queueLatencyCell, paced, subjects},
		{queueBacklogCell, backlog, slices.Insert(slices.Clone(subjects), 1, long)},
	} {
		if !b.Wants(cell.name) {
			continue
		}
		b.Progress.At(i, parts, cell.name)
		if err := queueCell(b, cell.name, cell.load, cell.subjects); err != nil {
			return err
		}
	}
	if !b.Wants(queueIdleCell) {
		return nil
	}
	b.Progress.At(parts-1, parts, queueIdleCell)
	return idleQueueCell(b)
}

// queueCell measures a load. Each subject keeps its queue and its workers for all turns.
func queueCell(b *runner.Bench, name string, l queueLoad, subjects []queueSubject) (err error) {
	var turns []runner.Turn
	for _, s := range subjects {
		its := l
		if l.batch > 1 {
			its.messages /= s.share
		}
		b.Progress.Say(name + ", filling the queue: " + s.name)
		q, failed := s.open(its)
		if failed != nil {
			return fmt.Errorf("%s, %s: %w", name, s.name, failed)
		}
		defer func() {
			if failed := q.close(); failed != nil && err == nil {
				err = fmt.Errorf("%s, %s: %w", name, s.name, failed)
			}
		}()
		turns = append(turns, runner.Turn{Subject: s.name, Measure: q.turn})
	}
	return b.MeasureLoad(name, results.CPUPer100k, b.Scale.Rounds, turns)
}

// idleQueueCell measures queues whose workers wait for messages. Two more brokers show what Gracchus does of
// its own accord: one has a queue whose workers send nothing, and one has no queue.
// Gracchus gets new brokers, because the one in use still returns memory and deletes files.
func idleQueueCell(b *runner.Bench) (err error) {
	subjects := append(b.Modern(), oursSilent, oursUnused)
	brokers := make([]runner.Cluster, len(subjects))
	for i, name := range subjects {
		if brokers[i] = b.Running[name]; name != results.Kafka4 {
			brokers[i] = runner.Cluster{b.Launch(name, b.Options(queueProperties...))}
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
	time.Sleep(2 * b.Scale.Idle) // for some seconds after the creation of topics and groups, a broker still works
	var turns []runner.Turn
	for i, name := range subjects {
		turns = append(turns, runner.Turn{Subject: name, Measure: func() (results.Values, error) {
			return process.IdleFor(b.Scale.Periodic, brokers[i].Pids()...)
		}})
	}
	return b.MeasureLoad(queueIdleCell, results.CPUPerMinute, b.Scale.LongRounds, turns)
}
