package controller

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// A KRaft controller takes over while this broker runs, and the operator returns to ZooKeeper. The
// KRaft controller may have the id of this broker.
func TestKRaftTakesOver(t *testing.T) {
	for _, id := range []int32{3000, 1} {
		synctest.Test(t, func(t *testing.T) {
			tc := newTestCluster(t, nil)
			defer tc.close()
			tc.startController()
			do := func(op session.Op) {
				t.Helper()
				_, err := tc.admin.Session().Do1(tc.ctx, 0, op)
				tc.must(err)
				synctest.Wait()
			}
			data, err := zkmeta.ControllerRegistration{BrokerID: id, KRaftEpoch: 4}.Encode()
			tc.must(err)
			remove := session.Delete(zkmeta.ControllerPath, session.AnyVersion)
			do(session.Multi(remove, session.Create(zkmeta.ControllerPath, data, session.Persistent)))
			kraft, named := errors.AsType[*zkmeta.KRaftError](tc.controller.CheckNoKRaft())
			if _, active := tc.controller.Active(); active || !named || kraft.ControllerID != id {
				t.Errorf("under KRaft controller %d: active %v, error %v; want no term and its id", id, active, kraft)
			}
			do(remove)
			if _, active := tc.controller.Active(); !active || tc.controller.CheckNoKRaft() != nil {
				t.Errorf("after KRaft: active %v, error %v; want a term", active, tc.controller.CheckNoKRaft())
			}
		})
	}
}
