package main

import (
	"fmt"
	"slices"
	"time"
)

// The subjects beside Gracchus in the scenarios of relay topics.
const (
	plainPath = "gracchus, plain" // the same batches, produced to an ordinary topic and consumed from it
	rabbitMQ  = "RabbitMQ"
	rocketMQ  = "RocketMQ"
)

const (
	routesCell    = "routes to three targets, batches of 100"
	halfAloneCell = "half message and commit, one at a time, 8 senders"
	halfBatchCell = "half message and commit, batches of 100"
	timersCell    = "timers, batches of 100"
	latenessCell  = "timers, 2,000 a second"
)

const (
	relayBatch   = 100 // messages
	relaySenders = 8   // if messages are sent one at a time
)

// relayTurns returns a turn for each build, and one for the plain path. It starts the brokers that do not run yet.
func relayTurns(b *bench, l relayLoad) []turn {
	var turns []turn
	for _, subject := range b.builds() {
		if b.running[subject] == nil {
			b.start(subject)
		}
		turns = append(turns, turn{subject, func() (Values, error) { return relayOnce(b, b.running[subject], l) }})
	}
	if l.rate > 0 { // the plain path has no due times
		return turns
	}
	return append(turns, turn{plainPath, func() (Values, error) { return relayOnce(b, b.running[ours], l.plain()) }})
}

// heatPeers repeats the turn of each peer for a time, and at least once. While a JVM compiles, two turns
// can cost the same, so warmUp would end too soon.
func heatPeers(b *bench, peers []turn, atLeast time.Duration) error {
	for _, t := range peers {
		b.progress.say("warming up " + t.subject)
		for begin, done := time.Now(), false; !done; done = time.Since(begin) >= atLeast {
			if _, err := t.measure(); err != nil {
				return fmt.Errorf("warm-up of %s: %w", t.subject, err)
			}
		}
	}
	return nil
}

// relayCell measures a cell.
func relayCell(b *bench, name string, turns, peers []turn) (Cell, error) {
	rounds, err := b.rounds(name, b.scale.rounds, slices.Concat(turns, peers))
	c := Cell{Name: name, Rounds: rounds}
	b.add(c)
	return c, err
}

// routesScenario passes each message to three targets, and consumes it from each.
func routesScenario(b *bench) error {
	b.progress.at(0, 1, routesCell)
	l := relayLoad{messages: b.scale.batchedMessages, senders: 1, batch: relayBatch, targets: len(patterns)}
	f, err := startFloor(b.TempDir())
	if err != nil {
		return err
	}
	b.Cleanup(f.stop)
	turns := append(relayTurns(b, l), turn{theFloor, func() (Values, error) { return routesOnFloor(b, f, l) }})
	var peers []turn
	if b.withPeers() {
		rabbit, fewer := startRabbitMQ(b), l
		fewer.messages = b.scale.singleMessages
		peers = []turn{{rabbitMQ, func() (Values, error) { return rabbit.route(b.topic(), fewer, b.payload.values(messageBytes)) }}}
	}
	if err := heatPeers(b, peers, 0); err != nil {
		return err
	}
	_, err = relayCell(b, routesCell, turns, peers)
	return err
}

// halfScenario sends half messages, commits them, and consumes them. RocketMQ has no batches of such
// messages, so both cells have the same turns of it.
func halfScenario(b *bench) error {
	b.progress.at(0, 2, halfAloneCell)
	l := relayLoad{messages: b.scale.singleMessages, senders: relaySenders, batch: 1, targets: 1, half: true}
	var peers []turn
	if b.withPeers() {
		peers = []turn{startRocketMQ(b).turn(l)}
	}
	if err := heatPeers(b, peers, b.scale.jvmHeat); err != nil {
		return err
	}
	alone, err := relayCell(b, halfAloneCell, relayTurns(b, l), peers)
	if err != nil {
		return err
	}
	b.progress.at(1, 2, halfBatchCell)
	l.messages, l.senders, l.batch = b.scale.batchedMessages, 1, relayBatch
	batched, err := relayCell(b, halfBatchCell, relayTurns(b, l), nil)
	for i, round := range batched.Rounds {
		if values, has := alone.Rounds[i][rocketMQ]; has {
			round[rocketMQ] = values
		}
	}
	return err
}

