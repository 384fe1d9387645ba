package heap

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var applied atomic.Pointer[settings]
		tuner := &tuner{sizer: sizer{max: 1000 * mib, minGarbage: 12 * mib, starting: true}, apply: func(s settings) { applied.Store(&s) }}
		expect := func(when string, percent int, limitMiB int64) {
			t.Helper()
			synctest.Wait()
			if s := applied.Load(); s.percent != percent || s.limit/mib != limitMiB {
				t.Errorf("%s: %d %% and %d MiB, want %d and %d", when, s.percent, s.limit/mib, percent, limitMiB)
			}
		}
		tuner.adapt(memory{live: 60 * mib})
		expect("a small heap during the start", 33, 1000)
		tuner.adapt(memory{live: 120 * mib})
		expect("a large heap during the start", 100, 1000)

		tuner.started()
		tuner.adapt(memory{live: 120 * mib})
		time.Sleep(burstTime - time.Nanosecond)
		tuner.adapt(memory{live: 120 * mib})
		time.Sleep(burstTime - time.Nanosecond)
		expect("soon after the second of two collections", 100, 240)
		time.Sleep(time.Nanosecond)
		expect("after the burst", 33, 160)

		tuner.adapt(memory{live: 30 * mib})
		tuner.adapt(memory{live: 300 * mib})
		expect("a heap that is large for a moment", 33, 306)
		time.Sleep(growDelay)
		tuner.adapt(memory{live: 300 * mib})
		expect("a heap that is larger than the garbage of a burst", 42, 428)
		tuner.adapt(memory{live: 600 * mib})
		time.Sleep(growDelay)
		tuner.adapt(memory{live: 600 * mib})
		expect("a heap whose usual room is larger than that", 33, 800)

		tuner.sizer.max = 200 * mib
		tuner.adapt(memory{live: 120 * mib})
		expect("near the available memory", 100, 200)
	})
}
