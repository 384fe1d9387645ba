package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/cluster/tokens"
)

// startTokens loads the delegation tokens, if this cluster has them.
func (p *parts) startTokens(ctx context.Context) error {
	if p.cfg.DelegationTokens.Secret == "" {
		return nil
	}
	p.tokens = tokens.New(p.cfg.DelegationTokens, p.zk.Tokens, p.logger)
	p.zookeeper.OnSession(p.tokens.OnSession)
	return p.tokens.Start(ctx, func() bool {
		_, active := p.controller.Active()
		return active
	})
}
