// Package coordinators registers the coordinators of a broker. This file is the only place that
// lists them. The broker uses the list to create their internal topics, to answer FindCoordinator,
// to pass events to them, and to start and stop them.
//
// The package also ends the transactions that a loss of records has left open (settler.go). Package replica defines an unsettled
// gap, and package txn the inquiries, verdicts and suspects. A partition is "closed" while it has an unsettled gap: it refuses
// transactions. The "findings" are the answers of all coordinators to one inquiry.
package coordinators

import (
	"context"
	"log/slog"
	"strconv"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share/state"
	"github.com/gracchus-mq/gracchus/txn"
)

// Set has the coordinators of one broker. Handlers use the fields for the requests of each one.
type Set struct {
	Groups       *group.Coordinator
	Transactions *txn.Coordinator
	ShareGroups  *group.Shares
	ShareState   *state.Coordinator
	ShareClient  *state.Client // reaches the share coordinator of any key

	settler *settler
	all     []Coordinator // in the order of kinds
}

// kinds lists the coordinators in the order of their start. [Kind] explains the fields. Config.Loads is how many partitions are loaded
// at a time.
var kinds = []Kind{{
	Topic: protocol.ConsumerOffsetsTopic, KeyType: 0, KeyResource: acl.Group,
	budget: "groups", logger: "kafka.coordinator.group.GroupCoordinator",
	topic: func(cfg *config.Broker) topics.Internal {
		return topics.Internal{
			Partitions:        cfg.Offsets.Partitions,
			ReplicationFactor: cfg.Offsets.ReplicationFactor,
			Configs: map[string]string{
				"cleanup.policy":   "compact",
				"compression.type": "producer",
				"segment.bytes":    strconv.Itoa(int(cfg.Offsets.SegmentBytes)),
			},
		}
	},
	build: func(s *Set, d Deps, log coordinator.Log, logger *slog.Logger) (_ coordinator.Service, err error) {
		settings := group.SettingsOf(d.Config, d.Sizes.GroupBytes())
		settings.Env = &group.Environment{
			Cluster:   d.View.Snapshot,
			Features:  d.Features,
			Broker:    d.GroupLimits,
			Group:     d.GroupSettings,
			MayReturn: d.MayReturn,
		}
		s.Groups, err = group.New(group.Config{
			Settings:   settings,
			Loads:      d.Sizes.SpareCores(),
			Partitions: func(ctx context.Context) (int32, error) { return d.PartitionsOf(ctx, protocol.ConsumerOffsetsTopic) },
			Logger:     logger,
		}, log)
		return s.Groups, err
	},
}, {
	Topic: protocol.TransactionStateTopic, KeyType: 1, KeyResource: acl.TransactionalID,
	budget: "transactions", logger: "kafka.coordinator.transaction.TransactionCoordinator", endsTransaction: txn.EndsTransaction,
	topic: func(cfg *config.Broker) topics.Internal {
		return topics.Internal{
			Partitions:        cfg.Transactions.Partitions,
			ReplicationFactor: cfg.Transactions.ReplicationFactor,
			Configs: map[string]string{
				"cleanup.policy":                 "compact",
				"compression.type":               "uncompressed",
				"min.insync.replicas":            strconv.Itoa(int(cfg.Transactions.MinISR)),
				"segment.bytes":                  strconv.Itoa(int(cfg.Transactions.SegmentBytes)),
				"unclean.leader.election.enable": "false",
			},
		}
	},
	build: func(s *Set, d Deps, log coordinator.Log, logger *slog.Logger) (_ coordinator.Service, err error) {
		s.Transactions, err = txn.New(txn.Config{
			Settings:       txn.SettingsOf(d.Config, d.Sizes.TransactionBytes()),
			Loads:          d.Sizes.SpareCores(),
			Connections:    d.Sizes.TransactionConnections(),
			PartitionsOf:   d.PartitionsOf,
			NextProducerID: d.NextProducerID,
			RecordLosses:   d.RecordLosses,
			Logger:         logger,
		}, log, d.View, d.Peers)
		return s.Transactions, err
	},
}, {
	Topic: protocol.ShareGroupStateTopic, KeyType: 2, KeyResource: acl.Cluster, // only brokers may look for this coordinator
	budget: "share_state", logger: "org.apache.kafka.coordinator.share.ShareCoordinatorService",
	topic: func(cfg *config.Broker) topics.Internal {
		s := groupconfig.NewBroker(cfg.GroupProperties).State
		return topics.Internal{Partitions: s.Partitions, ReplicationFactor: s.ReplicationFactor, Configs: map[string]string{
			"cleanup.policy":      "delete", // the coordinator deletes the records that it no longer needs
			"compression.type":    "producer",
			"min.insync.replicas": strconv.Itoa(int(s.MinISR)),
			"retention.ms":        "-1",
			"segment.bytes":       strconv.Itoa(int(s.SegmentBytes)),
			// Kafka does not set the next two. Without them, the broker's defaults for all topics could cause a loss of state.
			"retention.bytes":                "-1",
			"unclean.leader.election.enable": "false",
		}}
	},
	build: func(s *Set, d Deps, log coordinator.Log, logger *slog.Logger) (_ coordinator.Service, err error) {
		s.ShareState, err = state.New(state.Config{
			Settings:     state.SettingsOf(d.GroupLimits.State, d.Sizes.ShareStateBytes()),
			Loads:        d.Sizes.SpareCores(),
			PartitionsOf: d.PartitionsOf,
			TopicIDs:     d.TopicIDs,
			Logger:       logger,
		}, log, d.View)
		if err != nil {
			return nil, err
		}
		s.ShareClient = state.NewClient(state.ClientConfig{
			BrokerID:    d.BrokerID,
			View:        d.View,
			Sender:      d.Peers,
			Timeout:     d.Config.RequestTimeout,
			Logger:      logger,
			CreateTopic: func(ctx context.Context) error { return d.CreateTopic(ctx, protocol.ShareGroupStateTopic) },
		}, s.ShareState)
		s.ShareGroups = group.NewShares(s.Groups, s.ShareClient) // the group coordinator, which is built first, also has the share groups
		return s.ShareState, nil
	},
}}
