package broker

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	replicaproduce "github.com/gracchus-mq/gracchus/replica/produce"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/tiering"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
	"github.com/gracchus-mq/gracchus/tiering/reader"
)

// tieredStorage has the parts of tiered storage.
type tieredStorage struct {
	store   *objects.Store
	catalog *catalog.Catalog
	reader  *reader.Reader
	manager *tiering.Manager
}

// buildTiering checks the settings of the store, and builds the parts that the replicas need. It does not contact the store.
func (p *parts) buildTiering(context.Context) error {
	cfg := p.cfg.Remote
	if cfg == nil {
		return nil
	}
	b, err := bucket.Open(cfg.Store, bucket.Env{FS: p.env.FS, Dial: p.env.Dial})
	if err != nil {
		return err
	}
	t := &tieredStorage{}
	if t.store, err = objects.New(b, cfg.Objects, p.env.FS); err != nil {
		return err
	}
	logger := p.levels.Logger(tieringLogger)
	settings := func() *remoteconfig.Config { return p.settings.Broker().Remote }
	t.catalog = catalog.New(catalog.Config{
		View: p.view, Peers: p.peers, Topic: p.remoteMetadataTopic, Produce: p.produceRemoteMetadata,
		ReadTimeout: max(cfg.Metadata.Wait, time.Second), Logger: logger,
	})
	t.reader = reader.New(reader.Config{Store: t.store, Catalog: t.catalog, MemoryBytes: cfg.MemoryBytes, Settings: settings, Logger: logger})
	t.manager = tiering.New(tiering.Config{
		BrokerID: p.id, Settings: settings, Store: t.store, Catalog: t.catalog, View: p.view,
		Topics: p.zk.Topics, Deletions: p.zk.RemoteDeletions, ReadFailure: t.reader.Failure, Logger: logger,
	})
	p.tiering = t
	logger.Info("tiered storage is on", "store", b.String(), "prefix", cfg.Objects.KeyPrefix)
	return nil
}

func (p *parts) remoteMetadataTopic(ctx context.Context, user protocol.TopicPartition) (protocol.TopicID, int32, error) {
	return catalog.TopicCreator{Settings: p.cfg.Remote.Metadata, ZooKeeper: p.zk.Topics, Topics: p.topics, View: p.view}.Ensure(ctx, user)
}

func (p *parts) produceRemoteMetadata(ctx context.Context, to protocol.TopicPartition, batch []byte) error {
	sender := replicaproduce.Sender{BrokerID: p.id, View: p.view, Replicas: p.replicas, Peers: p.peers}
	_, err := sender.Send(ctx, to, batch, replicaproduce.Options{})
	return err
}

// withTiering adds tiered storage to the configuration of the replicas.
func (p *parts) withTiering(cfg replica.Config) replica.Config {
	if t := p.tiering; t != nil {
		cfg.RemoteReader, cfg.RemoteStart, cfg.BeforeTopicDeletion = t.reader, t.manager.RemoteStart, t.manager.BeforeTopicDeletion
	}
	return cfg
}

// startTiering starts the copies and deletions.
func (p *parts) startTiering(context.Context) error {
	if t := p.tiering; t != nil {
		t.manager.Start(p.replicas)
		p.configs.OnTopicChange(t.manager.TopicChanged)
		p.metrics.Add(t.manager.WriteMetrics)
		p.metrics.Add(t.reader.WriteMetrics)
	}
	return nil
}

// drainTiering ends the copies and deletions before the server, which they need for their metadata.
func (p *parts) drainTiering(ctx context.Context) error {
	if p.tiering == nil {
		return nil
	}
	return p.tiering.manager.Stop(ctx)
}

// Stop ends the reads, and closes the connections to the store.
func (t *tieredStorage) Stop(ctx context.Context) error {
	defer t.store.Bucket().Close()
	return errors.Join(t.reader.Stop(ctx), t.catalog.Stop(ctx))
}
