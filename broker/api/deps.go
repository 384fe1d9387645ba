package api

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/admin/report"
	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/relaystatus"
	"github.com/gracchus-mq/gracchus/protocol/tierstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// These interfaces are implemented by types that need ZooKeeper. Tests implement them without it.

// Topics makes, changes and deletes topics: *topics.Manager.
type Topics interface {
	Create(ctx context.Context, requests []topics.CreateRequest, timeout time.Duration, validateOnly bool) []topics.CreateResult
	AutoCreate(ctx context.Context, name string) error
	Delete(ctx context.Context, names []string, timeout time.Duration) []error
	CreatePartitions(ctx context.Context, requests []topics.CreatePartitionsRequest, timeout time.Duration, validateOnly bool) []error
	Configs(ctx context.Context, topics []string) ([]zkmeta.ConfigEntry, error)
	AlterConfigs(ctx context.Context, topic string, values []topics.ConfigOp, rights topics.RelayRights, validateOnly bool) error
	IncrementalAlterConfigs(ctx context.Context, topic string, ops []topics.ConfigOp, rights topics.RelayRights, validateOnly bool) error
}

// Tiering reports on the partitions of tiered topics: *tiering.Manager.
type Tiering interface {
	Status(topic string) []tierstatus.Partition
}

// Relay reports on the partitions of relay topics: *relay.Relay.
type Relay interface {
	Status(ctx context.Context, topic string) []relaystatus.Partition
}

// Reporter writes the broker's reports about itself: *reporter.Reporter.
type Reporter interface {
	Report(q report.Query, mayDescribe func(acl.ResourceType, string) bool) any
}

// BrokerConfigs changes the dynamic configurations of brokers: *dynconfig.BrokerConfigs.
type BrokerConfigs interface {
	Alter(ctx context.Context, forAll bool, values []dynconfig.Op, validateOnly bool) error
	IncrementalAlter(ctx context.Context, forAll bool, ops []dynconfig.Op, validateOnly bool) error
}

// GroupConfigs reads and changes the settings of groups: *dynconfig.GroupConfigs.
type GroupConfigs interface {
	Groups(ctx context.Context) ([]string, error)
	Own(ctx context.Context, groups []string) ([]zkmeta.ConfigEntry, error)
	Alter(ctx context.Context, group string, values []dynconfig.Op, rights dynconfig.DeadLetterRights, validateOnly bool) error
	IncrementalAlter(ctx context.Context, group string, ops []dynconfig.Op, rights dynconfig.DeadLetterRights, validateOnly bool) error
}

// ClientQuotas reads and changes the quotas of clients: *dynconfig.ClientQuotas.
type ClientQuotas interface {
	Describe(ctx context.Context, filter *dynconfig.QuotaFilter) ([]dynconfig.EntityQuotas, error)
	Alter(ctx context.Context, entity []zkmeta.EntityPart, ops []dynconfig.QuotaOp, validateOnly bool) error
}

// Controller is the controller on this broker, active or not: *controller.Controller.
type Controller interface {
	Active() (epoch int32, active bool)
	AllocateProducerIDs(ctx context.Context, brokerID int32, brokerEpoch int64) (first int64, length int32, err error)
	AlterPartition(ctx context.Context, broker int32, brokerEpoch int64, changes []controller.ISRChange) ([]controller.ISRResult, error)
	ControlledShutdown(ctx context.Context, broker int32, brokerEpoch int64) ([]protocol.TopicPartition, error)
	ElectLeaders(ctx context.Context, unclean bool, partitions []protocol.TopicPartition) ([]controller.ElectionResult, error)
	Reassign(ctx context.Context, requests []controller.Reassignment) ([]error, error)
	Reassignments(ctx context.Context, only []protocol.TopicPartition) ([]controller.RunningReassignment, error)
}

// Users reads and changes the SCRAM credentials of users: *users.Manager.
type Users interface {
	All(ctx context.Context) ([]users.User, error)
	Describe(ctx context.Context, names []string) ([]users.User, error)
	Alter(ctx context.Context, changes []users.Change) []users.Result
}

// ZooKeeperOffsets stores the offsets that old consumers keep in ZooKeeper: *zkmeta.Offsets.
type ZooKeeperOffsets interface {
	ConsumerOffsets(ctx context.Context, group string, list []zkmeta.ConsumerOffset)
	SetConsumerOffsets(ctx context.Context, group string, list []zkmeta.ConsumerOffset)
}

// ACLs reads and changes ACLs: *acls.Store.
type ACLs interface {
	Snapshot() *acl.Snapshot
	Create(ctx context.Context, bindings []acl.Binding) []error
	Delete(ctx context.Context, filters []acl.Filter) ([][]acls.Deleted, error)
}

// ProducerIDs hands out producer ids: *producerid.Allocator.
type ProducerIDs interface {
	Next(ctx context.Context) (int64, error)
}
