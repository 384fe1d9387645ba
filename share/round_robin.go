package share

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// Some clients of share groups fetch from one broker at a time, in turn. A broker without records normally lets a fetch wait.
// That would keep such a member from the brokers that have jobs for it: it would get only one job for each wait.
//
// So a broker guesses from the pauses between the member's fetches whether the member gets jobs elsewhere. After a long pause, the
// member has worked on a job. It is "busy", and its fetches hardly wait. If no broker has jobs, the pauses are short, and the fetches
// wait as usual.

const (
	// minJobGap is the shortest pause that counts as a job. A round of empty fetches from the other brokers takes less time.
	minJobGap = 10 * time.Millisecond
	// busyDuration is how long the member still counts as busy after such a pause. A busy member has short pauses too. They occur while
	// it waits for the response to an acknowledgement from one broker, because it keeps fetching from the other brokers meanwhile.
	busyDuration = 100 * time.Millisecond
	// shortFetchWait is how long a busy member's fetch waits after a short pause.
	shortFetchWait = time.Millisecond
)

// roundRobin makes this guess for one member.
type roundRobin struct {
	respondedAt atomic.Int64 // the time of the last response; it is 0 at first, so the first fetch normally sees a long pause
	busyUntil   atomic.Int64 // the member counts as busy until this time
}

// begin returns how long a fetch may wait in a cluster with this many brokers. queue.Never means no limit.
func (v *roundRobin) begin(brokers int, now time.Duration) time.Duration {
	switch {
	case brokers <= 1:
		return queue.Never
	case now-time.Duration(v.respondedAt.Load()) >= minJobGap: // a long pause
		v.busyUntil.Store(int64(now + busyDuration))
		return 0
	case now >= time.Duration(v.busyUntil.Load()): // the member is idle
		return queue.Never
	case time.Duration(brokers)*shortFetchWait > minJobGap/2: // with so many brokers, a round of these waits could be taken for a job
		return 0
	}
	return shortFetchWait
}

// end records the time of the response to a fetch.
func (v *roundRobin) end(now time.Duration) { v.respondedAt.Store(int64(now)) }
