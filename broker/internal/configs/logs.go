package configs

import (
	"context"
	"math"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// A log normally gets the configuration of its topic. This file makes the exceptions for logs that must keep all their records.

// TopicConfig reads the configuration for a new log of a topic.
func (a *Applier) TopicConfig(ctx context.Context, topic string) (*config.Topic, error) {
	own, err := dynconfig.TopicConfig(ctx, a.zk.Configs, topic)
	if err != nil {
		return nil, err
	}
	return a.effective(topic, own), nil
}

// effective returns the configuration for the logs of a topic. overrides has the topic's own settings.
func (a *Applier) effective(topic string, overrides map[string]string) *config.Topic {
	// The broker refuses a topic that has turned tiered storage on while the broker runs without it. updateRefusal also records that.
	refused := a.updateRefusal(topic, overrides)
	cfg := a.withTieringRules(topic, overrides)
	// After a restore from a backup, a topic is on hold until the operator confirms its settings, which may be out of date.
	onHold := a.cfg.Holds(topic)
	missingInZooKeeper := a.strays.has(topic)
	if !refused && !onHold && !missingInZooKeeper {
		return cfg
	}
	protected := *cfg
	suspendRetention(&protected)
	suspendCompaction(&protected)
	protected.UncleanLeaderElection = false
	// A relay topic loses records in one more way: the relay forwards them, and then deletes them.
	switch {
	case refused || missingInZooKeeper:
		protected.Relay = nil
	case protected.Relay != nil || a.cfg.LostRelay(topic): // it is a relay topic, or was one before the restore
		pauseRelay(&protected)
	}
	return &protected
}

func suspendRetention(cfg *config.Topic) {
	cfg.RetentionMS = -1
	cfg.RetentionBytes = -1
	cfg.LocalRetentionMS = -1
	cfg.LocalRetentionBytes = -1
}

// suspendCompaction stops compaction by an endless lag. It keeps the cleanup policy, because the policy also decides which
// records and which gaps are valid.
func suspendCompaction(cfg *config.Topic) {
	cfg.MinCompactionLagMS = math.MaxInt64
	cfg.MaxCompactionLagMS = math.MaxInt64
}

// pauseRelay makes cfg the configuration of a relay topic whose relay is paused. Two rules of relay topics thus stay in force, even if
// a restore has lost the relay settings: clients may not delete records, and each new record gets the time of its append.
func pauseRelay(cfg *config.Topic) {
	cfg.Relay = relayconfig.Hold(cfg.Relay)
	cfg.MessageTimestampType = config.LogAppendTime // the delay until a record is forwarded must count from its append
}
