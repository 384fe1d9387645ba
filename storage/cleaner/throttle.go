package cleaner

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// throttle limits the I/O rate of all compactions together
// (log.cleaner.io.max.bytes.per.second).
type throttle struct {
	mu   sync.Mutex
	next time.Time // when the rate allows more bytes
}

// minWait is the shortest wait. Shorter ones are added to a later one.
const minWait = 10 * time.Millisecond

// account counts bytes that were read or written, and waits until the rate allows them or ctx
// ends.
func (t *throttle) account(ctx context.Context, bytes int, rate float64) {
	if rate <= 0 || bytes == 0 {
		return
	}
	seconds := float64(bytes) / rate
	if seconds < 1e-9 {
		return
	}
	cost := time.Duration(min(seconds, float64(time.Hour/time.Second)) * float64(time.Second))
	now := time.Now()
	t.mu.Lock()
	if t.next.Before(now) {
		t.next = now
	}
	t.next = t.next.Add(cost)
	wait := t.next.Sub(now)
	t.mu.Unlock()
	if wait >= minWait {
		async.Sleep(ctx, wait)
	}
}
