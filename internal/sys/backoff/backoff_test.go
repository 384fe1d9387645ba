package backoff

import (
	"math"
	"testing"
	"time"
)

func TestWaits(t *testing.T) {
	for policy, waits := range map[Policy][]time.Duration{
		{10, 81}:                 {0, 10, 20, 40, 80, 81, 81},
		{10, 5}:                  {0, 5, 5},
		{10, 0}:                  {0, 0, 0},
		{1, math.MaxInt64}:       {0, 1, 2},
		{1 << 62, math.MaxInt64}: {0, 1 << 62, math.MaxInt64, math.MaxInt64},
	} {
		var wait time.Duration
		for failures, want := range waits {
			if after := policy.After(failures); wait != want || after != want {
				t.Errorf("%v, %d failures: Next gives %v and After %v, want %v", policy, failures, wait, after, want)
			}
			wait = policy.Next(wait)
		}
		if got := policy.After(math.MaxInt); got != policy.Max {
			t.Errorf("%v ends at %v", policy, got)
		}
	}
}
