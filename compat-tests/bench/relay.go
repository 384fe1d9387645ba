package main

const (
	plainPath = "gracchus, plain" // the same batches, produced to an ordinary topic and consumed from it
	rabbitMQ  = "RabbitMQ"
	rocketMQ  = "RocketMQ"
)

const (
	routesCell      = "routes to three targets, batches of 100"
	halfAloneCell   = "half message and commit, one at a time, 8 senders"
	halfBatchCell   = "half message and commit, batches of 100"
	timersAloneCell = "timers, one at a time, 8 senders"
	timersCell      = "timers, batches of 100"
	latenessCell    = "timers, 2,000 a second"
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

// routesScenario forwards each message to three targets, and consumes it from each.
func routesScenario(b *bench) error {
	b.progress.at(0, 1, routesCell)
	l := relayLoad{messages: b.scale.batchedMessages, senders: 1, batch: relayBatch, targets: len(patterns)}
	turns := relayTurns(b, l)
	if b.withPeers() {
		synced, rabbit, fewer := cluster{b.start(oursSynced)}, startRabbitMQ(b), l
		fewer.messages = b.scale.singleMessages
		turns = append(turns,
			turn{oursSynced, func() (Values, error) { return relayOnce(b, synced, l) }},
			turn{rabbitMQ, func() (Values, error) { return rabbit.route(b.topic(), fewer, b.payload.values(messageBytes)) }})
	}
	return b.measureLoad(routesCell, cpuPer100k, b.scale.rounds, turns)
}

// halfScenario sends half messages, commits them, and consumes them.
func halfScenario(b *bench) error {
	return besideRocketMQ(b, []relayCell{
		{halfAloneCell, relayLoad{messages: b.scale.singleMessages, senders: relaySenders, batch: 1, targets: 1, half: true}},
		{halfBatchCell, relayLoad{messages: b.scale.batchedMessages, senders: 1, batch: relayBatch, targets: 1, half: true}},
	})
}

// timersScenario measures the processor time of timers at full speed, and their lateness at a fixed rate.
func timersScenario(b *bench) error {
	alone := relayLoad{messages: b.scale.singleMessages, senders: relaySenders, batch: 1, targets: 1, delay: b.scale.timerDelay}
	paced, batched := alone, alone
	paced.rate, paced.messages = latencyRate, int(b.scale.idle.Seconds()*latencyRate)
	batched.messages, batched.senders, batched.batch = b.scale.batchedMessages, 1, relayBatch
	return besideRocketMQ(b, []relayCell{{timersAloneCell, alone}, {latenessCell, paced}, {timersCell, batched}})
}

type relayCell struct {
	name string
	load relayLoad
}

// besideRocketMQ measures cells. RocketMQ has no batches of half messages or timers, so such cells have no peer.
func besideRocketMQ(b *bench, cells []relayCell) error {
	var peer *rocket
	if b.withPeers() {
		peer = startRocketMQ(b)
	}
	for i, c := range cells {
		b.progress.at(i, len(cells), c.name)
		turns := relayTurns(b, c.load)
		if peer != nil && c.load.batch == 1 {
			turns = append(turns, peer.turn(c.load))
		}
		if err := b.measureLoad(c.name, cpuPer100k, b.scale.rounds, turns); err != nil {
			return err
		}
	}
	return nil
}
