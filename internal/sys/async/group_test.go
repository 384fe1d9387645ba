package async

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestGroupWaitsForGoroutinesAndRefusesNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		ended := false
		g.Go(func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
			ended = g.Stopped()
		})
		g.Stop()
		if !ended {
			t.Error("Stop returned before the goroutine had ended")
		}
		if g.Go(func(context.Context) { t.Error("a goroutine runs after Stop") }) {
			t.Error("Go returns true after Stop")
		}
	})
}

func TestStopWithinGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b, unused Group
		if err := unused.StopWithin(t.Context()); err != nil || unused.Started() {
			t.Fatalf("without goroutines: %v, started %v", err, unused.Started())
		}
		lingering := func(d time.Duration) func(context.Context) {
			return func(ctx context.Context) {
				<-ctx.Done()
				time.Sleep(d)
			}
		}
		b.Go(lingering(0))
		b.Go(lingering(time.Minute))
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := b.StopWithin(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("StopWithin returned %v while a function runs", err)
		}
		b.Stop()
		if took := time.Since(began); took != time.Minute {
			t.Fatalf("Stop returned after %v", took)
		}
	})
}
