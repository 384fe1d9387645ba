// Package inspect lets the simulator reach the components of a broker. The API of package broker is promised, so it cannot
// export them. Instead, it sets the variables of this package. The product calls none of them.
package inspect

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

// The argument b of these functions is a *broker.Broker. This package cannot import that type.
var (
	// PartsOf returns the components that the broker has built so far. Do not call it while another goroutine starts the broker.
	PartsOf func(b any) Parts
	// AfterPhase makes the broker call do when the phase with this name has started. Call it before the broker starts. It
	// returns an error if there is no such phase.
	AfterPhase func(b any, phase string, do func()) error
)

// Parts has the components that tests look at. broker/parts.go describes them.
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
