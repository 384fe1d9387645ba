package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/tokens"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/txn"
)

// Deps are the dependencies of the handlers. Metrics and Logger may be nil.
type Deps struct {
	BrokerID  int32
	ClusterID string
	// BrokerEpoch returns the epoch of the broker's current registration.
	BrokerEpoch func() int64
	// Features returns the features that are on in the cluster.
	Features func() feature.Finalized

	Settings         *config.Settings
	View             *cluster.View
	Store            *storage.Store
	Replicas         *replica.Replicas
	Topics           Topics
	Controller       Controller
	ProducerIDs      ProducerIDs
	Coordinators     *coordinators.Set
	ZooKeeperOffsets ZooKeeperOffsets
	Relay            Relay          // nil: DescribeConfigs has no reports on relay topics
	Shares           *share.Manager // nil: ShareFetch and ShareAcknowledge are refused
	Users            Users
	BrokerConfigs    BrokerConfigs
	ClientQuotas     ClientQuotas
	GroupConfigs     GroupConfigs
	// GroupLimits has the broker's settings for consumer groups and share groups. nil takes them from Settings.
	GroupLimits *groupconfig.Broker
	// GroupSettings returns the settings of one group. nil gives each group the broker's defaults.
	GroupSettings groupconfig.Lookup
	// CatchUp waits until this broker has applied the configurations that it has written to ZooKeeper.
	// Clients that change something then see it with their next request. nil does not wait.
	CatchUp func(context.Context)
	Tokens  *tokens.Manager // nil if there are no delegation tokens
	ACLs    ACLs            // nil without an authorizer
	// EndOffsets sets the high watermarks of partitions on any broker. nil: share groups have no lag.
	EndOffsets func(context.Context, map[protocol.TopicPartition]int64)
	// ZooKeeperLost reports whether the broker has no connection to ZooKeeper. Optional.
	ZooKeeperLost func() bool
	// RestoredTopics says why topics wait after a restore. Optional.
	RestoredTopics func(ctx context.Context, topics []string) map[string]diagnose.RestoredTopic
	// RestoreProblems returns what waits for the operator after a restore. Optional.
	RestoreProblems func() []diagnose.Problem
	Reporter        Reporter // nil: DescribeConfigs has no reports on the broker
	Metrics         *metrics.Registry
	Logger          *slog.Logger
	Levels          *loglevel.Levels // the loggers whose levels clients can change; nil: none
}

func (d *Deps) validate() error {
	if d.BrokerEpoch == nil || d.Features == nil || d.Settings == nil || d.View == nil || d.Store == nil ||
		d.Replicas == nil || d.Topics == nil || d.Controller == nil || d.ProducerIDs == nil || d.Coordinators == nil ||
		d.ZooKeeperOffsets == nil || d.Users == nil ||
		d.BrokerConfigs == nil || d.ClientQuotas == nil || d.GroupConfigs == nil {
		return errors.New("api: a dependency is missing")
	}
	return nil
}

