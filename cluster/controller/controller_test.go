package controller

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAllocateProducerIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.startController()
		tc.brokerUp(2)
		synctest.Wait()
		allocate := func(id int32, epoch int64) (int64, error) {
			first, length, err := tc.controller.AllocateProducerIDs(tc.ctx, id, epoch)
			if err == nil && length != 1000 {
				t.Errorf("got a block of %d ids, want 1000", length)
			}
			return first, err
		}
		epoch := tc.fakes.epochOf
		for i, id := range []int32{1, 2, 1} {
			if first, err := allocate(id, epoch(id)); err != nil || first != int64(1000*i) {
				t.Errorf("block %d begins at %d, error %v; want %d", i, first, err, 1000*i)
			}
		}
		if _, err := allocate(3, 1); !errors.Is(err, kerr.BrokerIDNotRegistered) {
			t.Errorf("request of an unregistered broker: error %v, want BrokerIDNotRegistered", err)
		}
		for _, wrong := range []int64{epoch(2) - 1, epoch(2) + 1} {
			if _, err := allocate(2, wrong); !errors.Is(err, kerr.StaleBrokerEpoch) {
				t.Errorf("request with a wrong broker epoch: error %v, want StaleBrokerEpoch", err)
			}
		}
		// The session ends now. Requests fail with NotController even before the loop has
		// reacted.
		tc.controller.OnSession(session.Event{Kind: session.TimedOut, Session: tc.self.SessionID()})
		if _, err := allocate(2, epoch(2)); !errors.Is(err, kerr.NotController) {
			t.Errorf("request after the session timed out: error %v, want NotController", err)
		}
		if _, active := tc.controller.Active(); active {
			t.Error("the controller is still active after its session timed out")
		}
	})
}

func TestStopResigns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.startController()
		if err := tc.controller.Stop(tc.ctx); err != nil {
			t.Fatal(err)
		}
		if _, taken, err := tc.admin.Election.Controller(tc.ctx, nil); taken || err != nil {
			t.Errorf("/controller exists %v, error %v; want false", taken, err)
		}
		if _, active := tc.controller.Active(); active {
			t.Error("the stopped controller is still active")
		}
	})
}

// The session in which the broker has registered ends before the controller starts. The
// broker then registers in the next session.
func TestStartInAnotherSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.beforeStart = func() {
			tc.endSelf()
			time.Sleep(time.Second)
		}
		tc.startController()
		synctest.Wait()
		live, _, err := tc.admin.Brokers.List(tc.ctx, nil)
		if err != nil || len(live) != 1 || live[0].ID != 1 {
			t.Errorf("registered brokers %+v, error %v; want only broker 1", live, err)
		}
		if _, active := tc.controller.Active(); !active {
			t.Error("the only broker is not the controller")
		}
	})
}
