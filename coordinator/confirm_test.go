package coordinator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
)

// Partitions are confirmed at the same time, each for itself. Keys that are known to belong to
// another broker are left out.
func TestConfirmLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		here, there := keyIn(0), keyIn(1)
		doubts := map[int32]error{}
		l.log.Confirm = func(_ context.Context, partition int32) error {
			time.Sleep(confirmTimeout / 2)
			return doubts[partition]
		}
		begun := time.Now()
		if unconfirmed := l.r.ConfirmLeader(t.Context(), here, there, here); len(unconfirmed) != 0 || time.Since(begun) != confirmTimeout/2 {
			t.Errorf("after %v these are unconfirmed: %v; want none after %v", time.Since(begun), unconfirmed, confirmTimeout/2)
		}
		doubts[1] = errors.New("nobody answers")
		if unconfirmed := l.r.ConfirmLeader(t.Context(), here, there); len(unconfirmed) != 1 || unconfirmed[there] != error(kerr.NotCoordinator) {
			t.Errorf("unconfirmed %v, want NotCoordinator for %v", unconfirmed, there)
		}
		follow(l.r, l.log, 1, 6)
		if unconfirmed := l.r.ConfirmLeader(t.Context(), there); len(unconfirmed) != 0 {
			t.Errorf("unconfirmed %v, want none because another broker leads", unconfirmed)
		}
		l.log.Confirm = func(ctx context.Context, _ int32) error {
			<-ctx.Done()
			return ctx.Err()
		}
		begun = time.Now()
		if unconfirmed := l.r.ConfirmLeader(t.Context(), here); len(unconfirmed) != 1 || time.Since(begun) != confirmTimeout {
			t.Errorf("after %v these are unconfirmed: %v; want one after %v", time.Since(begun), unconfirmed, confirmTimeout)
		}
	})
}
