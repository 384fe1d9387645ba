package share

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

const (
	// busyAbsence is a time between two fetches in which a member has done more than to ask the other brokers.
	busyAbsence = 10 * time.Millisecond
	// busyFor is how long a member counts as busy after that. The client leaves out the broker that has its jobs
	// while that broker stores an acknowledgement, and asks the others again.
	busyFor = 100 * time.Millisecond
	// busyWait is the wait of these further fetches.
	busyWait = time.Millisecond
)

// isLibrdkafka reports whether a client is built on librdkafka, which fetches from one broker at a time.
func isLibrdkafka(software string) bool {
	return strings.Contains(software, "rdkafka") || strings.HasPrefix(software, "confluent-kafka")
}

// visits follows the fetches of a member that asks the brokers in turn. If a broker without jobs let each fetch
// wait, the member would get one job of another broker for each wait. If no broker has jobs, the member comes back
// quickly, and then its fetch may wait.
type visits struct {
	ended     atomic.Int64 // the time of the last response
	busyUntil atomic.Int64
}

// begin returns how long a fetch may wait.
func (v *visits) begin(brokers int, now time.Duration) time.Duration {
	switch {
	case brokers <= 1:
		return queue.Never
	case now-time.Duration(v.ended.Load()) >= busyAbsence:
		v.busyUntil.Store(int64(now + busyFor))
		return 0
	case now >= time.Duration(v.busyUntil.Load()):
		return queue.Never
	case time.Duration(brokers)*busyWait > busyAbsence/2: // the waits at the other brokers would look like work
		return 0
	}
	return busyWait
}

// end notes the response to a fetch.
func (v *visits) end(now time.Duration) { v.ended.Store(int64(now)) }
