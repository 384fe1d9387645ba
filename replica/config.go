package replica

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// Config holds the dependencies and settings of Replicas.
type Config struct {
	BrokerID int32
	// TopicConfig reads a topic's configuration from ZooKeeper. It is called when the topic
	// gets its first log here. It may block.
	TopicConfig func(ctx context.Context, topic string) (*config.Topic, error)
	// InternalTopics are the topics of the coordinators. Clients cannot append to them or delete
	// their records.
	InternalTopics []string
	// RefreshTopicConfig requests that a topic's configuration is read again and passed to the store. It
	// returns at once. Optional.
	RefreshTopicConfig func(topic string)
	// TopicExisted reports whether a topic existed when this process started. If such a topic has no log here, the log may have
	// been lost, whereas a newer topic never had one. TopicExisted must return at once. If it is nil, no log counts as lost.
	TopicExisted func(topic string) bool
	// Peers connects to leaders and to the controller. Without it this broker can lead, as the
	// only replica, but not follow.
	Peers Peers
	// BrokerEpoch returns the epoch of this broker's current registration. It is required
	// together with Peers.
	BrokerEpoch func() int64
	Replication config.Replication
	Sizes       Sizes     // the limits that depend on the host's cores and memory
	Throttles   Throttles // optional
	// MoveRate limits the moves of logs between log directories. Optional.
	MoveRate *quota.Replication
	// Producers is told when producers write to a partition that this broker leads or follows in sync.
	// Background work then gives way to them. Optional.
	Producers *pacing.Producers
	// RemoteStart finds where a follower can begin if older records are only in tiered storage. BeforeTopicDeletion makes sure
	// that the remote segments of a topic will be deleted. Both are nil without tiered storage.
	RemoteStart         RemoteStart
	BeforeTopicDeletion BeforeTopicDeletion
	// ResendRoles asks the controller to send this broker a full LeaderAndIsr request, as after the
	// failure of a log directory. Optional.
	ResendRoles func()
	// LacksTiering reports whether a topic uses tiered storage while this broker has tiered storage off. The broker neither leads
	// nor follows the partitions of such a topic. LacksTiering is called after TopicConfig, and must return at once. Optional.
	LacksTiering func(topic string) bool
	// RemoteReader reads the records that only tiered storage has. It is nil without tiering.
	RemoteReader RemoteReader
	Restore      RestoreGuard // protects logs after the metadata was restored from a backup; optional
	// RecordLosses durably stores reports about lost records. It may block, and may get the same loss again. Optional.
	RecordLosses func(context.Context, []replicastatus.Loss) error
	// OffsetBounds reads the bounds of a broker, or nil if it stores none. Optional.
	OffsetBounds func(ctx context.Context, broker int32) (*replicastatus.OffsetBounds, error)
	// StoreLostTails takes the place of RecordLosses for partitions whose lost last records a mirror will copy again. It lists them in
	// the setting mirrorconfig.TopicLost, and gives the logs time to get that setting. Only a broker with mirrors needs it.
	StoreLostTails func(context.Context, []replicastatus.Loss) error
	Logger         *slog.Logger // nil discards all messages
}

func (cfg *Config) setDefaults() {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Sizes = cfg.Sizes.withDefaults()
	if cfg.MoveRate == nil {
		cfg.MoveRate = unlimited()
	}
	if cfg.StoreLostTails == nil {
		cfg.StoreLostTails = func(context.Context, []replicastatus.Loss) error { return nil }
	}
	if cfg.OffsetBounds == nil {
		cfg.OffsetBounds = func(context.Context, int32) (*replicastatus.OffsetBounds, error) { return nil, nil }
	}
	if cfg.RecordLosses == nil {
		cfg.RecordLosses = func(context.Context, []replicastatus.Loss) error { return nil }
	}
	if cfg.ResendRoles == nil {
		cfg.ResendRoles = func() {}
	}
}
