package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/api"
	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/internal/configs"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/internal/openfiles"
	"github.com/gracchus-mq/gracchus/broker/internal/reporter"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/internal/startup"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/lag"
)

// startServer builds the request handlers and starts the network server. It serves no clients until openForClients has run.
func (p *parts) startServer(ctx context.Context) error {
	routes, err := p.routes()
	if err != nil {
		return err
	}
	settings := p.settings.Broker()
	limits := &listener.Limits{Settings: p.settings, Rates: p.configs.Quotas().Connections, Logger: p.logger}
	initialLimits, err := limits.Initial(ctx, settings.Network)
	if err != nil {
		return err
	}
	listeners, err := p.listeners.Secure(ctx, listener.Credentials{Users: p.configs.Users(), Token: p.tokens.Credential})
	if err != nil {
		return err
	}
	cfg := server.Config{
		MaxFrameBytes:       p.cfg.Network.MaxRequestBytes,
		InFlightBytes:       p.sizes.RequestBytes(),
		WorkBytes:           p.sizes.WorkBytes(),
		MaxWorkBytes:        p.sizes.MaxWorkBytes(),
		ResponseBytes:       p.sizes.ResponseBytes(),
		FetchResponseBytes:  p.sizes.FetchResponseBytes(),
		FetchResponseFiles:  sizing.FetchResponseFiles(p.store.Files().Budget().MaxFiles),
		FetchesAtOnce:       p.sizes.FetchesAtOnce(),
		LargeFetchesAtOnce:  p.sizes.LargeFetchesAtOnce(),
		LoginBytes:          p.sizes.LoginBytes(),
		PendingHandshakes:   p.sizes.PendingHandshakes(),
		HandshakesAtOnce:    p.sizes.HandshakesAtOnce(),
		MaxIdle:             p.cfg.Network.MaxIdle,
		FailedAuthDelay:     p.cfg.Network.FailedLoginDelay,
		Limits:              initialLimits,
		OverflowConnections: p.sizes.OverflowConnections(openfiles.Limit()),
		Descriptors:         p.store.Files(),
		Producers:           &p.producers,
		BrokersOnly:         true, // until openForClients
		FromBroker:          listener.FromBroker(p.id, p.zk.Brokers, p.logger),
		Probe:               p.failover.Respond,
		TopicExists:         p.view.HasTopic,
		Quotas:              p.configs.Quotas().Clients,
		ConnectionRates:     p.configs.Quotas().Connections,
		Log:                 p.levels.Logger(networkLogger),
		RequestLog:          p.levels.Logger(requestLogger),
	}
	if p.authorizer != nil {
		cfg.ACLs = p.authorizer.acls.Snapshot
		cfg.Audit = p.audit
	}
	// The broker sends requests to itself through a listener inside the process.
	self := server.Listener{Listener: p.self, Name: p.cfg.InterBroker, Protocol: "PLAINTEXT", InterBroker: true, Internal: true}
	p.server, err = server.New(cfg, routes, append(listeners, self))
	if err != nil {
		return err
	}
	p.metrics.Add(p.server.WriteMetrics)
	p.budgets.Add(p.server.Budgets)
	p.configs.OnBrokerChange(func() { limits.Update(p.server) })
	// That callback misses a change between the start of this function and its registration. Each change replaces the snapshot of
	// the settings, so a comparison of the pointers finds it.
	if p.settings.Broker() != settings {
		limits.Update(p.server)
	}
	return p.server.Start(ctx)
}

