package quota

import (
	"sync"
	"sync/atomic"
	"time"
)

// NoReplicationLimit is the rate of a Replication without a limit.
const NoReplicationLimit = 1<<63 - 1

// Replication limits the bytes that followers fetch from leaders, or that a broker moves between log directories. Unlike a
// client quota, it computes no throttle time: while the limit is exceeded, nothing more is transferred.
//
// The bytes are counted in consecutive periods, the "samples". The rate is that of Kafka's class SimpleRate: the bytes of the
// last samples, divided by the time since the oldest of them began.
type Replication struct {
	window Window
	limit  atomic.Int64 // bytes per second

	mu   sync.Mutex
	rate Rate
	zero time.Time // rate gets times as milliseconds since this one
}

// NewReplication returns a Replication without a limit.
func NewReplication(window Window) *Replication {
	r := &Replication{window: window}
	r.limit.Store(NoReplicationLimit)
	return r
}

// SetLimit sets the limit in bytes per second.
func (r *Replication) SetLimit(bytesPerSecond int64) { r.limit.Store(bytesPerSecond) }

// Limited reports whether there is a limit.
func (r *Replication) Limited() bool { return r.limit.Load() != NoReplicationLimit }

// Record counts bytes that were transferred.
func (r *Replication) Record(bytes int, now time.Time) {
	if bytes == 0 || !r.Limited() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rate.Add(r.window, float64(bytes), r.clock(now))
}

// clock returns the time in milliseconds since the first call. The caller holds mu.
func (r *Replication) clock(now time.Time) int64 {
	if r.zero.IsZero() {
		r.zero = now
	}
	return now.Sub(r.zero).Milliseconds()
}

// Exceeded reports whether more than the limit was transferred.
func (r *Replication) Exceeded(now time.Time) bool {
	limit := r.limit.Load()
	if limit == NoReplicationLimit {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rate.simple(r.window, r.clock(now)) > float64(limit)
}

// recheck is how soon a limit that is exceeded is checked again.
const recheck = 50 * time.Millisecond

// Next divides the bytes that the limit allows in a second into chunksPerSecond chunks. A chunk is counted only after it was
// transferred, so small chunks keep the rate close to the limit.
const chunksPerSecond = 8

// Next returns how many bytes to transfer now, between least and most. If the limit is exceeded, it returns how long to wait
// before the next call instead.
func (r *Replication) Next(now time.Time, least, most int64) (bytes int64, wait time.Duration) {
	if r.Exceeded(now) {
		return 0, recheck
	}
	chunk := r.limit.Load() / chunksPerSecond
	return min(max(chunk, least), most), 0
}

// simple returns the rate per second since the oldest sample began. Times are in milliseconds. It divides by at least the
// duration of one sample, so that the first bytes do not look like a huge rate.
func (r *Rate) simple(w Window, now int64) float64 {
	total, oldest := r.total(w, now)
	return total * 1000 / float64(max(now-oldest, w.sizeMS()))
}
