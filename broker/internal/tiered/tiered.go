// Package tiered connects the parts of tiered storage for one broker. Package tiering defines its words.
//
// The broker calls New and AddTo before it creates its replicas, and Start afterwards. To stop, it calls Drain and later Stop.
package tiered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/configs"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/replica/produce"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/tiering"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
	"github.com/gracchus-mq/gracchus/tiering/heartbeat"
	"github.com/gracchus-mq/gracchus/tiering/reader"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Config has the parts of a broker that exist before its replicas.
type Config struct {
	BrokerID  int32
	ClusterID string
	Settings  *config.Settings
	Sizes     sizing.Host
	Env       bucket.Env
	ZooKeeper *zkmeta.Client
	Configs   *configs.Applier
	Logs      *storage.Store
	View      *cluster.View
	Peers     peer.Sender
	Producers *pacing.Producers
	Metrics   *metrics.Registry
	Logger    *slog.Logger
}

// Storage is a broker's tiered storage. If that is off, the broker has a nil *Storage, on which AddTo, Start and Drain do nothing.
type Storage struct {
	Manager *tiering.Manager // uploads segments to the store, and deletes them there

	cfg       Config
	bucket    bucket.Bucket     // the connection to the store
	objects   *objects.Store    // stores segments as objects in the bucket
	catalog   *catalog.Catalog  // knows from the metadata topic which segments the store has
	reader    *reader.Reader    // reads remote segments for fetches
	heartbeat *heartbeat.Writer // refreshes an object which shows that this broker uses the store; nil before Start

	// Start sets these. The catalog's callbacks, ensureMetadataTopic and produceMetadata, use them.
	replicas *replica.Replicas
	topics   *topics.Manager
}

// New checks the settings of the store, and builds the parts that the replicas need. It does not contact the store.
func New(cfg Config) (_ *Storage, err error) {
	s := &Storage{cfg: cfg}
	settings := s.settings()
	if s.bucket, err = bucket.Open(settings.Store, cfg.Env); err != nil {
		return nil, err
	}
	store, err := objects.New(s.bucket, settings.Objects, cfg.Env.FS)
	if err != nil {
		return nil, err
	}
	s.objects = store
	s.catalog = catalog.New(catalog.Config{
		View:        cfg.View,
		Peers:       cfg.Peers,
		Topic:       s.ensureMetadataTopic,
		Produce:     s.produceMetadata,
		ReadTimeout: max(settings.Metadata.Wait, time.Second),
		Logger:      cfg.Logger,
	})
	s.reader = reader.New(reader.Config{
		Store:     store,
		Catalog:   s.catalog,
		Settings:  s.settings,
		Producers: cfg.Producers,
		Logger:    cfg.Logger,
		Limits: reader.Limits{
			MemoryBytes: cmp.Or(settings.MemoryBytes, cfg.Sizes.RemoteReadBytes()),
			Downloads:   cfg.Sizes.Downloads(),
			Processors:  cfg.Sizes.DownloadCores(),
		},
	})
	uploads := cfg.Sizes.Uploads()
	if settings.UploadersGiven { // the user has chosen the number of concurrent uploads
		uploads = settings.Uploaders
	}
	s.Manager = tiering.New(tiering.Config{
		BrokerID:     cfg.BrokerID,
		Settings:     s.settings,
		Store:        store,
		Catalog:      s.catalog,
		View:         cfg.View,
		Producers:    cfg.Producers,
		Topics:       cfg.ZooKeeper.Topics,
		Deletions:    cfg.ZooKeeper.RemoteDeletions,
		ReadFailure:  s.reader.Failure,
		Uploads:      uploads,
		ElectionWait: cfg.Settings.Broker().Replication.ElectionWait,
		Logger:       cfg.Logger,
	})
	return s, nil
}

// Budgets returns the usage of the budgets for reads and uploads.
func (s *Storage) Budgets() []budget.Usage { return append(s.reader.Budgets(), s.Manager.Budgets()...) }

// AddTo adds tiered storage to the configuration of the replicas.
func (s *Storage) AddTo(cfg replica.Config) replica.Config {
	if s != nil {
		cfg.RemoteReader = s.reader
		cfg.RemoteStart = s.Manager.RemoteStart
		cfg.BeforeTopicDeletion = s.Manager.BeforeTopicDeletion
	}
	return cfg
}