// timersScenario measures the processor time of timers at full speed, and their lateness at a fixed
// rate. RocketMQ has no batches of timers.
func timersScenario(b *bench) error {
	b.progress.at(0, 2, latenessCell)
	l := relayLoad{messages: b.scale.batchedMessages, senders: 1, batch: relayBatch, targets: 1, delay: b.scale.timerDelay}
	paced := l
	paced.rate, paced.messages = latencyRate, int(b.scale.idle.Seconds()*latencyRate)
	var peers, pacedPeers []turn
	if b.withPeers() {
		rocket := startRocketMQ(b)
		peers = []turn{rocket.turn(relayLoad{messages: b.scale.singleMessages, senders: relaySenders, delay: l.delay})}
		pacedPeers = []turn{rocket.turn(relayLoad{messages: paced.messages, senders: relaySenders, delay: l.delay, rate: paced.rate})}
	}
	if err := heatPeers(b, peers, b.scale.jvmHeat); err != nil {
		return err
	}
	if _, err := relayCell(b, latenessCell, relayTurns(b, paced), pacedPeers); err != nil {
		return err
	}
	b.progress.at(1, 2, timersCell)
	_, err := relayCell(b, timersCell, relayTurns(b, l), peers)
	return err
}

// relayTable returns a table with the processor time of cells.
func relayTable(m Measured, peer string, cells ...string) string {
	var rows [][]string
	for _, name := range cells {
		c := m.cell(name)
		rows = append(rows, []string{
			name, number(c.median(ours, cpuPer100k)), number(c.median(plainPath, cpuPer100k)), number(c.median(peer, cpuPer100k)),
			spread(c.ratios(ours, plainPath, cpuPer100k)), spread(c.ratios(ours, peer, cpuPer100k)),
		})
	}
	return table("lrrrrr", []string{"CPU s per 100,000", "Gracchus", "Plain", peer, "Of plain", fmt.Sprintf("Of %s's", peer)}, rows)
}

func routesTables(r *Results) string {
	m := r.of("relay-routes")
	c := m.cell(routesCell)
	return relayTable(m, rabbitMQ, routesCell) + "\n" + table("lrrr", []string{"CPU s per 100,000", "Floor", "Gracchus, of the floor", "Floor, of RabbitMQ's"}, [][]string{
		{routesCell, number(c.median(theFloor, cpuPer100k)), spread(c.ratios(ours, theFloor, cpuPer100k)), spread(c.ratios(theFloor, rabbitMQ, cpuPer100k))},
	})
}

func halfTables(r *Results) string {
	return relayTable(r.of("relay-half"), rocketMQ, halfAloneCell, halfBatchCell)
}

func timersTables(r *Results) string {
	m := r.of("relay-timers")
	c := m.cell(latenessCell)
	return relayTable(m, rocketMQ, timersCell, latenessCell) + "\n" + table("lrr", []string{latenessCell, "Gracchus", rocketMQ}, [][]string{
		{"late at p99, ms", number(c.median(ours, lateP99)), number(c.median(rocketMQ, lateP99))},
		{"early, %", "0", number(c.median(rocketMQ, earlyShare))},
	})
}

func relayAims() []aim {
	of := func(scenario, cell, peer string) func(*Results) (float64, string) {
		return func(r *Results) (float64, string) { return r.of(scenario).cell(cell).ratio(ours, peer, cpuPer100k), "" }
	}
	many := func(value string) func(*Results) (float64, string) {
		return func(r *Results) (float64, string) {
			return r.of("relay-waiting").cell(manyTimers).median(ours, value), ""
		}
	}
	return []aim{
		{"routes: CPU time relative to RabbitMQ's", 1.0 / 40, "", of("relay-routes", routesCell, rabbitMQ), false},
		{"routes: CPU time relative to plain produce and consume", 8, "", of("relay-routes", routesCell, plainPath), false},
		{"half messages, one at a time: CPU time relative to RocketMQ's", 0.5, "", of("relay-half", halfAloneCell, rocketMQ), false},
		{"half messages, batches of 100: CPU time relative to RocketMQ's", 0.1, "", of("relay-half", halfBatchCell, rocketMQ), false},
		{"timers, batches of 100: CPU time relative to RocketMQ's", 0.1, "", of("relay-timers", timersCell, rocketMQ), false},
		{"timers: late at p99", 50, "ms", worstOfOurs("relay-timers", lateP99), false},
		{"10 million timers: live heap for each", 64, "B", many(heapPerTimer), false},
		{"10 million timers: until a new leader works", 10, "s", many(leaderWorks), false},
		{"10 million timers: cost relative to 1 million", 10, "", worstGrowth, false},
	}
}
