package broker

import (
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/configs"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/health"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/internal/tiered"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/cluster/losses"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/console"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/lag"
	"github.com/gracchus-mq/gracchus/mirror"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file lets the simulator, which tests whole clusters, reach the components of a broker. The product calls none of it.

// Parts has the components that tests look at. The type parts describes them.
type Parts struct {
	Settings *config.Settings
	Sizes    *sizing.Host // a test may change the value
	Health   *health.Monitor
	Metrics  *metrics.Registry

	ZKConnection *zookeeper.Connection
	ZK           *zkmeta.Client
	Registration *zookeeper.Registration
	Configs      *configs.Applier
	Losses       *losses.Store
	ACLs         *acls.Store // nil if everybody may do everything

	Authentication *listener.Authentication
	Listeners      *listener.Set

	Store        *storage.Store
	View         *cluster.View
	Tiering      *tiered.Storage
	Replicas     *replica.Replicas
	Coordinators *coordinators.Set
	Shares       *share.Manager
	GroupLosses  *lag.GroupLosses
	QueueLosses  *lag.QueueLosses
	Controller   *controller.Controller
	Failover     *failover.Agent
	Topics       *topics.Manager
	Mirrors      *mirror.Manager

	ConsoleConfig  func() console.Config
	Diagnosis      func() diagnose.Local
	YieldsElection func() string
}

// Parts returns the components that the broker has built so far. Do not call it while another goroutine starts the broker.
func (b *Broker) Parts() Parts {
	p := b.parts
	shown := Parts{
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

// AfterPhase makes the broker call do when the phase with this name has started. Call it before Start. It returns an error if
// there is no such phase.
func (b *Broker) AfterPhase(phase string, do func()) error { return b.lifecycle.AfterPhase(phase, do) }
