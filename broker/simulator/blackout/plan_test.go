package blackout

import (
	"math/rand/v2"
	"time"
)

// fault is the kind of a run.
type fault string

const (
	powerFailure fault = "power failure"
	// brokerLost is a power failure after which one of three brokers never returns.
	brokerLost fault = "power failure with a lost broker"
	// uncleanElection stops one of three brokers early. After the power failure it returns first, and an operator elects it.
	uncleanElection fault = "unclean election"
	killAll         fault = "kill -9"
	damagedDisk     fault = "damaged disk"
)

// plan has the choices that shape a run.
type plan struct {
	brokers int
	fault   fault
	load    time.Duration // until the first failure
	// isDurable is gracchus.durable of the clients' topics. Without it, only those with flush.messages=1 keep all records.
	isDurable bool
	// hasDurableCoordinators is the brokers' default, which the internal topics follow. It is set if isDurable is.
	hasDurableCoordinators bool
	twice                  bool // a second failure hits the recovery
	// rests says that the idle topic has records, and that nothing happens for a while after them. Otherwise it is empty.
	rests bool
	// queueStart is the queue's share.auto.offset.reset.
	queueStart string
	// damage is set only for the fault damagedDisk.
	damage damagePlan
}

func newPlan(rnd *rand.Rand) plan {
	p := plan{
		brokers:    pick(rnd, 1, 3),
		load:       between(rnd, time.Second, pick(rnd, 8*time.Second, 15*time.Second, 40*time.Second)),
		twice:      rnd.IntN(3) == 0,
		rests:      rnd.IntN(16) == 0,
		queueStart: pick(rnd, "earliest", "latest"),
	}
	if p.brokers == 1 {
		p.fault = pick(rnd, powerFailure, powerFailure, powerFailure, powerFailure, powerFailure, powerFailure, killAll)
	} else {
		p.fault = pick(rnd, powerFailure, powerFailure, powerFailure, brokerLost, brokerLost, uncleanElection, killAll)
	}
	p.isDurable = rnd.IntN(3) > 0
	p.hasDurableCoordinators = p.isDurable || rnd.IntN(2) == 0
	if !p.hasDurableCoordinators { // a queue that loses its state begins anew
		p.queueStart = "earliest"
	}
	return p
}

func pick[T any](rnd *rand.Rand, choices ...T) T { return choices[rnd.IntN(len(choices))] }

func between(rnd *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(rnd.Int64N(int64(to-from)))
}
