package noise

import (
	"runtime"
	"runtime/debug"
)

// mostGarbage is far more than the garbage of one turn.
const mostGarbage = 1 << 30 // bytes

// HoldGarbage stops garbage collection in the client until release is called. Otherwise the
// client's own pauses would count as the broker's, and would hide the difference between fast
// brokers.
func HoldGarbage() (release func()) {
	runtime.GC()
	limit, percent := debug.SetMemoryLimit(mostGarbage), debug.SetGCPercent(-1)
	return func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	}
}