// Start starts the uploads, the deletions and the heartbeat. Call it before the controller can make this broker a leader or a
// follower.
func (s *Storage) Start(replicas *replica.Replicas, topicManager *topics.Manager) {
	if s == nil {
		return
	}
	cfg := &s.cfg
	settings := s.settings()
	cfg.Logger.Info("tiered storage is on", "store", s.bucket.String(), "prefix", settings.Objects.KeyPrefix)
	s.replicas = replicas
	s.topics = topicManager
	s.Manager.Start(replicas)
	cfg.Configs.OnTopicChange(s.Manager.TopicChanged)
	cfg.Metrics.Add(s.Manager.WriteMetrics)
	cfg.Metrics.Add(s.reader.WriteMetrics)
	s.heartbeat = heartbeat.NewWriter(heartbeat.Config{
		Bucket:    s.bucket,
		KeyPrefix: settings.Objects.KeyPrefix,
		Cluster:   cfg.ClusterID,
		Broker:    cfg.BrokerID,
		Interval:  settings.TaskInterval,
		Topics:    s.partitionCounts,
		Logger:    cfg.Logger,
	})
	s.heartbeat.Start()
}

// Drain ends the uploads and deletions. They write their metadata through the broker's network server, so call Drain before
// that server begins to stop.
func (s *Storage) Drain(ctx context.Context) error {
	if s == nil {
		return nil
	}
	return s.Manager.Stop(ctx)
}

// Stop ends the reads and the heartbeat, and closes the connections to the store.
func (s *Storage) Stop(ctx context.Context) error {
	defer s.bucket.Close()
	err := errors.Join(s.reader.Stop(ctx), s.catalog.Stop(ctx))
	if s.heartbeat != nil {
		err = errors.Join(err, s.heartbeat.Stop(ctx))
	}
	return err
}

// CheckOwnStore is called before a mirror's copy of a topic becomes tiered. The copy has the same topic id as its original in
// another cluster, so in a shared store the two clusters would delete each other's segments. CheckOwnStore therefore returns an
// error if the store has a heartbeat of another cluster, or already has objects of the topic.
func (s *Storage) CheckOwnStore(ctx context.Context, topic string, id protocol.TopicID) error {
	beats, err := heartbeat.ReadAll(ctx, s.bucket, s.objects.KeyPrefix())
	if err != nil {
		return err
	}
	for _, b := range beats {
		if b.Cluster != s.cfg.ClusterID {
			return fmt.Errorf("%v uses the same store; if that cluster is gone for good, delete the object %s", b, b.Key)
		}
	}
	found, err := s.objects.HasTopic(ctx, topic, id)
	if err != nil {
		return err
	}
	if found {
		return errors.New("the store has segments of this topic already")
	}
	return nil
}

func (s *Storage) settings() *remoteconfig.Config { return s.cfg.Settings.Broker().Remote }

// ensureMetadataTopic creates the metadata topic if it is missing, and returns its id and its number of partitions. The parameter
// user is the tiered partition that needs the topic.
func (s *Storage) ensureMetadataTopic(ctx context.Context, user protocol.TopicPartition) (protocol.TopicID, int32, error) {
	creator := catalog.TopicCreator{
		Settings:  s.settings().Metadata,
		ZooKeeper: s.cfg.ZooKeeper.Topics,
		Topics:    s.topics,
		View:      s.cfg.View,
	}
	return creator.Ensure(ctx, user)
}

// produceMetadata appends a batch to a partition of the metadata topic, on whichever broker leads it.
func (s *Storage) produceMetadata(ctx context.Context, to protocol.TopicPartition, batch []byte) error {
	sender := produce.Sender{BrokerID: s.cfg.BrokerID, View: s.cfg.View, Replicas: s.replicas, Peers: s.cfg.Peers}
	_, err := sender.Send(ctx, to, batch, produce.Options{RemoteMetadata: true})
	return err
}

// partitionCounts returns the partition counts of the tiered topics that have a log here, by topic id. The heartbeat stores them,
// so that a restore from the store knows how many partitions the topics had.
func (s *Storage) partitionCounts() map[string]int32 {
	counts := map[string]int32{}
	view := s.cfg.View.Snapshot()
	for _, log := range s.cfg.Logs.Logs() {
		if id := log.Metadata.TopicID(); log.Tier.Enabled() && !id.IsZero() {
			if topic, ok := view.TopicByID(id); ok {
				counts[id.String()] = int32(len(topic.Partitions))
			} else {
				counts[id.String()] = 0 // unknown, until the controller has told this broker about the topic
			}
		}
	}
	return counts
}
