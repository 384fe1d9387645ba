package budget

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlotsCountTheirWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots(2)
		want := func(when string, used, full int64, waited time.Duration) {
			t.Helper()
			if got := s.Usage("s"); got != (Usage{Name: "s", Limit: 2, Used: used, Full: full, Waited: waited}) {
				t.Errorf("%s, the usage is %+v", when, got)
			}
		}
		s.Take()
		s.Take()
		want("without a wait", 2, 0, 0)

		time.AfterFunc(time.Second, s.Release)
		s.Take()
		want("after a wait", 2, 1, time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Acquire(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a third slot: %v", err)
		}
		s.Release()
		want("after a wait in vain", 1, 2, 2*time.Second)
	})
}
