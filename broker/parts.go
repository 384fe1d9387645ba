package broker

import (
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/api"
	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/broker/control"
	"github.com/gracchus-mq/gracchus/broker/cruisecontrol"
	"github.com/gracchus-mq/gracchus/broker/internal/budgets"
	"github.com/gracchus-mq/gracchus/broker/internal/configs"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/internal/health"
	"github.com/gracchus-mq/gracchus/broker/internal/lifecycle"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/internal/logincheck"
	"github.com/gracchus-mq/gracchus/broker/internal/reporter"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/internal/tiered"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/cluster/losses"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/producerid"
	"github.com/gracchus-mq/gracchus/cluster/tokens"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/console"
	"github.com/gracchus-mq/gracchus/console/history"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/lag"
	"github.com/gracchus-mq/gracchus/mirror"
	"github.com/gracchus-mq/gracchus/relay"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/audit"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// parts connects the components of a broker. It has no behaviour of its own: the methods in the files
// start_*.go build each component from earlier ones.
type parts struct {
	settings *config.Settings
	cfg      *config.Broker // the configuration at start; from startConfigs on, it includes the dynamic one in ZooKeeper
	env      Env
	sizes    sizing.Host
	levels   *loglevel.Levels // the loggers of all parts
	logger   *slog.Logger

	allBrokers []int32 // the ids of the running and the stopped brokers; nil outside of package brokertest

	// Monitoring and administration.
	health        *health.Monitor
	metrics       *metrics.Registry
	budgets       budgets.Monitor
	web           *web.Server             // nil if the HTTP port is off
	console       *console.Console        // nil if the HTTP port is off
	history       *history.History        // samples for the console's plots; nil if the HTTP port is off
	reporter      *reporter.Reporter      // reports this broker's local state to consoles and to gracchus doctor
	control       *control.Server         // nil if commands cannot reach the broker
	cruiseControl *cruisecontrol.Reporter // nil if Cruise Control gets no metrics

	// refusedSecrets returns the changed Kubernetes Secrets that this pod has not applied. It is nil outside of the Helm chart.
	refusedSecrets func() []diagnose.RefusedSecret

	// Faults for tests.
	faults      *faults.List      // nil unless the settings allow faults
	crash       func(user string) // nil unless the broker is the main task of its process
	isAbandoned bool              // package brokertest has crashed the broker

	// ZooKeeper, and what the broker reads there.
	zkConnection *zookeeper.Connection // has the session, and runs the embedded ZooKeeper
	zk           *zkmeta.Client        // reads and writes the cluster's metadata through that session
	id           int32
	clusterID    string
	registration *zookeeper.Registration
	features     *zookeeper.Features
	generations  *zookeeper.Generations   // detects log directories that were replaced by older copies; nil if the broker is alone
	dirFailures  *zookeeper.DirFailures   // tells the controller of failed log directories
	exposure     *zookeeper.ExposureCheck // warns if everybody can change the data in ZooKeeper
	configs      *configs.Applier
	review       *review.Monitor // after a restore from a backup, keeps outdated metadata from deleting records
	losses       *losses.Store   // the reports about lost records that no operator has acknowledged
	lossCounter  *losses.Counter
	audit        *audit.Log
	authorizer   *authorizer     // nil if everybody may do everything
	tokens       *tokens.Manager // nil if there are no delegation tokens

	// The network.
	certificates   *listener.Certificates
	authentication *listener.Authentication
	listeners      *listener.Set
	self           *inproc.Listener // for requests of the broker to itself
	peers          *peer.Pool
	logins         *logincheck.Checker // checks that this broker can authenticate at the other brokers
	server         *server.Server

	// Partitions and coordination.
	store          *storage.Store
	view           *cluster.View
	tiering        *tiered.Storage // nil if tiered storage is off
	replicas       *replica.Replicas
	producers      pacing.Producers // tracks whether producers are active; background work yields to them
	producerIDs    *producerid.Allocator
	coordinators   *coordinators.Set
	relay          *relay.Relay
	shares         *share.Manager
	lags           *lag.Reporter
	queues         *lag.QueueReporter
	groupLosses    *lag.GroupLosses // finds the records that were deleted before a consumer group had read them
	queueLosses    *lag.QueueLosses // finds the records that were deleted before a queue had finished them
	controller     *controller.Controller
	candidacy      *candidacy
	fromController api.Received // what this broker has received from the controller
	failover       *failover.Agent
	topics         *topics.Manager
	mirrors        *mirror.Manager
}

// newParts builds the few components that must exist from the beginning, because other goroutines may use them during the start.
func newParts(settings *config.Settings, env Env) *parts {
	levels := newLevels(env.Logger.Handler())
	env.Logger = levels.Logger(serverLogger)
	p := &parts{
		settings:       settings,
		cfg:            settings.Broker(),
		env:            env,
		levels:         levels,
		logger:         env.Logger,
		sizes:          sizing.Of(env.HeapBytes, sysmon.Processors()),
		health:         health.New(),
		certificates:   listener.NewCertificates(settings, env.Logger),
		authentication: listener.NewAuthentication(env),
	}
	p.listeners = listener.NewSet(listener.Config{
		Settings:       settings,
		Env:            env,
		Certificates:   p.certificates,
		Authentication: p.authentication,
		OnAdvertise:    p.setWebNames,
	})
	return p
}

// controlledShutdownTimeout should never be reached, because controlled.shutdown.max.retries
// and the request timeout end a controlled shutdown.
const controlledShutdownTimeout = time.Hour

// phases returns the phases of a broker in the order of their start. A phase can use those above it, which start earlier and
// stop later.
//
// A shutdown goes through the list twice, from the bottom up. First each phase drains: it accepts no more work, and finishes
// what it has. Then each phase stops.
//
// A phase has some optional fields. State and StopState are what the health check reports while the phase starts or ends.
// ClosesDisks matters while a disk hangs. The phase with ClosesDisks then keeps its full time to stop, because it must close the
// healthy disks cleanly. All other phases get only a short time.
//
// StartOf and StopOf wrap the methods Start and Stop of a component. MethodOf wraps another method, and PlainStopOf one that takes
// no context and returns no error. They take the address of the component's field, which is still nil here.
func (p *parts) phases() []lifecycle.Phase {
	return []lifecycle.Phase{
		{Name: "HTTP port", Start: p.startWeb, Stop: lifecycle.StopOf(&p.web)},
		{Name: "log directories", Start: p.openDirectories, Stop: lifecycle.StopOf(&p.store), ClosesDisks: true},
		{Name: "socket for commands", Start: p.startControl, Stop: lifecycle.StopOf(&p.control)},
		{Name: "embedded ZooKeeper", Start: p.startZooKeeper, Stop: lifecycle.MethodOf(&p.zkConnection, (*zookeeper.Connection).StopEmbedded)},
		{Name: "ZooKeeper session", Start: p.startSession, Stop: lifecycle.MethodOf(&p.zkConnection, (*zookeeper.Connection).StopSession)},
		{Name: "identity", Start: p.identify},
		{Name: "configuration changes", Start: p.startConfigs, Stop: lifecycle.StopOf(&p.configs)},
		{Name: "certificates", Start: p.loadCertificates},
		{Name: "finalized features", Start: p.startFeatures, Stop: lifecycle.StopOf(&p.features)},
		{Name: "audit log", Start: p.openAudit, Stop: lifecycle.PlainStopOf(&p.audit, (*audit.Log).Close)},
		{Name: "ACLs", Start: p.startAuthorizer, Stop: lifecycle.StopOf(&p.authorizer)},
		{Name: "check of ZooKeeper's security", Start: p.checkExposure, Stop: lifecycle.StopOf(&p.exposure)},
		{Name: "reports of losses", Start: p.startLosses, Stop: lifecycle.StopOf(&p.lossCounter)},
		{Name: "faults for tests", Start: p.startFaults, Stop: lifecycle.StopOf(&p.faults)},
		{Name: "stored generations", Start: p.openGenerations},
		{Name: "logs", Start: p.loadLogs, State: health.Recovering},
		{Name: "failures of directories", Start: p.startDirFailureNotices, Stop: lifecycle.StopOf(&p.dirFailures)},
		{Name: "listeners", Start: p.bindListeners, Stop: p.listeners.Close},
		{Name: "Kerberos accounts", Start: p.openKerberos},
		{Name: "tokens for OAUTHBEARER", Start: p.openOAuth, Stop: p.authentication.StopOAuth},
		{Name: "connections to brokers", Start: p.startPeers, Stop: lifecycle.StopOf(&p.peers)},
		{Name: "tiered storage", Start: p.buildTiering, Stop: lifecycle.StopOf(&p.tiering)},
		{Name: "replicas", Start: p.startReplicas, Stop: lifecycle.StopOf(&p.replicas)},
		{Name: "producer ids", Start: p.buildProducerIDs},
		{Name: "fail-over", Start: p.buildFailover},
		{Name: "controller", Start: p.buildController},
		{Name: "review of a restore", Start: p.startReview, Stop: lifecycle.StopOf(&p.review)},
		{Name: "delegation tokens", Start: p.startTokens, Stop: lifecycle.StopOf(&p.tokens)},
		{Name: "coordinators", Start: p.buildCoordinators},
		{Name: "relay", Start: p.startRelay, Stop: lifecycle.StopOf(&p.relay)},
		{Name: "share-partitions", Start: p.buildShares, Stop: lifecycle.StopOf(&p.shares)},
		{Name: "server", Start: p.startServer, Drain: lifecycle.MethodOf(&p.server, (*server.Server).Drain), Stop: lifecycle.StopOf(&p.server)},
		// Uploads and deletions end before the server stops, because they write their metadata through it.
		{Name: "copies to tiered storage", Start: p.startTiering, Drain: lifecycle.MethodOf(&p.tiering, (*tiered.Storage).Drain)},
		{Name: "metrics", Start: p.addMetrics, Stop: lifecycle.PlainStopOf(&p.queueLosses, (*lag.QueueLosses).Stop)},
		{Name: "losses of groups", Start: lifecycle.StartOf(&p.groupLosses), Stop: lifecycle.PlainStopOf(&p.groupLosses, (*lag.GroupLosses).Stop)},
		{Name: "budgets", Start: p.budgets.Start, Stop: p.budgets.Stop},
		// The coordinators stop after the server has drained, so no commit is under way. If transaction markers are still unwritten,
		// the transaction coordinator on another broker writes them when it takes over.
		{Name: "coordination", Start: lifecycle.StartOf(&p.coordinators), Stop: lifecycle.StopOf(&p.coordinators)},
		{Name: "registration", Start: p.register, Stop: lifecycle.StopOf(&p.registration)},
		{Name: "new generations", Start: p.startGenerations, Stop: lifecycle.StopOf(&p.generations)},
		{Name: "controller elections", Start: lifecycle.StartOf(&p.controller), Stop: lifecycle.StopOf(&p.controller)},
		{Name: "changes of listeners", Start: p.followListeners, Drain: p.listeners.StopFollowing},
		{Name: "allocation of producer ids", Start: lifecycle.StartOf(&p.producerIDs), Stop: lifecycle.StopOf(&p.producerIDs)},
		{Name: "mirrors", Start: p.startMirrors, Drain: lifecycle.StopOf(&p.mirrors)},
		{Name: "topics of the settings", Start: p.createTopics},
		{
			Name:  "metrics for Cruise Control",
			Start: p.startCruiseControl,
			Stop:  lifecycle.PlainStopOf(&p.cruiseControl, (*cruisecontrol.Reporter).Stop),
		},
		{Name: "history", Start: p.startHistory, Stop: lifecycle.PlainStopOf(&p.history, (*history.History).Stop)},
		{Name: "console", Start: p.startConsole, Stop: lifecycle.PlainStopOf(&p.console, (*console.Console).Close)},
		// The brokers probe each other to detect failures. In this position, the probes end after the phase "service" has handed
		// the leaderships over, but before the server closes the listeners.
		{Name: "probes", Start: p.startFailover, Drain: lifecycle.StopOf(&p.failover)},
		{Name: "logins at other brokers", Start: lifecycle.StartOf(&p.logins), Drain: lifecycle.StopOf(&p.logins)},
		{
			Name:       "service",
			Start:      p.openForClients,
			Drain:      p.handOverLeaderships,
			DrainLimit: controlledShutdownTimeout,
			StopState:  health.HandingOver,
		},
	}
}
