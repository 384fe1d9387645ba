package cluster

import (
	"os"
	"sync/atomic"
	"time"
)

// alwaysFullSpeed keeps all clients at full speed. scripts/torture sets it.
var alwaysFullSpeed = os.Getenv("CLUSTER_FULL_SPEED") == "true"

// slowFactor is how many times longer a slow checker waits between its requests.
const slowFactor = 5

// requestRate is the speed of a test's clients and checkers. They run at full speed when a fault begins, while leaders
// change, and when the fault ends, because requests must be under way then. At other times they go on
// with fewer requests, and leave the processors to other tests.
type requestRate struct {
	full    atomic.Bool
	changed func() // tells other processes; may be nil
}

func (r *requestRate) slow() bool { return !alwaysFullSpeed && !r.full.Load() }

// sleep waits between two requests. pause is the time at full speed.
func (r *requestRate) sleep(pause time.Duration) {
	if r.slow() {
		pause *= slowFactor
	}
	time.Sleep(pause)
}

// atFullSpeed runs a step with full speed, from shortly before it until shortly after it.
func (r *requestRate) atFullSpeed(step func()) {
	const margin = slowFactor * watchPause // the longest pause
	r.set(true)
	defer r.set(false)
	time.Sleep(margin)
	step()
	time.Sleep(margin)
}

func (r *requestRate) set(full bool) {
	r.full.Store(full)
	if r.changed != nil {
		r.changed()
	}
}
