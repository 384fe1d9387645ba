package controller

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The replica may be back in the ISR already. No later state would then tell the brokers that it works.
func TestRecoveredReplicaIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.startController()
		tc.brokerUp(2)
		synctest.Wait()
		tc.must(tc.createTopic("t", [][]int32{{1, 2}}, nil))
		synctest.Wait()
		for _, code := range []int16{kerr.KafkaStorageError.Code, 0} {
			tc.fakes.mu.Lock()
			tc.fakes.failing[2] = map[string]int16{"t-0": code}
			tc.fakes.mu.Unlock()
			tc.must(tc.admin.Brokers.NotifyLogDirFailure(tc.ctx, 2))
			synctest.Wait()
			tc.fakes.mu.Lock()
			state := tc.fakes.knowledge[1].states["t-0"]
			tc.fakes.mu.Unlock()
			if isOffline := strings.Contains(state, "offline=2"); isOffline != (code != 0) {
				t.Errorf("after the error code %d, broker 1 has the state %q", code, state)
			}
		}
	})
}
