package async

import (
	"context"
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
