package metrics

import (
	"slices"
	"sync"
	"time"
)

// Metrics should show the last minutes, but the hot path must not read the clock. Scrapes therefore store snapshots of
// the counters, and subtract the snapshot from about recentPeriod ago. If scrapes are rare, the result covers a longer period.
const (
	recentPeriod = 2 * time.Minute
	recentPause  = 20 * time.Second // the least time between two stored snapshots
)

// history has earlier readings of a value that only grows, oldest first.
type history[T any] []reading[T]

type reading[T any] struct {
	at    time.Time
	value T
}

// since returns the reading to subtract from the current one: the latest that is at least recentPeriod old, or else the oldest.
// It drops the readings before that one. It returns nil if there is no reading.
func (h *history[T]) since(now time.Time) *reading[T] {
	for len(*h) > 1 && now.Sub((*h)[1].at) >= recentPeriod {
		*h = slices.Delete(*h, 0, 1)
	}
	if len(*h) == 0 {
		return nil
	}
	return &(*h)[0]
}

func (h history[T]) isDue(now time.Time) bool {
	return len(h) == 0 || now.Sub(h[len(h)-1].at) >= recentPause
}

// Recent remembers earlier readings of one or several histograms. Its zero value is ready for use. It
// is safe for concurrent use.
type Recent struct {
	mu   sync.Mutex
	past history[trimmed]
}

// trimmed is a snapshot of a histogram's buckets. To save memory, it leaves out the empty buckets at both ends.
type trimmed struct {
	first  int // the index of the bucket that counts[0] stands for
	counts []uint64
}

// Of returns the values that the histograms together got in the last minutes.
func (r *Recent) Of(now time.Time, histograms ...*Histogram) *Distribution {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := &Distribution{}
	d.add(histograms...)
	if r.past == nil {
		r.past = history[trimmed]{{}} // an empty first reading, because all counts were 0 at the start
	}
	old := r.past.since(now).value
	if r.past.isDue(now) {
		r.past = append(r.past, reading[trimmed]{now, trim(&d.counts)})
	}
	// d has all values since the start. Subtract the old snapshot, so that only the recent ones remain.
	d.Count = d.Total
	for i, n := range old.counts {
		d.counts[old.first+i] -= n
		d.Count -= n
	}
	return d
}

func trim(counts *[buckets]uint64) trimmed {
	first, end := 0, buckets
	for first < end && counts[first] == 0 {
		first++
	}
	for end > first && counts[end-1] == 0 {
		end--
	}
	return trimmed{first, slices.Clone(counts[first:end])}
}

// Rate computes how fast a counter has grown in the last minutes. Its zero value is ready for use. It
// is safe for concurrent use.
type Rate struct {
	mu   sync.Mutex
	past history[float64]
}

// PerSecond takes the current value of the counter and returns its growth per second. The first call
// returns 0.
func (r *Rate) PerSecond(now time.Time, total float64) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.past.since(now)
	rate := 0.0
	if before != nil && now.After(before.at) {
		rate = (total - before.value) / now.Sub(before.at).Seconds()
	}
	if r.past.isDue(now) {
		r.past = append(r.past, reading[float64]{now, total})
	}
	return rate
}
