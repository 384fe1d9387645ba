package heap

import (
	"time"
)

// sizer computes after each garbage collection how far the heap may grow until the next one. It needs two settings for that:
//
//   - GOGC is relative to the live heap at the last collection. The live heap may include a large request, whose memory is needed
//     only for a moment. GOGC alone would then let the heap grow by a multiple of that request.
//   - The memory limit prevents this, because it follows a larger live heap only after a delay. But with a limit that is too
//     low, the collector runs without end. So the limit always leaves some headroom, and includes the memory that a
//     collection cannot free.
type sizer struct {
	max int64 // the highest memory limit, which follows from the available memory
	// minGarbage is how much garbage is allowed between two collections, unless the heap is small (see heapGoal). Allowing only
	// a third of the live heap is too little while thousands of partitions change: the collector would use a third of the processor.
	minGarbage int64

	// starting is set until the broker is ready. The memory limit then stays at max: no client sends large requests yet, and the
	// heap grows so fast that a limit that rises only after a delay would cause a collection for every few megabytes.
	starting bool

	// The memory limit is computed from these sizes, which fall at once and rise only after a delay.
	dampedGoal dampedSize // follows the result of heapGoal
	stacks     dampedSize // follows the size of all goroutine stacks
}

// minHeapGoal is the smallest heap goal in bytes, except for a very small live heap.
const minHeapGoal = 32 << 20

// heapGoal returns the size, garbage included, to which a live heap may grow before the next collection. With a minGarbage of
// 12 MiB, a live heap of 4 MiB gets a goal of 16 MiB, one of 24 MiB gets 36 MiB, and one of 300 MiB gets 400 MiB.
func (h *sizer) heapGoal(live int64) int64 {
	goal := max(minHeapGoal, live+h.minGarbage)
	goal = min(goal, live*4)   // a very small heap may only quadruple, which still avoids most collections
	return max(goal, live*4/3) // a large heap may grow by a third
}

// usualSettings returns the values for GOGC and the memory limit. It also updates the damped sizes.
func (h *sizer) usualSettings(use memory, now time.Time) (percent int, limit int64) {
	live := max(use.live, 1)
	percent = int(h.heapGoal(live)*100/live) - 100 // GOGC is the allowed growth, in percent of the live heap
	if h.starting {
		return percent, h.max
	}
	return percent, min(h.max, h.neededMemory(use, now))
}

// largeHeapGoal is the heap goal in bytes above which the heap counts as large.
const largeHeapGoal = 96 << 20

// minHeadroom is how many bytes the heap may always grow above the live heap. With less, the
// garbage collector would run all the time without result, and use half of the processor.
const minHeadroom = 6 << 20

// headroom returns how many bytes the heap may grow above the live heap, whatever the goal allows. A collection takes longer the larger
// the heap is. With a fixed headroom, the total time of the collections would grow with the square of the heap's size. So above
// largeHeapGoal, the headroom rises with the goal: it is 16 MiB for a goal of 112 MiB, and a quarter of the goal from 128 MiB on.
func headroom(goal int64) int64 {
	aboveLargeGoal := goal - largeHeapGoal
	return max(minHeadroom, min(aboveLargeGoal, goal/4))
}

// stackGrowthFactor times the size of the stacks is added to the memory limit, as room for their growth. A collection shrinks
// the stacks of waiting connections, and their next requests enlarge them again. With thousands of
// connections, that alone would reach the memory limit and cause the next collection.
const stackGrowthFactor = 2

// neededMemory returns the memory for the heap, for the runtime outside of the heap, and for the growth of goroutine stacks.
func (h *sizer) neededMemory(use memory, now time.Time) int64 {
	wantedGoal := max(h.heapGoal(use.live), minHeapGoal) // the lower goal of a very small heap applies only to GOGC
	goal := h.dampedGoal.follow(wantedGoal, now)
	// While the damped goal lags behind, the live heap may have passed it. The heap still needs some room for garbage then.
	heap := max(goal, use.live+headroom(goal))
	stackGrowth := stackGrowthFactor * h.stacks.follow(use.stacks, now)
	return heap + use.overhead + stackGrowth
}
