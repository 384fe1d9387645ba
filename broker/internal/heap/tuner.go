package heap

import (
	"runtime/debug"
	"sync"
	"time"
)

// This file adjusts Go's garbage collector after each collection. A sizer computes the "usual" settings, which decide how much
// room the heap has to grow until the next collection. For a short "burst" after each collection, a large heap gets more room.

// burstTime is how long a large heap has more room after a collection. A fail-over of 50,000 partitions
// allocates twice the live heap within seconds, and with the usual room it would spend half of that time on collections. A
// broker that allocates slowly does not use the additional room.
const burstTime = 2 * time.Second

// settings are the values of GOGC (percent) and of the memory limit.
type settings struct {
	percent int
	limit   int64
}

func applyToRuntime(s settings) {
	debug.SetGCPercent(s.percent)
	debug.SetMemoryLimit(s.limit)
}

type tuner struct {
	apply func(settings) // applyToRuntime, except in tests

	mu       sync.Mutex
	sizer    sizer
	usual    settings    // the settings to apply after the burst
	burstEnd *time.Timer // nil before the first burst
}

// adapt is called after each collection.
func (t *tuner) adapt(use memory) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.burstEnd != nil {
		t.burstEnd.Stop()
	}
	t.usual.percent, t.usual.limit = t.sizer.usualSettings(use, time.Now())
	burst := t.sizer.burst(use, t.usual)
	t.apply(burst)
	if burst != t.usual {
		t.burstEnd = time.AfterFunc(burstTime, t.endBurst)
	}
}

func (t *tuner) endBurst() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.apply(t.usual)
}

// started records that the broker is ready. Until then, the sizer allows for a heap that grows fast.
func (t *tuner) started() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sizer.starting = false
}

// maxBurstGarbage is how many bytes of garbage a burst may leave. Without this bound, the few seconds of a fail-over would decide
// how much memory a large broker needs. The usual settings let a large heap grow by a third. From a live heap of 384 MiB on, that
// third reaches this bound, so a burst adds nothing.
const maxBurstGarbage = 128 << 20

// burst returns the settings for the first burstTime after a collection. They let a large heap double, but grow by at most
// maxBurstGarbage. For example, a live heap of 120 MiB may usually grow to 160 MiB, which is its "goal". A burst allows 120 MiB of
// garbage, so the heap may reach 240 MiB. GOGC is then 100, and the memory limit is 80 MiB above the usual one.
func (h *sizer) burst(use memory, usual settings) settings {
	// The usual memory limit is based on the damped goal, which follows a growing heap only after a delay.
	goal := h.dampedGoal.size
	if h.starting { // there is no damped goal yet
		goal = h.heapGoal(use.live)
	}
	if goal <= largeHeapGoal {
		return usual
	}
	// use.live may include a large request that is needed only for a moment, so estimate the live heap from the goal. The goal is
	// at least 4/3 of the live heap, which makes this an upper estimate.
	estimatedLive := goal * 3 / 4
	garbage := min(estimatedLive, maxBurstGarbage)   // as much garbage as live heap doubles the heap
	beyondGoal := max(estimatedLive+garbage-goal, 0) // the usual limit already has room for the goal
	// The limit must not exceed h.max. Both may be math.MaxInt64, so adding first and capping afterwards could overflow.
	roomBelowMax := h.max - usual.limit
	return settings{
		percent: max(usual.percent, int(garbage*100/estimatedLive)),
		limit:   usual.limit + min(beyondGoal, roomBelowMax),
	}
}
