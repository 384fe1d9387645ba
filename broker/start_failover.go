package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/internal/withdraw"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/replica"
)

// buildFailover builds the fail-over agent. The controller, the server and the request handlers need the agent, so it is built
// before them.
func (p *parts) buildFailover(context.Context) error {
	p.failover = failover.New(failover.Config{
		BrokerID:  p.id,
		ClusterID: p.clusterID,
		Listener:  p.cfg.InterBroker,
		Settings:  p.settings,
		ZooKeeper: p.zk,
		Peers:     p.peers,
		Replicas:  p.replicas,
		View:      p.view,
		Logger:    p.logger,
		Report:    func(r cluster.LinkReport) { p.controller.LinksChanged(r) }, // a closure, because p.controller is not set yet
	})
	p.zkConnection.OnSession(p.failover.OnSession)
	p.configs.OnBrokerChange(p.failover.OnSettings)
	p.replicas.Subscribe(func(e replica.RoleEvent) { p.failover.OnRole(e.Partition, e.Epoch) })
	p.health.Checks = append(p.health.Checks, func() error { return p.failover.Status().NotServing() })
	return nil
}

// startFailover begins the probes. Through withdraw.Broker, the agent can disconnect this broker from its clients and bring it
// back. This broker takes part in evictions only after openForClients has run.
func (p *parts) startFailover(context.Context) error {
	p.failover.Start(&withdraw.Broker{
		ID:           p.id,
		Listeners:    p.listeners,
		Server:       p.server,
		Registration: p.registration,
		Topics:       p.zk.Topics,
		View:         p.view,
		Received:     &p.fromController,
		Replicas:     p.replicas,
		Logger:       p.logger,
	})
	return nil
}
