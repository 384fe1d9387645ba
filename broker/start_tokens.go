package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/cluster/tokens"
)

// startTokens loads the delegation tokens from ZooKeeper, and follows their changes. Tokens are turned off if no secret is set.
func (p *parts) startTokens(ctx context.Context) error {
	if p.cfg.DelegationTokens.Secret == "" {
		return nil
	}
	p.tokens = tokens.New(p.cfg.DelegationTokens, p.zk.Tokens, p.logger)
	p.zkConnection.OnSession(p.tokens.OnSession)
	// Only the controller deletes expired tokens.
	isController := func() bool {
		_, active := p.controller.Active()
		return active
	}
	return p.tokens.Start(ctx, isController)
}
