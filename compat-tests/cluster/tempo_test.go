package cluster

import (
	"os"
	"sync/atomic"
	"time"
)

// neverRest keeps all clients at full speed. scripts/torture sets it.
var neverRest = os.Getenv("CLUSTER_FULL_SPEED") == "true"

// restFactor is how many times longer a resting checker waits between its requests.
const restFactor = 5

// tempo is the speed of a test's clients and checkers. They run at full speed when a fault begins, while leaders
// change, and when the fault ends, because requests must be under way then. At other times they rest: they go on
// with fewer requests, and leave the processors to other tests.
type tempo struct {
	hurrying atomic.Bool
	changed  func() // tells other processes; may be nil
}

func (p *tempo) resting() bool { return !neverRest && !p.hurrying.Load() }

// sleep waits between two requests. pause is the time at full speed.
func (p *tempo) sleep(pause time.Duration) {
	if p.resting() {
		pause *= restFactor
	}
	time.Sleep(pause)
}

// hurry runs a step with full speed, from shortly before it until shortly after it.
func (p *tempo) hurry(step func()) {
	const margin = restFactor * watchPause // the longest rest
	p.set(true)
	defer p.set(false)
	time.Sleep(margin)
	step()
	time.Sleep(margin)
}

func (p *tempo) set(hurrying bool) {
	p.hurrying.Store(hurrying)
	if p.changed != nil {
		p.changed()
	}
}
