package api

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/failover"
)

// withFreshView delays a handler that tells clients about leaders, while these are being replaced.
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
