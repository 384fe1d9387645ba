package fetch

import (
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// manyPartitions is the size above which the set of a client takes turns.
const manyPartitions = 128

// turns limits the work on large sets of clients outside of their requests: the responses after waits, and the closing of sets.
// One record, one timeout or one failure of a network can start thousands of these at once. They would delay every other
// goroutine, until the broker misses its probes. It is safe for concurrent use.
type turns struct{ *budget.Slots }

// start runs work in another goroutine, when it has its turn.
func (t turns) start(work func()) {
	go func() {
		t.Take()
		end := async.AtLatest(budget.LongestTurn, t.Release)
		defer end()
		work()
	}()
}

// startIfLarge is start if a set is large. Otherwise it runs work at once. The caller owns the set.
func (t turns) startIfLarge(s *set, work func()) {
	if s.size() > manyPartitions {
		t.start(work)
		return
	}
	work()
}
