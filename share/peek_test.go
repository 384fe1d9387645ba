package share

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// The first peek begins the load of the state. If the load ends during that peek, the report must not lack the keys.
func TestPeekDuringALoadKnowsTheKeys(t *testing.T) {
	bubble(t, func(f *fixture) {
		const loadTime = time.Second
		f.set(func(r *queue.Rules) { r.OrderByKey = true })
		f.worker().fetch("")
		f.elect(2)
		f.elect(1)
		f.appendKeys(record.None, 0, "a", "a")
		f.store.readTakes = map[protocol.TopicID]time.Duration{jobsID: loadTime}

		// The peek is slow at its first chance after it has looked at the state.
		var hasLooked, wasSlow atomic.Bool
		f.onSettings.Store(new(func() {
			for _, p := range f.m.all() {
				if !p.mu.TryLock() {
					hasLooked.Store(true)
					continue
				}
				p.mu.Unlock()
				if hasLooked.Load() && wasSlow.CompareAndSwap(false, true) {
					time.Sleep(2 * loadTime)
				}
			}
		}))
		var found sharestatus.Jobs
		poll.Until(f, "a report", func() bool {
			found = f.m.Peek(f.Context(), "g", &sharestatus.JobsQuery{Topic: "jobs", Limit: 10})
			f.onSettings.Store(nil)
			return found.Unavailable == ""
		})
		if len(found.Jobs) != 2 || found.Jobs[1].State != sharestatus.JobWaitingForKey {
			f.Errorf("the peek has found %+v, want the second job behind its key", found)
		}
	})
}
