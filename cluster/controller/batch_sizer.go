package controller

import "time"

// stepTime is the time that one step of a long task should take. The controller's event loop handles other events between
// the steps, so an event waits for no more than a few steps.
const stepTime = 10 * time.Millisecond

// A batchSizer chooses how many items (partitions or topics) the next step of a long task handles. How many fit into stepTime
// depends on the host, and above all on ZooKeeper. The sizer therefore measures each step, and adapts the size of the next
// one. The zero value is ready for use.
type batchSizer struct {
	nextSize int // 0 until a step has changed it; see size
	// roundTrip estimates the latency of ZooKeeper. It is the time of the fastest step that had at most tinyStep items. If
	// two round trips are longer than stepTime, they replace stepTime as the time that a step is allowed to take.
	roundTrip time.Duration
}

const (
	// minBatchSize is the smallest size of a step, and the size of the first one. The writes for 20 items fit into one ZooKeeper
	// transaction, so a smaller step would hardly be faster.
	minBatchSize = 20
	maxBatchSize = 1000
	// tinyStep is the number of items up to which a step takes only about one round trip. Such steps occur when a task has
	// fewer items left than the sizer allows.
	tinyStep = minBatchSize / 4
)

func (s *batchSizer) size() int { return max(s.nextSize, minBatchSize) }

// recordStep adapts the sizer after a step that started at begin and handled this number of items. After a slow step, the size shrinks
// in proportion. After a fast step, it doubles.
func (s *batchSizer) recordStep(items int, begin time.Time) {
	elapsed := time.Since(begin)
	if items <= tinyStep && (s.roundTrip == 0 || elapsed < s.roundTrip) {
		s.roundTrip = elapsed
	}
	shrinkAbove := stepTime
	growBelow := stepTime / 2
	if 2*s.roundTrip > stepTime {
		// ZooKeeper is far away. A step takes one round trip plus the time for its items. With a round trip of 30 ms, the size
		// shrinks after a step above 60 ms, and doubles after one below 40 ms. Only the 10 ms for the items double, so the next step
		// takes at most 30 + 2*10 = 50 ms, and does not shrink the size again.
		shrinkAbove = 2 * s.roundTrip
		growBelow = s.roundTrip * 4 / 3
	}
	switch {
	case elapsed > shrinkAbove:
		fitting := int(time.Duration(items) * shrinkAbove / elapsed)
		s.nextSize = max(minBatchSize, min(s.size(), fitting))
	case elapsed < growBelow && items >= s.size():
		s.nextSize = min(maxBatchSize, 2*s.size())
	}
}
