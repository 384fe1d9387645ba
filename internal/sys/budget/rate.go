package budget

import (
	"sync"
	"time"
)

// Rate limits the average bytes per second of the callers that share it. The zero value is ready, and safe for concurrent use.
type Rate struct {
	mu   sync.Mutex
	paid time.Time // when all bytes so far would have passed at their rates
}

// Charge counts n bytes, and returns how long they must wait. The result is 0 or negative if they need not wait. A negative n
// gives bytes back. Idle time is saved for later bytes, but no more of it than credit.
func (r *Rate) Charge(n int64, perSecond float64, credit time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if earliest := now.Add(-credit); r.paid.Before(earliest) {
		r.paid = earliest
	}
	r.paid = r.paid.Add(time.Duration(float64(n) / perSecond * float64(time.Second)))
	return r.paid.Sub(now)
}

// Idle reports whether the whole credit is saved. The Rate is then the same as a new one.
func (r *Rate) Idle(credit time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.paid) >= credit
}
