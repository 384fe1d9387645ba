package failover

import (
	"bytes"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A probe has the cluster id, the receiver's broker id, and the sender's broker id and epoch. The response is one
// byte, a machine.Response. Both sides ignore further bytes, which a later release may add.

func appendReceiver(b []byte, clusterID string, broker int32) []byte {
	return wire.AppendInt32(append(b, clusterID...), broker)
}

func encodeProbe(clusterID string, p machine.Probe) []byte {
	b := appendReceiver(make([]byte, 0, 64), clusterID, p.To.Broker)
	return wire.AppendInt64(wire.AppendInt32(b, p.From.Broker), p.From.Epoch)
}

// Respond returns the response to a probe. It is empty if the probe was meant for another broker. A probe changes
// nothing here, and waits for no disk and no other server.
func (a *Agent) Respond(probe []byte) []byte {
	sender, ok := bytes.CutPrefix(probe, appendReceiver(make([]byte, 0, 64), a.cfg.ClusterID, a.cfg.BrokerID))
	if !ok || len(sender) < 12 {
		return nil
	}
	a.mu.Lock()
	response := a.machine.Respond(a.now(), zkmeta.MemberID{Broker: wire.Int32(sender), Epoch: wire.Int64(sender[4:])})
	doubtful := a.machine.InDoubt(a.now())
	a.mu.Unlock()
	if slices.ContainsFunc(doubtful, a.cfg.View.Snapshot().HasMovableLeadership) {
		response |= machine.StaleView
	}
	return []byte{byte(response)}
}
