package fetch

import (
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// manyPartitions is the number of partitions above which a partitionSet counts as large.
const manyPartitions = 128

// workSlots is a semaphore for background work on any client's large set: building the response of a fetch that has waited,
// and closing a set. One record, one timeout or one network failure can start thousands of these jobs at once. Without a limit
// they would delay every other goroutine, until the broker fails to answer the liveness probes of other brokers. workSlots is
// safe for concurrent use.
type workSlots struct{ *budget.Slots }

// start runs work in another goroutine, as soon as a slot is free. The slot is released when work returns, or after
// budget.LongestTurn: work that takes so long is probably waiting for a disk, and uses no processor.
func (t workSlots) start(work func()) {
	go func() {
		t.Take()
		releaseUnlessReleased := async.AtLatest(budget.LongestTurn, t.Release)
		defer releaseUnlessReleased()
		work()
	}()
}

// startIfLarge passes work to start if the set is large. Otherwise it runs work at once. The caller owns the set.
func (t workSlots) startIfLarge(s *partitionSet, work func()) {
	if s.size() > manyPartitions {
		t.start(work)
		return
	}
	work()
}
