package broker

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/health"
	"github.com/gracchus-mq/gracchus/broker/internal/openfiles"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/cluster/losses"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// openDirectories opens the log directories, but not yet their logs.
func (p *parts) openDirectories(context.Context) (err error) {
	files := commitlog.NewSharedFileCache(openfiles.Budget(openfiles.Limit(), p.cfg.Storage.MaxOpenFiles, p.sizes))
	p.budgets.Add(files.Budgets)
	p.store, err = storage.Open(storage.Config{
		Storage:                 p.cfg.Storage,
		ProducerExpiration:      func() time.Duration { return p.settings.Broker().Producers.Expiration },
		ProducerExpirationCheck: p.cfg.Producers.ExpirationCheck,
		VerifyTransactions:      func() bool { return p.settings.Broker().Transactions.Verify },
		// A local producer with an id below this limit may have the same id as batches that a mirror has copied from another
		// cluster. The logs keep those batches out of that producer's state.
		OldProducerIDBound: oldProducerIDLimit(p.settings),
		FileDeleteDelay: func() time.Duration {
			return config.Milliseconds(p.settings.Broker().Log.FileDeleteDelayMS)
		},
		AppendBytes: p.sizes.DirectoryAppendBytes(),
		Workers:     p.sizes.LogWorkers(),
		FileID:      p.env.FileID,
		Compaction:  func() config.Cleaner { return p.sizes.Cleaner(p.settings.Broker().Cleaner) },
		Scrub:       func() config.Scrub { return p.settings.Broker().Scrub },
		Producers:   &p.producers,
	}, p.env.FS, files, p.levels.Logger(storageLogger))
	if err != nil {
		return err
	}
	p.budgets.Add(p.store.Budgets)
	p.store.Monitor.OnAllFailed(p.health.Fail)
	return nil
}

// startLosses opens the store of the reports about lost records, and begins to count them.
func (p *parts) startLosses(ctx context.Context) error {
	p.losses = losses.New(p.zk, p.logger)
	p.lossCounter = losses.NewCounter(p.losses)
	p.zkConnection.OnSession(p.lossCounter.OnSession)
	return p.lossCounter.Start(ctx)
}

// loadLogs opens and recovers the logs. If ZooKeeper's metadata was restored from a backup, loadLogs also compares the logs with
// that metadata, so that the broker deletes no records that the backup does not know.
func (p *parts) loadLogs(ctx context.Context) error {
	p.health.SetLoading(p.store)
	defer p.health.SetLoading(nil)
	if err := p.configs.LoadLogs(ctx); err != nil {
		return err
	}
	return p.review.Check(ctx)
}

// startDirFailureNotices starts the notifications about failed log directories (KIP-112). The controller responds to one by
// sending this broker all its roles again.
//
// The broker also sends a notification, with RequestRoles, when a full disk has space again. The roles then make it create the
// replicas that it could not create before.
func (p *parts) startDirFailureNotices(ctx context.Context) error {
	p.dirFailures = zookeeper.NewDirFailures(p.zk.Brokers, p.id, p.logger)
	p.store.Placement.OnSpaceAvailable(p.dirFailures.RequestRoles)
	return p.dirFailures.Start(ctx)
}

// startReplicas adds the logs as partitions without a role, and starts their maintenance. The
// controller decides about the roles.
func (p *parts) startReplicas(ctx context.Context) (err error) {
	throttles, moveRate := p.newThrottles()
	sizes := replica.Sizes{
		Fetchers:      p.sizes.ReplicaFetchers,
		ResponseBytes: p.sizes.ReplicaResponseBytes(),
		TransferSteps: p.sizes.TransferSteps(),
		Workers:       p.sizes.LogWorkers(),
	}
	p.replicas, err = replica.New(p.tiering.AddTo(replica.Config{
		BrokerID:           p.id,
		TopicConfig:        p.configs.TopicConfig,
		TopicExisted:       p.configs.TopicExisted,
		LacksTiering:       p.configs.LacksTiering,
		Restore:            p.review,
		InternalTopics:     coordinators.InternalTopics(),
		RefreshTopicConfig: p.configs.Watcher().Reload,
		Peers:              p.peers,
		Producers:          &p.producers,
		BrokerEpoch:        p.registration.Epoch,
		Replication:        p.cfg.Replication,
		Sizes:              sizes,
		Throttles:          throttles,
		MoveRate:           moveRate,
		RecordLosses:       p.losses.Record,
		OffsetBounds:       p.offsetBounds,
		StoreLostTails:     p.storeLostTails,
		ResendRoles:        p.dirFailures.RequestRoles,
		Logger:             p.levels.Logger(replicaLogger),
	}), p.store, p.view)
	if err != nil {
		return err
	}
	p.budgets.Add(p.replicas.Budgets)
	setFetchers := func() { p.replicas.SetFetchers(p.settings.Broker().Replication.Fetchers) }
	p.configs.OnBrokerChange(setFetchers)
	setFetchers()
	p.health.Safety = &health.Safety{
		BrokerID: p.id,
		Replicas: p.replicas,
		View:     p.view,
		Topics:   p.zk.Topics,
		Peers:    p.peers,
		Brokers:  p.zk.Brokers,
		Embedded: p.cfg.ZooKeeper.Embedded,
	}
	p.replicas.Subscribe(p.configs.RoleChanged)
	p.configs.OnTieringChange(p.applyTieringChange)
	p.configs.OnBrokerChange(p.store.Scrubber.ApplySettings)
	if err := p.store.Start(ctx); err != nil {
		return err
	}
	return p.replicas.Start(ctx)
}

// newThrottles returns the throttles for replication, and the one for moves between log directories. Their limits follow the
// broker's current settings.
func (p *parts) newThrottles() (replica.Throttles, *quota.Replication) {
	r := &p.cfg.Replication
	window := quota.Window{Samples: r.Samples, Size: r.SampleTime}
	leader := quota.NewReplication(window)
	follower := quota.NewReplication(window)
	moves := quota.NewReplication(quota.Window{Samples: r.MoveSamples, Size: r.MoveSampleTime})
	setLimits := func() {
		limits := p.settings.Broker().Throttles
		leader.SetLimit(limits.Leader)
		follower.SetLimit(limits.Follower)
		moves.SetLimit(limits.Moves)
	}
	p.configs.OnBrokerChange(setLimits)
	setLimits()
	return replica.Throttles{Leader: leader, Follower: follower}, moves
}

// applyTieringChange runs on a broker that has tiered storage off, when a topic begins or ceases to be tiered. Such a broker
// cannot serve a tiered topic.
func (p *parts) applyTieringChange(topic string) {
	if p.configs.LacksTiering(topic) {
		p.replicas.Roles.Withdraw(topic)
	}
	p.dirFailures.RequestRoles() // the controller sends the roles again, and learns which replicas are offline
}
