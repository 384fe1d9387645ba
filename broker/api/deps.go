package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/losses"
	"github.com/gracchus-mq/gracchus/cluster/tokens"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Deps are the dependencies of the handlers. A field must not be nil unless its comment says "optional", or says what nil means.
type Deps struct {
	BrokerID  int32
	ClusterID string
	Sizes     sizing.Host
	// BrokerEpoch returns the epoch of the broker's current registration.
	BrokerEpoch func() int64
	// Registered is closed after the broker's first registration. It is needed if BrokerEpoch can return −1.
	Registered <-chan struct{}
	// Features returns the features that are on in the cluster.
	Features func() feature.Finalized
	// Failover detects failed brokers, so that a Metadata request can wait for their partitions' new leaders. nil: it never waits.
	Failover *failover.Agent
	// Received records the broker epochs that the controller's latest requests were addressed to. Optional.
	Received *Received

	Settings         *config.Settings
	View             *cluster.View
	MetadataCache    *MetadataCache
	Store            *storage.Store
	Replicas         *replica.Replicas
	Topics           Topics
	Controller       Controller
	ProducerIDs      ProducerIDs
	Coordinators     *coordinators.Set
	ZooKeeperOffsets ZooKeeperOffsets
	Relay            Relay          // nil: DescribeConfigs has no reports on relay topics
	Mirrors          Mirrors        // nil: DescribeConfigs has no reports on mirrors
	Tiering          Tiering        // nil if tiered storage is off
	Shares           *share.Manager // nil: ShareFetch and ShareAcknowledge are refused
	Users            Users
	BrokerConfigs    BrokerConfigs
	ClientQuotas     ClientQuotas
	GroupConfigs     GroupConfigs
	// GroupLimits has the broker's settings for consumer groups and share groups. nil takes them from Settings.
	GroupLimits *groupconfig.Broker
	// CatchUp waits until this broker has applied the configurations that it has written to ZooKeeper, so that a client sees its
	// own change in its next request. nil: handlers do not wait.
	CatchUp func(context.Context)
	Tokens  *tokens.Manager // nil if there are no delegation tokens
	ACLs    ACLs            // nil without an authorizer
	// EndOffsets fills in the map with the high watermarks of the partitions that are its keys, whichever brokers lead them. nil: no
	// lag is reported for share groups.
	EndOffsets func(context.Context, map[protocol.TopicPartition]int64)
	// Gaps returns the gaps of partitions, as far as their leaders report them. It may be nil.
	Gaps func(context.Context, []protocol.TopicPartition) map[protocol.TopicPartition]record.Gaps
	// ZooKeeperLost reports whether the broker has no connection to ZooKeeper. Optional.
	ZooKeeperLost func() bool
	Evictions     Evictions // nil: no other broker replaces this one while it runs
	// RestoredTopics says why topics are held back after the cluster's metadata was restored from a backup. Optional.
	RestoredTopics func(ctx context.Context, topics []string) map[string]diagnose.RestoredTopic
	// RestoreProblems returns the problems that the operator must resolve after such a restore. Optional.
	RestoreProblems func() []diagnose.Problem
	Reporter        Reporter // nil: DescribeConfigs has no reports on the broker
	// Losses has the reports about lost records, and CountLosses returns about how many there are. Both or none may be nil.
	Losses      *losses.Store
	CountLosses func() int
	// Faults has the faults that tests have ordered. nil: the broker allows none.
	Faults *faults.List
	// Crash ends the process for a client that orders this fault. nil: the broker shares its process with another program.
	Crash func(user string)
	// Fetch has the limits of fetch sessions and of fetches that wait.
	Fetch fetch.Config
	// FetchWorkBytes is the memory for large fetches while their handlers run. Clients and followers each have this much.
	FetchWorkBytes int64
	// RemoteSearchBytes is the memory for ListOffsets requests that wait for tiered storage.
	RemoteSearchBytes int64
	// OwnLogins returns the principals under which this broker logs in at other brokers. To find out, it asks another broker.
	// Optional.
	OwnLogins func(context.Context) []accessstatus.Login
	// EffectiveSettings returns the values in force of the settings whose defaults depend on the size of the host, by
	// name. Optional.
	EffectiveSettings func() map[string]int64
	// AddBudgets registers a function that reports how much of their memory limits the handlers use. Optional.
	AddBudgets func(func() []budget.Usage)
	Audit      *audit.Log        // gets the changes that requests make; optional
	Metrics    *metrics.Registry // optional
	Logger     *slog.Logger      // optional
	Levels     *loglevel.Levels  // the loggers whose levels clients can change; nil: none
}

func (d *Deps) validate() error {
	hasBroker := d.BrokerEpoch != nil && d.Features != nil && d.Settings != nil
	hasCluster := d.View != nil && d.MetadataCache != nil && d.Controller != nil
	hasPartitions := d.Store != nil && d.Replicas != nil && d.Topics != nil
	hasCoordination := d.ProducerIDs != nil && d.Coordinators != nil && d.ZooKeeperOffsets != nil
	hasAdmin := d.Users != nil && d.BrokerConfigs != nil && d.ClientQuotas != nil && d.GroupConfigs != nil
	if hasBroker && hasCluster && hasPartitions && hasCoordination && hasAdmin {
		return nil
	}
	return errors.New("api: a dependency is missing")
}

func (d *Deps) setDefaults() {
	d.Logger = cmp.Or(d.Logger, slog.New(slog.DiscardHandler))
	if d.Levels == nil {
		d.Levels = loglevel.New(d.Logger.Handler())
	}
	if d.CatchUp == nil {
		d.CatchUp = func(context.Context) {}
	}
	if d.GroupLimits == nil {
		d.GroupLimits = groupconfig.NewBroker(d.Settings.Broker().GroupProperties)
	}
}

// The following interfaces let tests run without ZooKeeper. Each comment ends with the type that a real broker uses.

// Topics makes, changes and deletes topics: *topics.Manager.
type Topics interface {
	Create(ctx context.Context, requests []topics.CreateRequest, timeout time.Duration, validateOnly bool) []topics.CreateResult
	AutoCreate(ctx context.Context, name string) error
	Delete(ctx context.Context, names []string, timeout time.Duration) []error
	CreatePartitions(ctx context.Context, requests []topics.CreatePartitionsRequest, timeout time.Duration, validateOnly bool) []error
	CheckTrim(ctx context.Context, names []string) []error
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
	OwnSettings(ctx context.Context, groups []string) ([]zkmeta.ConfigEntry, error) // the values that are set for each group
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
	Deletions(ctx context.Context) ([]replicastatus.Deletion, error)
	ReleaseFromDeletions(ctx context.Context, broker int32) ([]replicastatus.Deletion, error)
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
