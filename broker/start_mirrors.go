package broker

import (
	"context"
	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// newMirrors builds the manager of mirrors, which tracks at once which partitions this broker leads. startMirrors starts its work
// later.
func newMirrors(p *parts) *mirror.Manager {
	var store *acls.Store // nil if the broker has no ACLs
	if p.authorizer != nil {
		store = p.authorizer.acls
	}
	m := mirror.New(mirror.Config{
		BrokerID:            p.id,
		ClusterID:           p.clusterID,
		Settings:            p.settings,
		MemoryBytes:         p.sizes.MirrorBytes(),
		Dial:                p.env.Dial,
		Producers:           &p.producers,
		Features:            p.features.Finalized,
		Reload:              p.configs.Watcher().Reload,
		ZooKeeper:           p.zk,
		View:                p.view,
		Peers:               p.peers,
		Controller:          p.controller,
		Topics:              p.topics,
		Replicas:            p.replicas,
		Groups:              p.coordinators.Groups,
		ShareState:          p.coordinators.ShareState,
		Logger:              p.levels.Logger(mirrorLogger),
		ACLs:                store,
		Queues:              p.coordinators.ShareGroups,
		GroupConfigs:        p.configs.Groups(),
		CreateInternalTopic: p.createInternalTopic,
	})
	p.budgets.Add(m.Budgets)
	p.configs.OnTopicChange(m.TopicChanged)
	return m
}

func (p *parts) migrateMirrors(ctx context.Context) error {
	return mirror.Migrate(ctx, p.zk, p.store.Directories, p.levels.Logger(mirrorLogger))
}

func (p *parts) startMirrors(context.Context) error {
	p.configs.OnBrokerChange(p.mirrors.SettingsChanged)
	p.mirrors.SettingsChanged()
	p.mirrors.Start()
	return nil
}

// oldProducerIDLimit returns a function that reads the current value of gracchus.mirror.producer.ids.before. All producer ids that
// the cluster had handed out before its first mirror are below it. A producer with such an id may share it with one in copied batches.
func oldProducerIDLimit(settings *config.Settings) func() int64 {
	return func() int64 { return mirrorconfig.OldProducerIDBound(settings.Broker().Mirrors) }
}

// storeLostTails records that copies may have lost their last records in an election, so that the mirror copies those again. It uses no
// manager, because elections can need it before the mirrors have started.
func (p *parts) storeLostTails(ctx context.Context, losses []replicastatus.Loss) error {
	if err := mirror.StoreLostTails(ctx, p.zk.Configs, losses); err != nil {
		return err
	}
	p.configs.Watcher().CatchUp(ctx) // the losses are stored in a topic setting, which the logs must get
	return nil
}
