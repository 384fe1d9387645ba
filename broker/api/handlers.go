package api

import (
	"context"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/tokens"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/state"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/txn"
)

// Each type below handles a set of APIs, and has the parts of the broker that they need. The types are safe for concurrent use.

// groupHandlers serves classic groups, consumer groups and their offsets.
type groupHandlers struct {
	groups    *group.Coordinator
	shares    *group.Shares
	view      *cluster.View
	replicas  *replica.Replicas
	zookeeper ZooKeeperOffsets // the offsets that old clients store in ZooKeeper
	codes     errorCodes

	// fetchSlots limits the OffsetFetch requests that are being handled, so that one processor stays free for Produce and Fetch
	// requests. The server's own limit for each API (Route.MaxConcurrent) is not used, because it would also count requests that
	// wait for ZooKeeper.
	fetchSlots *budget.Slots
}

type streamsGroupHandlers struct {
	groups   *group.Coordinator
	creator  *internalTopicCreator
	codes    errorCodes
	log      *slog.Logger
	refusals loglimit.Limit // limits the log lines about members that are refused because streams groups are off
}

// shareGroupHandlers serves share groups and the share coordinator.
type shareGroupHandlers struct {
	groups     *group.Shares
	states     *state.Client // sends requests to the share coordinators
	view       *cluster.View
	endOffsets func(context.Context, map[protocol.TopicPartition]int64) // fills the map with the high watermarks of its partitions
	gaps       func(context.Context, []protocol.TopicPartition) map[protocol.TopicPartition]record.Gaps
	codes      errorCodes
}

type txnHandlers struct {
	txns            *txn.Coordinator
	groups          *group.Coordinator
	coordinators    *coordinators.Set
	findCoordinator *findCoordinator
	guard           *txnGuard         // makes sure that a partition is in a transaction before it gets the transaction's records
	stalled         *stalledProducers // wakes producers that wait for a group coordinator which is gone
	view            *cluster.View
	replicas        *replica.Replicas
	features        func() feature.Finalized
	settings        *config.Settings
	ids             ProducerIDs
	markerTimeout   time.Duration
	markerWriters   int // how many goroutines may write the markers of one request
	codes           errorCodes

	// idSlots limits the InitProducerId requests that wait for the controller. The route's MaxConcurrent is not used,
	// because it would also count requests that wait for the end of a transaction.
	idSlots *budget.Slots
}

type topicHandlers struct {
	controller     Controller
	topics         Topics
	settings       *config.Settings
	view           *cluster.View
	fromController *fromController // applies the controller's requests; DeleteTopics waits until it is idle
	codes          errorCodes
}

type controllerHandlers struct {
	controller Controller
	view       *cluster.View
	codes      errorCodes
}

// replicaHandlers serves the requests about the offsets and the directories of this broker's replicas.
type replicaHandlers struct {
	replicas *replica.Replicas
	store    *storage.Store
	topics   Topics
	searches budget.Memory // the memory of the ListOffsets requests that wait for tiered storage
	codes    errorCodes
}

type securityHandlers struct {
	acls       ACLs // nil without an authorizer
	tokens     *tokens.Manager
	users      Users
	controller Controller
	catchUp    func(context.Context)
	codes      errorCodes
}

// configHandlers changes quotas, and the configurations of topics, of groups and of this broker.
type configHandlers struct {
	brokerID int32
	view     *cluster.View
	topics   Topics
	brokers  BrokerConfigs
	groups   GroupConfigs
	quotas   ClientQuotas
	shares   *group.Shares
	catchUp  func(context.Context)
	levels   *loglevel.Levels
	faults   *faults.List      // may be nil
	crash    func(user string) // may be nil
	codes    errorCodes
}
