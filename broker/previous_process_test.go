package broker_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A restarted broker listens while it waits for the registration of its previous process to expire.
func TestRolesForThePreviousProcessAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := simulator.Start(t, simulator.Brokers(3))
		n := c.Nodes[2]
		n.PowerOff(rand.New(vfstest.KeepsNothing{}))
		n.Disk = vfstest.NewMem() // the new process cannot close the old session
		n.Start()
		time.Sleep(time.Second)
		wire := c.NewWire()
		defer wire.Close()
		req := kmsg.NewPtrLeaderAndISRRequest()
		req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 1, 1, 1
		resp, err := wire.Ask(n.ID, req, 5, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if code := resp.(*kmsg.LeaderAndISRResponse).ErrorCode; code != kerr.StaleBrokerEpoch.Code {
			t.Errorf("the error is %v, want %v", kerr.ErrorForCode(code), kerr.StaleBrokerEpoch)
		}
	})
}
