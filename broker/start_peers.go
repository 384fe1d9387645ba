package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/internal/logincheck"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// startPeers prepares the connections to other brokers. This broker reaches itself through an
// in-process listener, so a request takes the same path whether it comes from here or elsewhere.
func (p *parts) startPeers(ctx context.Context) (err error) {
	p.view = cluster.NewView()
	p.self = inproc.Listen("self")
	// p.logins finds the brokers at which this one cannot authenticate. The peers dial through it, because a new connection is a
	// hint to check that broker sooner. p.failover is set by a later step of the start, so Membership reads it only when called.
	p.logins = logincheck.New(logincheck.Config{
		BrokerID: p.id, Settings: p.cfg, Dial: p.brokerDialer().Dial, Logger: p.logger,
		Membership: func() *zkmeta.Membership { return p.failover.Status().Membership },
	})
	p.peers, err = peer.New(peer.Config{
		BrokerID:       p.id,
		Listener:       p.cfg.InterBroker,
		RequestTimeout: p.cfg.RequestTimeout,
		Logger:         p.logger,
		DialSelf:       p.self.Dial,
		Dial:           p.logins.Dial,
	}, p.view)
	if err != nil {
		return err
	}
	return p.peers.Start(ctx)
}

func (p *parts) brokerDialer() *listener.Dialer {
	return &listener.Dialer{
		BrokerID:       p.id,
		Settings:       p.cfg,
		Env:            p.env,
		Certificates:   p.certificates,
		Authentication: p.authentication,
	}
}
