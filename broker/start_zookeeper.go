package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/broker/internal/configs"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/internal/startup"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// startZooKeeper starts the embedded ZooKeeper, unless another one is configured.
func (p *parts) startZooKeeper(ctx context.Context) error {
	p.zkConnection = zookeeper.NewConnection(zookeeper.Config{
		Settings:      p.cfg.ZooKeeper,
		JAASFile:      p.cfg.JVM.Properties[jvm.LoginFile],
		Dirs:          p.store,
		Env:           p.env,
		ServerLogger:  p.levels.Logger(embeddedZooKeeperLogger),
		SessionLogger: p.levels.Logger(sessionLogger),
		Failed:        p.health.Fail,
	})
	return p.zkConnection.StartEmbedded(ctx)
}

func (p *parts) startSession(ctx context.Context) error {
	if err := p.zkConnection.StartSession(ctx); err != nil {
		return err
	}
	p.zk = p.zkConnection.Client()
	p.registration = zookeeper.NewRegistration(p.zkConnection)
	return nil
}

// identify determines the broker id and the cluster id, and writes them to the log directories. It also opens p.review.
func (p *parts) identify(ctx context.Context) error {
	identity, err := p.zkConnection.Identify(ctx, p.cfg)
	if err != nil {
		return err
	}
	p.id = identity.BrokerID
	p.clusterID = identity.ClusterID
	p.settings.SetBrokerID(p.id)
	dirsAreNew := p.store.Directories.Meta().ClusterID == "" // p.store.Identify, below, writes the cluster id to new directories
	// If this broker lacks an expected log, the review concludes that the partition may have moved to another broker since the backup.
	// That conclusion would be wrong if there is no other broker, or if the directories are new and so have no logs at all.
	expectLogs := !p.zkConnection.IsAlone() && !dirsAreNew
	p.review, err = review.Open(ctx, review.Config{
		BrokerID:    p.id,
		ExpectLogs:  expectLogs,
		Settings:    p.settings,
		Store:       p.store,
		Logger:      p.logger,
		IsInternal:  coordinators.IsInternalTopic,
		ShareTopics: group.ShareTopicsOf,
	}, p.zk)
	if err != nil {
		return err
	}
	return p.store.Identify(p.id, p.clusterID)
}

// startConfigs reads the dynamic configurations, and then watches them for changes. It runs before the logs are opened,
// because they need these configurations.
func (p *parts) startConfigs(ctx context.Context) (err error) {
	// The SCRAM users are written straight to ZooKeeper. There may be no controller yet, because brokers may need these
	// users to authenticate to each other.
	if err := startup.SetUsers(ctx, users.New(p.zk.Configs.Offline()), p.cfg.SCRAMUsers); err != nil {
		return err
	}
	p.configs, err = configs.New(configs.Config{
		BrokerID:        p.id,
		ClusterID:       p.clusterID,
		Settings:        p.settings,
		Store:           p.store,
		Migrate:         p.migrateMirrors,
		ChangeListeners: p.listeners.Change,
		Holds:           p.review.IsOnHold,
		LostRelay:       p.review.LostRelay,
		Logger:          p.logger,
		WatcherLogger:   p.levels.Logger(configLogger),
	}, p.zk)
	if err != nil {
		return err
	}
	p.zkConnection.OnSession(p.configs.Watcher().OnSession)
	p.zkConnection.OnSession(p.configs.Groups().Watcher.OnSession)
	if err := p.configs.Start(ctx); err != nil {
		return err
	}
	// Tell the settings that the listeners are about to open, which freezes the properties that an open listener cannot change.
	// From here on, p.cfg includes the dynamic configuration.
	p.cfg = p.settings.OpenListeners()
	return nil
}

func (p *parts) startFeatures(ctx context.Context) error {
	p.features = zookeeper.NewFeatures(p.zkConnection, p.id)
	return p.features.Start(ctx)
}

// openGenerations prepares the check for log directories that were replaced by an older copy, such as a disk snapshot. It compares a
// counter in each directory, its generation, with one in ZooKeeper. A broker that no other can join skips it, because its ZooKeeper is
// in the same directories.
func (p *parts) openGenerations(ctx context.Context) (err error) {
	if !p.zkConnection.IsAlone() {
		p.generations, err = zookeeper.OpenGenerations(ctx, p.zk.Brokers, p.id, p.store, p.logger)
	}
	return err
}

func (p *parts) startGenerations(context.Context) error {
	if p.generations != nil {
		p.generations.Start()
	}
	return nil
}

// offsetBounds returns the bounds that a broker has stored with its generations, or nil.
func (p *parts) offsetBounds(ctx context.Context, broker int32) (*replicastatus.OffsetBounds, error) {
	stored, err := p.zk.Brokers.Generations(ctx, broker)
	return stored.Bounds, err
}

func (p *parts) register(ctx context.Context) error {
	_, endpoints := p.listeners.Current()
	return p.registration.Start(ctx, zkmeta.BrokerRegistration{
		ID:              p.id,
		Endpoints:       listener.Registered(endpoints),
		Rack:            p.cfg.Rack,
		EmptyRack:       p.cfg.EmptyRack,
		JMXPort:         -1, // none
		Features:        zookeeper.SupportedFeatures(),
		MetadataInParts: true,                      // the controller may split the partitions' states over several UpdateMetadata requests
		LogsInDoubt:     p.store.Doubts.MayExist(), // some logs may have lost records
	})
}
