package brokertest

import (
	"context"
	"fmt"
)

// CrashBroker ends a broker as kill -9 does: it hands nothing over, finishes no request, and leaves its files as they are.
// The other brokers learn of that at once, as if its session in ZooKeeper had expired. CrashBroker returns when they have
// elected new leaders. StartBroker starts the broker again.
func (c *Cluster) CrashBroker(id int) {
	c.t.Helper()
	c.endBroker(id, (*host).crash)
}

func (h *host) crash(ctx context.Context) error {
	if h.process == nil {
		return errNoFaults
	}
	h.logger(h.cluster.log).Warn("the test crashes this broker")
	h.process.kill()
	session, password := h.broker.Abandon()
	if err := h.cluster.zookeeper.endSession(ctx, session, password); err != nil {
		return err
	}
	_ = h.broker.Stop(ctx) // it fails without its disk, but it ends its goroutines and closes its files
	h.broker = nil
	if ctx.Err() != nil {
		return fmt.Errorf("the goroutines of broker %d have not ended within %v", h.id, stopLimit)
	}
	return nil
}
