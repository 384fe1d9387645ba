package cluster

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// diskFault is the plan of one fault: brokers fail, the disk of one of them is damaged, and they return.
// It has all random choices, so a seed gives the same faults at any speed of the machine.
type diskFault struct {
	failures []plannedFailure
	victim   int
	damage   diskDamage
	seed     uint64 // for the details of the damage
	returns  []plannedReturn
}

type plannedFailure struct {
	broker  int
	how     brokerFailure
	noticed bool // the fault goes on only when the other brokers have noticed it
	pause   time.Duration
}

type plannedReturn struct {
	broker int
	ready  bool           // the fault goes on only when the broker is ready
	again  *brokerFailure // if not nil, the broker fails and returns once more
	pause  time.Duration
}

type brokerFailure struct {
	name  string
	cause func(*testing.T, *harness.Member)
}

// processEnds are the failures that end the process.
var processEnds = []brokerFailure{
	{"stops", func(_ *testing.T, m *harness.Member) { m.Terminate(time.Minute) }},
	{"is killed", func(_ *testing.T, m *harness.Member) { m.Kill() }},
	{"loses its power", func(t *testing.T, m *harness.Member) {
		m.Kill()
		simulateReboot(t, m)
	}},
}

var cutOff = brokerFailure{"is cut off", func(_ *testing.T, m *harness.Member) {
	m.CutFromZooKeeper()
	m.CutFromPeers()
}}

type diskDamage struct {
	name  string
	cause func(t *testing.T, m *harness.Member, logs []string, random *rand.Rand)
}

var diskDamages = []diskDamage{
	{"all log directories are empty", func(t *testing.T, m *harness.Member, _ []string, _ *rand.Rand) { wipe(t, m.Options.Dirs...) }},
	{"one log directory is empty", func(t *testing.T, m *harness.Member, _ []string, random *rand.Rand) {
		wipe(t, oneOf(random, m.Options.Dirs))
	}},
	{"some logs are gone", func(t *testing.T, _ *harness.Member, logs []string, random *rand.Rand) {
		for _, log := range logs {
			if random.IntN(2) == 0 {
				require(t, "remove a log", os.RemoveAll(log))
			}
		}
	}},
	{"the logs are cut anywhere", shortenAll(1)},
	{"the logs lose their last records", shortenAll(0.02)},
}

// shortenAll returns a damage that takes up to a part of each log. After a clean stop, the checkpoints show the loss.
// Otherwise only a power failure can cause it.
func shortenAll(most float64) func(*testing.T, *harness.Member, []string, *rand.Rand) {
	return func(t *testing.T, m *harness.Member, logs []string, random *rand.Rand) {
		for _, log := range logs {
			shorten(t, log, 1-most*random.Float64())
		}
		if m.WasKilled() {
			simulateReboot(t, m)
		}
	}
}

// planDiskFault prefers the hardest case: all brokers fail, and the last one is the victim.
func planDiskFault(random *rand.Rand) diskFault {
	const longestPause = 400 * time.Millisecond
	pause := func() time.Duration { return time.Duration(random.Int64N(int64(longestPause))) }
	f := diskFault{damage: oneOf(random, diskDamages), seed: random.Uint64()}
	failing := random.Perm(3)[:oneOf(random, []int{1, 2, 3, 3, 3})]
	for _, i := range failing {
		how := oneOf(random, []brokerFailure{processEnds[0], oneOf(random, processEnds), oneOf(random, processEnds), cutOff})
		f.failures = append(f.failures, plannedFailure{broker: i + 1, how: how, noticed: random.IntN(3) > 0, pause: pause()})
	}
	f.victim = 1 + oneOf(random, []int{failing[len(failing)-1], oneOf(random, failing)})
	for _, i := range random.Perm(len(failing)) {
		r := plannedReturn{broker: failing[i] + 1, ready: random.IntN(3) > 0, pause: pause()}
		if r.broker == f.victim && random.IntN(4) == 0 {
			r.ready = true
			r.again = new(oneOf(random, processEnds))
		}
		f.returns = append(f.returns, r)
	}
	return f
}

func oneOf[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }
