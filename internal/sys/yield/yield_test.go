package yield

import (
	"testing"
	"testing/synctest"
	"time"
)

// Work yields often on an idle machine, and keeps its share of a busy one.
func TestShareOfWork(t *testing.T) {
	const step, total = 10 * time.Microsecond, 100 * time.Millisecond
	for _, c := range []struct {
		others time.Duration // how long the other threads run each time
		turn   time.Duration
	}{
		{0, slice},
		{4 * time.Millisecond, 2 * time.Millisecond},
		{time.Second, maxSlice},
	} {
		synctest.Test(t, func(t *testing.T) {
			var w Work
			yields := 0
			for range total / step {
				w.yield(func() {
					yields++
					time.Sleep(c.others)
				})
				time.Sleep(step)
			}
			if want := int(total / c.turn); yields != want {
				t.Errorf("others run for %v: %d yields, want %d", c.others, yields, want)
			}
		})
	}
}
