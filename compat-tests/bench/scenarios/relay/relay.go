// Package relay has the scenarios of relay topics. Their peers are RabbitMQ and RocketMQ.
package relay

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/rabbitmq"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

const plainPath = "gracchus, plain" // the same batches, produced to an ordinary topic and consumed from it

const (
	routesCell      = "routes to three targets, batches of 100"
	HalfAloneCell   = "half message and commit, one at a time, 8 senders"
	halfBatchCell   = "half message and commit, batches of 100"
	timersAloneCell = "timers, one at a time, 8 senders"
	timersCell      = "timers, batches of 100"
	latenessCell    = "timers, 2,000 a second"
)

const relaySenders = 8 // if messages are sent one at a time

// relayTurns returns a turn for each build, and one for the plain path. It starts the brokers that do not run yet.
func relayTurns(b *runner.Bench, l relayLoad) []runner.Turn {
	var turns []runner.Turn
	for _, subject := range b.Builds() {
		if b.Running[subject] == nil {
			b.Start(subject)
		}
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) { return relayOnce(b, b.Running[subject], l) }})
	}
	if l.rate > 0 { // the plain path has no due times
		return turns
	}
	return append(turns, runner.Turn{Subject: plainPath, Measure: func() (results.Values, error) {
		return relayOnce(b, b.Running[results.Ours], l.plain())
	}})
}

// RoutesScenario forwards each message to three targets, and consumes it from each.
func RoutesScenario(b *runner.Bench) error {
	b.Progress.At(0, 1, routesCell)
	l := relayLoad{messages: b.Scale.BatchedMessages, senders: 1, batch: payload.MessagesInBatch, targets: len(patterns)}
	turns := relayTurns(b, l)
	if b.WithPeers() {
		synced, rabbit, fewer := runner.Cluster{b.Start(results.OursSynced)}, rabbitmq.Start(b), l
		fewer.messages = b.Scale.SingleMessages
		turns = append(turns,
			runner.Turn{Subject: results.OursSynced, Measure: func() (results.Values, error) { return relayOnce(b, synced, l) }},
			runner.Turn{Subject: results.RabbitMQ, Measure: func() (results.Values, error) {
				return routeInRabbit(rabbit, b.Topic(), fewer, b.Payload.Values(payload.MessageBytes))
			}})
	}
	return b.MeasureLoad(routesCell, results.CPUPer100k, b.Scale.Rounds, turns)
}

// HalfScenario sends half messages, commits them, and consumes them.
func HalfScenario(b *runner.Bench) error {
	return besideRocketMQ(b, []relayCell{
		{HalfAloneCell, relayLoad{messages: b.Scale.SingleMessages, senders: relaySenders, batch: 1, targets: 1, half: true}},
		{halfBatchCell, relayLoad{messages: b.Scale.BatchedMessages, senders: 1, batch: payload.MessagesInBatch, targets: 1, half: true}},
	})
}

// TimersScenario measures the processor time of timers at full speed, and their lateness at a fixed rate.
func TimersScenario(b *runner.Bench) error {
	alone := relayLoad{messages: b.Scale.SingleMessages, senders: relaySenders, batch: 1, targets: 1, delay: b.Scale.TimerDelay}
	paced, batched := alone, alone
	paced.rate, paced.messages = workload.LatencyRate, int(b.Scale.Idle.Seconds()*workload.LatencyRate)
	batched.messages, batched.senders, batched.batch = b.Scale.BatchedMessages, 1, payload.MessagesInBatch
	return besideRocketMQ(b, []relayCell{{timersAloneCell, alone}, {latenessCell, paced}, {timersCell, batched}})
}

type relayCell struct {
	name string
	load relayLoad
}

// besideRocketMQ measures cells. RocketMQ has no batches of half messages or timers, so such cells have no peer.
func besideRocketMQ(b *runner.Bench, cells []relayCell) error {
	var peer *rocket
	if b.WithPeers() {
		peer = startRocketMQ(b)
	}
	for i, c := range cells {
		b.Progress.At(i, len(cells), c.name)
		turns := relayTurns(b, c.load)
		if peer != nil && c.load.batch == 1 {
			turns = append(turns, peer.turn(c.load))
		}
		if err := b.MeasureLoad(c.name, results.CPUPer100k, b.Scale.Rounds, turns); err != nil {
			return err
		}
	}
	return nil
}
