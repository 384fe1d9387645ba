package failover

import (
	"bytes"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A probe has the cluster id, the receiver's broker id, and the sender's broker id and epoch. The response is one byte of
// flags, a machine.Response, which comes from the fail-over state machine. Both sides ignore further bytes, which a later
// release may add.

const probeSenderSize = 4 + 8 // the sender's broker id and epoch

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
	thisBroker := appendReceiver(make([]byte, 0, 64), a.cfg.ClusterID, a.cfg.BrokerID)
	sender, ok := bytes.CutPrefix(probe, thisBroker)
	if !ok || len(sender) < probeSenderSize {
		return nil
	}
	a.mu.Lock()
	response := a.machine.Respond(a.now(), zkmeta.MemberID{Broker: wire.Int32(sender), Epoch: wire.Int64(sender[4:])})
	maybeFailed := a.machine.InDoubt(a.now())
	a.mu.Unlock()
	// If this broker's metadata names one of them as a leader that another replica can replace, it is probably out of date.
	if slices.ContainsFunc(maybeFailed, a.cfg.View.Snapshot().HasMovableLeadership) {
		response |= machine.StaleView
	}
	return []byte{byte(response)}
}
