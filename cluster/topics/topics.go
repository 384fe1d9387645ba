// Package topics creates, configures and deletes topics, and adds partitions. It writes the
// topics' znodes, which any broker may do. The controller sees the change, elects leaders,
// and deletes replicas.
//
// It enforces the operator's rules for topics (package topicrules). A "loss" here is a text that says how a change would delete
// records.
//
// Relay topics, tiered topics and the copies of mirrors need further checks. Packages relay, tiering and mirror define their words.
// Package config defines overrides, and package cluster the view.
package topics

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Config is the configuration of a Manager.
type Config struct {
	// Random returns a number from 0 to n-1. It selects the brokers for the first replicas.
	// Default: math/rand.
	Random func(n int) int
	// Internal returns how an internal topic is created, and false for other topics. Optional.
	Internal func(cfg *config.Broker, topic string) (Internal, bool)
	// AllBrokers has the ids of all brokers, including stopped ones. If too few brokers run, stopped ones get the remaining replicas
	// of a new partition. Optional: without it, such a partition is refused, as in Kafka 3.9 with ZooKeeper.
	AllBrokers []int32
	// CheckNewPartitions returns an error if a topic must not be created or expanded now. Optional.
	CheckNewPartitions func(topic string) error
	// FilesIgnoreCase means that the file system of a log directory ignores the case of names.
	FilesIgnoreCase bool
	// LostRelay reports whether a topic was a relay topic, but has lost its relay settings in a restore of the metadata. Optional.
	LostRelay func(topic string) bool
	// CheckOwnStore returns an error if another cluster may keep a topic with this id in the same tiered storage as this
	// cluster. That can happen with a mirror, because a copy has the same topic id as its original.
	CheckOwnStore func(ctx context.Context, topic string, id protocol.TopicID) error
	// Peers sends requests to brokers. The leaders of the partitions must be asked before an existing topic becomes a relay topic, and
	// before a relay topic gets more partitions. Without Peers, both changes are refused, and so are new tiered topics.
	Peers  peer.Sender
	Logger *slog.Logger
}

// Manager changes topics. Their state is in ZooKeeper, not in the Manager. All methods may be called concurrently.
type Manager struct {
	Mirrors *Mirrors // the definitions of the mirrors

	cfg        Config
	zk         *zkmeta.Client
	view       *cluster.View
	settings   *config.Settings
	rules      *dynconfig.TopicRules
	collisions *collisionIndex
	leaders    leaderAsker
	tiering    tieringAsker
	layers     layerReader // reads what topics inherit from each broker

	refusalLines loglimit.Limit // for logRefusal

	mu       sync.Mutex
	creating map[string]bool // the topics that are being created automatically; guarded by mu
}

// New returns a Manager. It fills in the defaults of cfg.
func New(cfg Config, zk *zkmeta.Client, view *cluster.View, settings *config.Settings) (*Manager, error) {
	if zk == nil || view == nil || settings == nil {
		return nil, errors.New("topics: a ZooKeeper client, a view and settings are required")
	}
	if cfg.Random == nil {
		cfg.Random = rand.IntN
	}
	if cfg.CheckNewPartitions == nil {
		cfg.CheckNewPartitions = func(string) error { return nil }
	}
	if cfg.LostRelay == nil {
		cfg.LostRelay = func(string) bool { return false }
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Manager{
		Mirrors:    &Mirrors{zk: zk, settings: settings},
		cfg:        cfg,
		zk:         zk,
		view:       view,
		settings:   settings,
		rules:      dynconfig.NewTopicRules(zk.Configs, settings),
		collisions: newCollisionIndex(zk.Topics.NewList(), cfg.FilesIgnoreCase),
		leaders:    leaderAsker{view: view, peers: cfg.Peers},
		tiering:    tieringAsker{zk: zk, view: view, peers: cfg.Peers},
		layers:     layerReader{configs: zk.Configs, view: view, settings: settings, peers: cfg.Peers},
		creating:   map[string]bool{},
	}, nil
}

// ConfigOp is one change of one configuration value of a topic.
type ConfigOp = dynconfig.Op

// CreateRequest describes a topic to create.
type CreateRequest struct {
	Name              string
	Partitions        int32 // -1: the broker's default
	ReplicationFactor int16 // -1: the broker's default
	// Assignment has the replicas of each partition. If it is set, Partitions and ReplicationFactor
	// are -1. If it is nil, the broker assigns the replicas.
	Assignment map[int32][]int32
	Configs    []ConfigOp       // only their Name and Value are used
	Rights     RelayRights      // authorizes the client if Configs describe a relay topic; nil allows everything
	SourceID   protocol.TopicID // for a mirror's copy: the id of the original, which the copy gets too; otherwise zero
	ByBroker   bool             // the broker needs the topic for its own work, so the rules for topics do not apply
}

// CreateResult describes a created topic, or with validateOnly, the topic that would be
// created.
type CreateResult struct {
	Name              string
	ID                protocol.TopicID // zero with validateOnly
	Partitions        int32
	ReplicationFactor int16
	Configs           map[string]string // the topic's overrides
	Err               error             // wraps a *kerr.Error; its text is the message for the client
}

// CreatePartitionsRequest describes the partitions to add to a topic.
type CreatePartitionsRequest struct {
	Name       string
	Count      int32     // total number of partitions after the request
	Assignment [][]int32 // replicas of the new partitions, in order; if nil, the broker assigns them
	ForMirror  bool      // a mirror sends the request, because the source topic has got more partitions
}

func liveBrokers(s *cluster.Snapshot) []brokerMetadata {
	brokers := make([]brokerMetadata, len(s.Brokers()))
	for i, b := range s.Brokers() {
		brokers[i] = brokerMetadata{id: b.ID, rack: b.Rack, rackNameIsEmpty: b.EmptyRack}
	}
	return brokers
}