// routes builds the request handlers. It first builds the components that they need and that do not exist yet.
func (p *parts) routes() ([]server.Route, error) {
	var err error
	p.topics, err = topics.New(topics.Config{
		Internal:           coordinators.InternalTopic,
		AllBrokers:         p.allBrokers,
		CheckNewPartitions: p.review.CheckNewPartitions,
		FilesIgnoreCase:    p.store.Directories.IgnoreCase(),
		LostRelay:          p.review.LostRelay,
		CheckOwnStore:      p.tiering.CheckOwnStore, // called only for tiered topics, which are refused earlier if p.tiering is nil
		Peers:              p.peers,
		Logger:             p.levels.Logger(topicLogger),
	}, p.zk, p.view, p.settings)
	if err != nil {
		return nil, err
	}
	p.mirrors = newMirrors(p)
	p.lags = &lag.Reporter{Groups: p.coordinators.Groups, View: p.view, Peers: p.peers, Replicas: p.replicas}
	p.queues = &lag.QueueReporter{Reporter: p.lags, States: p.coordinators.ShareClient, BrokerID: p.id, Status: p.shares.Status}
	p.groupLosses = lag.NewGroupLosses(p.lags, p.levels.Logger(groupLogger))
	waits := func() reporter.Waits { return reporter.WaitsOf(p.id, p.replicas.Waits(), p.view.Snapshot()) }
	p.reporter = &reporter.Reporter{Local: p.diagnosis, Waits: waits, Groups: p.coordinators.Groups, GroupLosses: p.groupLosses.Losses}
	metadata := api.NewMetadataCache(p.view, p.sizes.MetadataCacheBytes())
	p.budgets.Add(metadata.Budgets)
	deps := api.Deps{
		BrokerID:         p.id,
		ClusterID:        p.clusterID,
		Sizes:            p.sizes,
		BrokerEpoch:      p.registration.Epoch,
		Registered:       p.registration.Registered(),
		Features:         p.features.Finalized,
		Settings:         p.settings,
		View:             p.view,
		MetadataCache:    metadata,
		Store:            p.store,
		Replicas:         p.replicas,
		Topics:           p.topics,
		Controller:       p.controller,
		Received:         &p.fromController,
		Failover:         p.failover,
		Evictions:        p.failover,
		RestoredTopics:   p.review.Describe,
		RestoreProblems:  p.review.Problems,
		Reporter:         p.reporter,
		Faults:           p.faults,
		Crash:            p.crash,
		Losses:           p.losses,
		CountLosses:      p.lossCounter.Reports,
		ZooKeeperLost:    p.zkConnection.IsLost,
		ProducerIDs:      p.producerIDs,
		Coordinators:     p.coordinators,
		ZooKeeperOffsets: p.zk.Offsets,
		Shares:           p.shares,
		Relay:            p.relay,
		Mirrors:          p.mirrors,
		Users:            users.New(p.zk.Configs),
		BrokerConfigs: &dynconfig.BrokerConfigs{
			ZooKeeper:      p.zk.Configs,
			Settings:       p.settings,
			BrokerID:       p.id,
			CheckMirrors:   p.topics.Mirrors.CheckChange,
			CheckInherited: p.topics.CheckInherited,
		},
		ClientQuotas: &dynconfig.ClientQuotas{ZooKeeper: p.zk.Configs, Resolve: configs.Resolve},
		GroupConfigs: p.configs.Groups(),
		GroupLimits:  p.configs.Groups().Limits,
		CatchUp:      p.configs.Watcher().CatchUp,
		EndOffsets:   p.lags.FetchEnds,
		Gaps:         p.lags.Gaps,
		Tokens:       p.tokens,
		Metrics:      p.metrics,
		Logger:       p.levels.Logger(apiLogger),
		Levels:       p.levels,
	}
	deps.Fetch = fetch.Limits(p.cfg.Fetch, p.sizes)
	deps.FetchWorkBytes = p.sizes.FetchWorkBytes()
	deps.RemoteSearchBytes = p.sizes.RemoteSearchBytes()
	identity := &listener.Identity{Dialer: p.brokerDialer(), View: p.view, Logger: p.logger}
	deps.OwnLogins = identity.Logins
	deps.Audit = p.audit
	deps.AddBudgets = p.budgets.Add
	deps.EffectiveSettings = p.effectiveSettings
	if p.authorizer != nil {
		deps.ACLs = p.authorizer.acls
	}
	if p.tiering != nil {
		deps.Tiering = p.tiering.Manager
	}
	return api.Routes(deps)
}

// effectiveSettings returns the values in force of the settings whose defaults depend on the size of the host.
func (p *parts) effectiveSettings() map[string]int64 {
	values := p.budgets.Settings() // has all but the two below
	values["num.replica.fetchers"] = int64(p.replicas.FetchersPerLeader())
	values["max.incremental.fetch.session.cache.slots"] = int64(fetch.Limits(p.cfg.Fetch, p.sizes).ClientSessions)
	return values
}

// createTopics creates the topics of gracchus.create.topics.
func (p *parts) createTopics(ctx context.Context) error {
	creator := startup.TopicCreator{Settings: p.cfg, ZooKeeper: p.zk.Topics, Manager: p.topics, View: p.view, Logger: p.logger}
	return creator.Create(ctx)
}

// openForClients waits until this broker knows every partition, and its roles: which partitions it leads or follows. Then it
// starts to serve clients.
func (p *parts) openForClients(ctx context.Context) error {
	waiter := &startup.MetadataWaiter{
		BrokerID:      p.id,
		ZooKeeper:     p.zk.Topics,
		View:          p.view,
		RolesReceived: p.replicas.Roles.Received(),
		OnComplete:    p.store.Doubts.AllMissingNoted,
		Logger:        p.logger,
		HasPartitions: func() bool { return p.fromController.Partitions.Load() != 0 },
	}
	if err := waiter.Wait(ctx); err != nil {
		return err
	}
	p.health.Checks = append(p.health.Checks, waiter.Check)
	p.features.Update(ctx) // updates the znode /feature, which exists now that a controller has sent the metadata
	p.failover.Ready()     // the fail-over agent opens the server for clients: now, or after the first contact with a controller
	return nil
}
