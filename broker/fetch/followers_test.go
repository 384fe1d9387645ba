package fetch

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/replica"
)

// The question whether a follower is expected takes a shared lock. Only a new leadership causes it, once for each broker.
func TestExpectedFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCluster(map[string]int{"t": 1}).manager(t, 0)
		questions, expected := 0, false
		m.delayed = &delayedFollowers{expects: func(int32) bool { questions++; return expected }}
		wait := func() func() (Response, time.Duration) {
			defer synctest.Wait()
			return waits(m, connect(t), fromBroker(waiting(all("t", 1, 0)...), 2, 1))
		}
		fetchers := []func() (Response, time.Duration){wait(), wait(), wait()}
		expected = true
		m.delayed.roleChanged(replica.RoleEvent{Role: replica.Leader})
		for _, result := range fetchers {
			if _, took := result(); took != 0 {
				t.Errorf("a fetch ended %v after a new leadership, want at once", took)
			}
		}
		if questions != 2 {
			t.Errorf("%d questions, want 2", questions)
		}
		if _, took := wait()(); took != expectedFollowerWait {
			t.Errorf("the fetch of an expected follower took %v, want %v", took, expectedFollowerWait)
		}
	})
}