// Routes returns the API keys and versions that the broker supports, with their handlers. The
// lowest versions are those of Kafka 3.9, and the highest ones those of Kafka 4.3.
func Routes(d Deps) ([]server.Route, error) {
	if err := d.validate(); err != nil {
		return nil, err
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	if d.Levels == nil {
		d.Levels = loglevel.New(d.Logger.Handler())
	}
	if d.CatchUp == nil {
		d.CatchUp = func(context.Context) {}
	}
	if d.GroupLimits == nil {
		d.GroupLimits = groupconfig.NewBroker(d.Settings.Broker().GroupProperties)
	}
	if d.GroupSettings == nil {
		d.GroupSettings = groupconfig.Fixed(&d.GroupLimits.Defaults)
	}
	codes := codes{log: d.Logger}
	sessions, err := fetch.New(int(d.Settings.Broker().Fetch.MaxSessions), d.Replicas)
	if err != nil {
		return nil, err
	}
	if d.Metrics != nil {
		d.Metrics.Add(sessions.WriteMetrics)
	}
	versions := &apiVersions{features: d.Features}
	from := &fromController{brokerEpoch: d.BrokerEpoch}

	groups, txns := d.Coordinators.Groups, d.Coordinators.Transactions
	timeout := d.Settings.Broker().RequestTimeout
	addRetry := txn.AddRetry{Backoff: d.GroupLimits.AddPartitionsBackoff, Max: d.GroupLimits.AddPartitionsBackoffMax}
	guard := &txnGuard{verifier: txn.NewVerifier(d.BrokerID, txns, addRetry), features: d.Features}
	produceHandler := &produce{view: d.View, replicas: d.Replicas, guard: guard, codes: codes}
	fetchHandler := newFetchRecords(&d, sessions, codes)
	shareHandler := &shareRecords{shares: d.Shares, view: d.View, settings: d.Settings, codes: codes}
	creator := &autoCreator{topics: d.Topics, view: d.View}
	metadataHandler := &metadata{clusterID: d.ClusterID, view: d.View, settings: d.Settings, creator: creator, codes: codes}
	listOffsetsHandler := &listOffsets{replicas: d.Replicas, codes: codes}
	epochHandler := &offsetForLeaderEpoch{replicas: d.Replicas, codes: codes}
	clusterHandler := &describeCluster{clusterID: d.ClusterID, view: d.View}
	pagesHandler := &describeTopicPartitions{view: d.View, maxPartitions: maxPagePartitions(d.Settings)}

	findHandler := &findCoordinator{view: d.View, coordinators: d.Coordinators, creator: creator, log: d.Logger}

	createHandler := &createTopics{controller: d.Controller, topics: d.Topics, settings: d.Settings, codes: codes}
	deleteHandler := &deleteTopics{controller: d.Controller, topics: d.Topics, settings: d.Settings, view: d.View, from: from, codes: codes}
	expandHandler := &createPartitions{controller: d.Controller, topics: d.Topics, codes: codes}
	electHandler := &electLeaders{controller: d.Controller, view: d.View, codes: codes}
	reassignHandler := &alterPartitionReassignments{controller: d.Controller, codes: codes}
	reassignmentsHandler := &listPartitionReassignments{controller: d.Controller, codes: codes}
	deleteRecordsHandler := &deleteRecords{replicas: d.Replicas, codes: codes}
	configsHandler := &describeConfigs{brokerID: d.BrokerID, relay: d.Relay, shares: d.Shares, view: d.View, settings: d.Settings, topics: d.Topics, levels: d.Levels, restoreProblems: d.RestoreProblems, codes: codes,
		groups: d.GroupConfigs, groupLimits: d.GroupLimits, restoredTopics: d.RestoredTopics, reporter: d.Reporter, zooKeeperLost: d.ZooKeeperLost}
	resourcesHandler := &listConfigResources{view: d.View, groups: d.GroupConfigs, codes: codes}
	changer := configChanger{brokerID: d.BrokerID, view: d.View, topics: d.Topics, brokers: d.BrokerConfigs, groups: d.GroupConfigs, shares: d.Coordinators.ShareGroups, catchUp: d.CatchUp, levels: d.Levels}
	alterHandler := &alterConfigs{changer, codes}
	incrementalHandler := &incrementalAlterConfigs{changer, codes}
	describeQuotasHandler := &describeClientQuotas{quotas: d.ClientQuotas, codes: codes}
	alterQuotasHandler := &alterClientQuotas{quotas: d.ClientQuotas, catchUp: d.CatchUp, codes: codes}
	describeUsersHandler := &describeUserScramCredentials{users: d.Users, codes: codes}
	alterUsersHandler := &alterUserScramCredentials{controller: d.Controller, users: d.Users, catchUp: d.CatchUp, codes: codes}
	createTokenHandler := &createDelegationToken{tokens: d.Tokens, codes: codes}
	renewTokenHandler := &renewDelegationToken{tokens: d.Tokens, codes: codes}
	expireTokenHandler := &expireDelegationToken{tokens: d.Tokens, codes: codes}
	describeTokenHandler := &describeDelegationToken{tokens: d.Tokens, codes: codes}
	dirsHandler := &describeLogDirs{dirs: d.Store, codes: codes}
	moveHandler := &alterReplicaLogDirs{replicas: d.Replicas, codes: codes}

	zkOffsets := zookeeperOffsets{store: d.ZooKeeperOffsets, view: d.View, groups: groups, codes: codes}
	joinHandler := &joinGroup{groups: groups, codes: codes}
	syncHandler := &syncGroup{groups: groups, codes: codes}
	heartbeatHandler := &heartbeat{groups: groups, codes: codes}
	leaveHandler := &leaveGroup{groups: groups, codes: codes}
	offsetCommitHandler := &offsetCommit{view: d.View, groups: groups, zookeeper: zkOffsets, codes: codes}
	offsetFetchHandler := newOffsetFetch(d.View, groups, zkOffsets, codes)
	offsetDeleteHandler := &offsetDelete{view: d.View, groups: groups, codes: codes}
	consumerHeartbeatHandler := &consumerGroupHeartbeat{groups: groups, codes: codes}
	consumerDescribeHandler := &consumerGroupDescribe{groups: groups, codes: codes}
	listGroupsHandler := &listGroups{groups: groups, codes: codes}
	describeGroupsHandler := &describeGroups{groups: groups, codes: codes}
	deleteGroupsHandler := &deleteGroups{groups: groups, shares: d.Coordinators.ShareGroups, codes: codes}

	addPartitionsHandler := &addPartitionsToTxn{txns: txns, view: d.View, codes: codes}
	addOffsetsHandler := &addOffsetsToTxn{txns: txns, groups: groups, find: findHandler, codes: codes}
	endTxnHandler := &endTxn{txns: txns, features: d.Features, codes: codes}
	txnCommitHandler := &txnOffsetCommit{view: d.View, groups: groups, replicas: d.Replicas, guard: guard, codes: codes}
	listTxnsHandler := &listTransactions{txns: txns, codes: codes}
	describeTxnsHandler := &describeTransactions{txns: txns, codes: codes}
	producersHandler := &describeProducers{view: d.View, replicas: d.Replicas, codes: codes}
	markersHandler := &writeTxnMarkers{replicas: d.Replicas, coordinators: d.Coordinators, timeout: timeout, codes: codes}

	featuresHandler := &updateFeatures{controller: d.Controller, codes: codes}

	describeACLsHandler := &describeACLs{acls: d.ACLs}
	createACLsHandler := &createACLs{acls: d.ACLs, codes: codes}
	deleteACLsHandler := &deleteACLs{acls: d.ACLs, codes: codes}

	leaderHandler := &leaderAndISR{from: from, replicas: d.Replicas, codes: codes, refusals: refusalLog{log: d.Logger}}
	updateHandler := &updateMetadata{from: from, view: d.View, replicas: d.Replicas, coordinators: d.Coordinators, codes: codes}
	stopHandler := &stopReplica{from: from, replicas: d.Replicas, codes: codes, refusals: refusalLog{log: d.Logger}}
	allocateHandler := &allocateProducerIDs{controller: d.Controller, codes: codes}
	alterISRHandler := &alterPartition{controller: d.Controller, view: d.View, codes: codes}
	shutdownHandler := &controlledShutdown{controller: d.Controller, codes: codes}

	// Requests that only compute leave one processor to produce and fetch requests. Otherwise these
	// wait for the time slices of the others: 100 ms with two processors, instead of 15 to 30.
	// Requests in the second group may wait for ZooKeeper, for new topics (Metadata can create them)
	// or for other replicas.
	computing, waiting := max(runtime.GOMAXPROCS(0)-1, 1), 16
	configsHandler.semaphore = make(chan struct{}, computing)
	initHandler := newInitProducerID(d.ProducerIDs, txns, codes, waiting)
	routes := []server.Route{
		// Records.
		{Key: protocol.Produce, Min: 0, Max: 13, Overlap: true, OwnResponseBudget: true, Handle: produceHandler.handle,
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Write), acl.TransactionalID: acl.SetOf(acl.Write), acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.Fetch, Min: 0, Max: 18, OwnResponseBudget: true, LargeResponses: true, Handle: fetchHandler.handle,
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Read), acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.ShareFetch, Min: 1, Max: 2, OwnResponseBudget: true, LargeResponses: true, Handle: shareHandler.handle,
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)}},
		{Key: protocol.ShareAcknowledge, Min: 1, Max: 2, Handle: shareHandler.handle,
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)}},
		{Key: protocol.ListOffsets, Min: 0, Max: 11, MaxConcurrent: computing, Handle: decoded(listOffsetsHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.OffsetForLeaderEpoch, Min: 0, Max: 4, MaxConcurrent: computing, Handle: decoded(epochHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe), acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.InitProducerId, Min: 0, Max: 5, Handle: decoded(initHandler.handle),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Write), acl.Cluster: acl.SetOf(acl.IdempotentWrite), acl.Topic: acl.SetOf(acl.Write)}},

		// The cluster.
		{Key: protocol.ApiVersions, Min: 0, Max: maxApiVersions, AnyVersion: true, Handle: versions.handle},
		{Key: protocol.Metadata, Min: 0, Max: 13, MaxConcurrent: waiting, Handle: metadataHandler.handle,
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe, acl.Create), acl.Cluster: acl.SetOf(acl.Create, acl.Describe)}},
		{Key: protocol.DescribeCluster, Min: 0, Max: 2, Handle: decoded(clusterHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)}},
		{Key: protocol.DescribeTopicPartitions, Min: 0, Max: 0, MaxConcurrent: computing, Handle: decoded(pagesHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe)}},

		// Authentication.
		{Key: protocol.SaslHandshake, Min: 0, Max: 1, Handle: decoded(saslHandshake)},
		{Key: protocol.SaslAuthenticate, Min: 0, Max: 2, Handle: decoded(saslAuthenticate)},

		// Groups.
		{Key: protocol.FindCoordinator, Min: 0, Max: 6, MaxConcurrent: waiting, Handle: decoded(findHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.TransactionalID: acl.SetOf(acl.Describe), acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.OffsetCommit, Min: 0, Max: 10, Handle: decoded(offsetCommitHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)}},
		{Key: protocol.OffsetFetch, Min: 0, Max: 10, Handle: decoded(offsetFetchHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.JoinGroup, Min: 0, Max: 9, Handle: decoded(joinHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)}},
		{Key: protocol.Heartbeat, Min: 0, Max: 4, Handle: decoded(heartbeatHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)}},
		{Key: protocol.LeaveGroup, Min: 0, Max: 5, Handle: decoded(leaveHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)}},
		{Key: protocol.SyncGroup, Min: 0, Max: 5, Handle: decoded(syncHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)}},
		{Key: protocol.ConsumerGroupHeartbeat, Min: 0, Max: 1, Handle: decoded(consumerHeartbeatHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.ConsumerGroupDescribe, Min: 0, Max: 1, MaxConcurrent: computing, Handle: decoded(consumerDescribeHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.DescribeGroups, Min: 0, Max: 6, MaxConcurrent: computing, Handle: decoded(describeGroupsHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe)}},
		{Key: protocol.ListGroups, Min: 0, Max: 5, MaxConcurrent: computing, Handle: decoded(listGroupsHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe), acl.Group: acl.SetOf(acl.Describe)}},
		{Key: protocol.DeleteGroups, Min: 0, Max: 2, Handle: decoded(deleteGroupsHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Delete)}},
		{Key: protocol.OffsetDelete, Min: 0, Max: 0, Handle: decoded(offsetDeleteHandler.handle),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Delete), acl.Topic: acl.SetOf(acl.Read)}},

		// Transactions.
		{Key: protocol.AddPartitionsToTxn, Min: 0, Max: 5, Handle: decoded(addPartitionsHandler.handle),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Write), acl.Topic: acl.SetOf(acl.Write), acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.AddOffsetsToTxn, Min: 0, Max: 4, Handle: decoded(addOffsetsHandler.handle),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Write), acl.Group: acl.SetOf(acl.Read)}},
		{Key: protocol.EndTxn, Min: 0, Max: 5, Handle: decoded(endTxnHandler.handle),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Write)}},
		{Key: protocol.TxnOffsetCommit, Min: 0, Max: 5, Handle: decoded(txnCommitHandler.handle),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Write), acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)}},
		{Key: protocol.WriteTxnMarkers, Min: 0, Max: 2, Handle: decoded(markersHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter, acl.ClusterAction)}},
		{Key: protocol.DescribeProducers, Min: 0, Max: 0, MaxConcurrent: computing, Handle: decoded(producersHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Read)}},
		{Key: protocol.DescribeTransactions, Min: 0, Max: 0, MaxConcurrent: computing, Handle: decoded(describeTxnsHandler.handle),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)}},
		{Key: protocol.ListTransactions, Min: 0, Max: 2, MaxConcurrent: computing, Handle: decoded(listTxnsHandler.handle),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Describe)}},

		// Administration.
		{Key: protocol.CreateTopics, Min: 0, Max: 7, MaxConcurrent: waiting, Waits: true, Handle: decoded(createHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Create), acl.Topic: acl.SetOf(acl.Create, acl.DescribeConfigs, acl.Read, acl.Write)}},
		{Key: protocol.DeleteTopics, Min: 0, Max: 6, MaxConcurrent: waiting, Waits: true, Handle: decoded(deleteHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe, acl.Delete, acl.Read)}},
		{Key: protocol.CreatePartitions, Min: 0, Max: 3, MaxConcurrent: waiting, Waits: true, Handle: decoded(expandHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Alter)}},
		{Key: protocol.ElectLeaders, Min: 0, Max: 2, MaxConcurrent: waiting, Waits: true, Handle: decoded(electHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)}},
		{Key: protocol.AlterPartitionReassignments, Min: 0, Max: 1, MaxConcurrent: waiting, Waits: true, Handle: decoded(reassignHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)}},
		{Key: protocol.ListPartitionReassignments, Min: 0, Max: 0, MaxConcurrent: waiting, Handle: decoded(reassignmentsHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)}},
		{Key: protocol.DeleteRecords, Min: 0, Max: 2, MaxConcurrent: waiting, Waits: true, Handle: decoded(deleteRecordsHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Delete)}},
		{Key: protocol.DescribeConfigs, Min: 0, Max: 4, MaxConcurrent: computing, Handle: decoded(configsHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.DescribeConfigs, acl.Describe), acl.Cluster: acl.SetOf(acl.DescribeConfigs, acl.Describe, acl.ClusterAction), acl.Group: acl.SetOf(acl.DescribeConfigs, acl.Describe)}},
		{Key: protocol.ListConfigResources, Min: 0, Max: 1, MaxConcurrent: computing, Handle: decoded(resourcesHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.DescribeConfigs)}},
		{Key: protocol.AlterConfigs, Min: 0, Max: 2, MaxConcurrent: waiting, Waits: true, Handle: decoded(alterHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.AlterConfigs, acl.Read, acl.Write), acl.Cluster: acl.SetOf(acl.AlterConfigs), acl.Group: acl.SetOf(acl.AlterConfigs)}},
		{Key: protocol.IncrementalAlterConfigs, Min: 0, Max: 1, MaxConcurrent: waiting, Waits: true, Handle: decoded(incrementalHandler.handle),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.AlterConfigs, acl.Read, acl.Write), acl.Cluster: acl.SetOf(acl.AlterConfigs), acl.Group: acl.SetOf(acl.AlterConfigs)}},
		{Key: protocol.DescribeClientQuotas, Min: 0, Max: 1, MaxConcurrent: computing, Handle: decoded(describeQuotasHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.DescribeConfigs)}},
		{Key: protocol.AlterClientQuotas, Min: 0, Max: 1, MaxConcurrent: waiting, Waits: true, Handle: decoded(alterQuotasHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.AlterConfigs)}},
		{Key: protocol.CreateDelegationToken, Min: 0, Max: 3, MaxConcurrent: waiting, Waits: true, Handle: decoded(createTokenHandler.handle),
			Rights: server.Rights{acl.User: acl.SetOf(acl.CreateTokens)}},
		{Key: protocol.RenewDelegationToken, Min: 0, Max: 2, MaxConcurrent: waiting, Waits: true, Handle: decoded(renewTokenHandler.handle)},
		{Key: protocol.ExpireDelegationToken, Min: 0, Max: 2, MaxConcurrent: waiting, Waits: true, Handle: decoded(expireTokenHandler.handle)},
		{Key: protocol.DescribeDelegationToken, Min: 0, Max: 3, MaxConcurrent: computing, Handle: decoded(describeTokenHandler.handle),
			Rights: server.Rights{acl.DelegationToken: acl.SetOf(acl.Describe), acl.User: acl.SetOf(acl.DescribeTokens)}},
		{Key: protocol.DescribeUserScramCredentials, Min: 0, Max: 0, MaxConcurrent: waiting, Waits: true, Handle: decoded(describeUsersHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)}},
		{Key: protocol.AlterUserScramCredentials, Min: 0, Max: 0, MaxConcurrent: waiting, Waits: true, Handle: decoded(alterUsersHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)}},
		{Key: protocol.AlterReplicaLogDirs, Min: 0, Max: 2, MaxConcurrent: waiting, Waits: true, Handle: decoded(moveHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)}},
		{Key: protocol.DescribeLogDirs, Min: 0, Max: 5, MaxConcurrent: computing, Handle: decoded(dirsHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)}},

		{Key: protocol.UpdateFeatures, Min: 0, Max: 2, MaxConcurrent: computing, Handle: decoded(featuresHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)}},

		// Requests for KRaft.
		{Key: protocol.Envelope, Min: 0, Max: 0, InterBroker: true, Handle: envelope},

		// ACLs.
		{Key: protocol.DescribeAcls, Min: 0, Max: 3, MaxConcurrent: computing, Handle: decoded(describeACLsHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)}},
		{Key: protocol.CreateAcls, Min: 0, Max: 3, MaxConcurrent: waiting, Waits: true, Handle: decoded(createACLsHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)}},
		{Key: protocol.DeleteAcls, Min: 0, Max: 3, MaxConcurrent: waiting, Waits: true, Handle: decoded(deleteACLsHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)}},

		// Between brokers.
		{Key: protocol.LeaderAndIsr, Min: 0, Max: 7, InterBroker: true, Handle: decodedFromController(leaderHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.StopReplica, Min: 0, Max: 4, InterBroker: true, Handle: decodedFromController(stopHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.UpdateMetadata, Min: 0, Max: 8, InterBroker: true, Handle: decodedFromController(updateHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.ControlledShutdown, Min: 0, Max: 3, InterBroker: true, Handle: decoded(shutdownHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.AlterPartition, Min: 0, Max: 3, InterBroker: true, Handle: decodedWithin(alterISRHandler.elements, alterISRHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)}},
		{Key: protocol.AllocateProducerIds, Min: 0, Max: 0, InterBroker: true, Handle: decoded(allocateHandler.handle),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)}},
	}
	routes = append(routes, shareGroupRoutes(&d, codes, computing, waiting)...)
	slices.SortFunc(routes, func(a, b server.Route) int { return cmp.Compare(a.Key, b.Key) })
	versions.announce(routes)
	return routes, nil
}
