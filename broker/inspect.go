package broker

import "github.com/gracchus-mq/gracchus/broker/internal/inspect"

// init lets the simulator, which tests whole clusters, reach the components of a broker.
func init() {
	inspect.PartsOf = func(b any) inspect.Parts { return b.(*Broker).parts.inspect() }
	inspect.AfterPhase = func(b any, phase string, do func()) error { return b.(*Broker).lifecycle.AfterPhase(phase, do) }
}

func (p *parts) inspect() inspect.Parts {
	shown := inspect.Parts{
		Settings:       p.settings,
		Sizes:          &p.sizes,
		Health:         p.health,
		Metrics:        p.metrics,
		ZKConnection:   p.zkConnection,
		ZK:             p.zk,
		Registration:   p.registration,
		Configs:        p.configs,
		Losses:         p.losses,
		Authentication: p.authentication,
		Listeners:      p.listeners,
		Store:          p.store,
		View:           p.view,
		Tiering:        p.tiering,
		Replicas:       p.replicas,
		Coordinators:   p.coordinators,
		Shares:         p.shares,
		GroupLosses:    p.groupLosses,
		QueueLosses:    p.queueLosses,
		Controller:     p.controller,
		Failover:       p.failover,
		Topics:         p.topics,
		Mirrors:        p.mirrors,
		ConsoleConfig:  p.consoleConfig,
		Diagnosis:      p.diagnosis,
		YieldsElection: func() string { return p.candidacy.yieldsElection() }, // a closure, because p.candidacy is set later
	}
	if p.authorizer != nil {
		shown.ACLs = p.authorizer.acls
	}
	return shown
}
