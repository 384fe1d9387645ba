package api

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/failover"
)

// withFreshView wraps a handler that tells clients about leaders. During a fail-over, the request first waits briefly for
// the new leaders, so that the client is not sent to a failed broker. agent may be nil.
func withFreshView(agent *failover.Agent, handle server.Handler) server.Handler {
	if agent == nil {
		return handle
	}
	return func(ctx context.Context, r *server.Request) error {
		if wait := agent.MetadataWait(); wait != nil {
			r.Yield(func() { wait(ctx) })
		}
		return handle(ctx, r)
	}
}
