package progress

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutLimitsEachStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var heard []string
		ctx, cancel := WithTimeout(Listen(t.Context(), func(s Step) { heard = append(heard, s.String()) }), 3*time.Second)
		defer cancel()
		child, cancelChild := context.WithCancel(ctx)
		defer cancelChild()
		for range Chunks(child, "one step", []int{1, 2}, 2) {
		}
		for range Chunks(child, "reading", make([]int, 2500), 1000) {
			time.Sleep(2 * time.Second)
		}
		if want := []string{"reading: 1,000 of 2,500", "reading: 2,000 of 2,500", "reading: 2,500 of 2,500"}; !slices.Equal(heard, want) || ctx.Err() != nil {
			t.Fatalf("heard %q, and the context has %v", heard, ctx.Err())
		}
		last := time.Now()
		<-child.Done()
		if time.Since(last) != 3*time.Second || !errors.Is(child.Err(), context.DeadlineExceeded) || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
			t.Errorf("%v after %v", child.Err(), time.Since(last))
		}
	})
}

func TestPauseStopsAllTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancelOuter := WithTimeout(t.Context(), time.Second)
		defer cancelOuter()
		inner, cancelInner := WithTimeout(outer, time.Minute)
		defer cancelInner()
		resume := Pause(inner)
		time.Sleep(time.Hour)
		resume()
		resumed := time.Now()
		<-inner.Done()
		if took := time.Since(resumed); took != time.Second {
			t.Errorf("the context ends %v after the pause", took)
		}
	})
}

func TestTimeoutEndsWithItsParent(t *testing.T) {
	parent, cancelParent := context.WithCancel(t.Context())
	ctx, cancel := WithTimeout(parent, time.Hour)
	defer cancel()
	cancelParent()
	<-ctx.Done()
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Error(ctx.Err())
	}
}
