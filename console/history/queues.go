package history

import (
	"math"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// The quantities that the history records for a queue. Each constant is an index into the values of a sample.
const (
	Ready          = iota // records that a worker can get
	Unacknowledged        // records that workers hold
	Waiting               // records that are held back, for example until their next delivery
	Accepted              // records per second
	Redelivered           // records per second
	Dead                  // dead letters and discarded records per second
	queueQuantities
)

// queue is the history of one share group.
type queue struct {
	last *sharestatus.Partition // the sums over the group's partitions at the last sample; nil if they were unknown
	*series
}

// sampleQueues adds a sample to each share group that this broker coordinates. totals has the sums over each group's
// partitions, or nil where they are unknown. elapsed is the time since the last sample, in seconds.
func (h *History) sampleQueues(totals map[string]*sharestatus.Partition, elapsed float64) {
	for name := range h.queues {
		if _, ours := totals[name]; !ours {
			delete(h.queues, name) // it has gone, or another broker coordinates it
		}
	}
	for name, now := range totals {
		q := h.findOrAddQueue(name)
		q.add(h.sampleCount, queueValues(q.last, now, elapsed)...)
		q.last = now
	}
}

func (h *History) findOrAddQueue(name string) *queue {
	q := h.queues[name]
	if q == nil {
		// The past of a new queue is unknown. Where a chart merges samples into one point, it shows the highest value
		// of each of the three counts, and the mean of each of the three rates.
		q = &queue{series: newSeries(unknownPoint, highest, highest, highest, mean, mean, mean)}
		h.queues[name] = q
	}
	return q
}

// queueValues returns the quantities of a sample, with NaN for unknown ones. The counters of a partition restart with each new leader.
// If that lowers a sum, its rate is negative, which the series stores as unknown.
func queueValues(last, now *sharestatus.Partition, elapsed float64) []float64 {
	values := []float64{math.NaN(), math.NaN(), math.NaN(), math.NaN(), math.NaN(), math.NaN()}
	if now != nil {
		values[Ready] = float64(now.Ready)
		values[Unacknowledged] = float64(now.Unacknowledged)
		values[Waiting] = float64(now.Waiting)
	}
	if now != nil && last != nil {
		values[Accepted] = float64(now.Accepted-last.Accepted) / elapsed
		values[Redelivered] = float64(now.Redelivered-last.Redelivered) / elapsed
		values[Dead] = float64(now.DeadLetters+now.Discarded-last.DeadLetters-last.Discarded) / elapsed
	}
	return values
}

// Queue returns the quantities of a share group. known is false if this broker does not coordinate it.
func (h *History) Queue(name string, span Span) (s Samples, known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	q := h.queues[name]
	if q == nil {
		return Samples{}, false
	}
	return h.read(q.series, queueQuantities, span), true
}
