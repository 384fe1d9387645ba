package api

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the table of requests. [server.Route] explains the fields. Rights lists the ACL operations that a handler may check.
// MaxConcurrent is h.maxComputing for handlers that mainly compute, and h.maxWaiting for handlers that often wait.
//
// Most handlers are wrapped:
//
//   - The function decoded decodes the request for the handler, and encodes the handler's response.
//   - decodedWithin and decodedFromController do the same, but have other limits for the number of elements in a request.
//   - audited writes the changes of a request to the audit log.
//   - withFaults lets a test cause faults for the request, if the broker allows that.
//   - withFreshView makes a request wait briefly during a fail-over, so that the response names the new leaders.

// Routes returns the API keys and versions that the broker supports, with their handlers. The
// lowest versions are those of Kafka 3.9, and the highest ones those of Kafka 4.3.
func Routes(d Deps) ([]server.Route, error) {
	if err := d.validate(); err != nil {
		return nil, err
	}
	d.setDefaults()
	sessions, err := fetch.New(d.Fetch, d.Replicas)
	if err != nil {
		return nil, err
	}
	if d.Metrics != nil {
		d.Metrics.Add(sessions.WriteMetrics)
	}
	h := newHandlerSet(&d, sessions)
	if d.AddBudgets != nil {
		d.AddBudgets(sessions.Budgets)
		d.AddBudgets(h.replicas.budgets)
		d.AddBudgets(h.fetch.budgets)
		d.AddBudgets(h.slotUsage)
	}
	routes := slices.Concat(
		h.recordRoutes(),
		h.clusterRoutes(),
		h.saslRoutes(),
		h.groupRoutes(),
		h.shareGroupRoutes(),
		h.transactionRoutes(),
		h.topicAdminRoutes(),
		h.configRoutes(),
		h.credentialRoutes(),
		h.brokerAdminRoutes(),
		h.kraftRoutes(),
		h.aclRoutes(),
		h.interBrokerRoutes(),
	)
	slices.SortFunc(routes, func(a, b server.Route) int { return cmp.Compare(a.Key, b.Key) })
	h.versions.announce(routes) // for the responses to ApiVersions
	return routes, nil
}

func (h *handlerSet) recordRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.Produce, Min: 0, Max: 13, Overlap: true,
			Handle: h.produce.handle,
			Rights: server.Rights{
				acl.Topic:           acl.SetOf(acl.Write),
				acl.TransactionalID: acl.SetOf(acl.Write),
				acl.Cluster:         acl.SetOf(acl.ClusterAction),
			},
		},
		{
			Key: protocol.Fetch, Min: 0, Max: 18, Records: true,
			Handle: h.fetch.handle,
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Read), acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.ShareFetch, Min: 1, Max: 2, Records: true,
			Handle: h.shareFetch.handle,
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.ShareAcknowledge, Min: 1, Max: 2,
			Handle: h.shareFetch.handle,
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.ListOffsets, Min: 0, Max: 11, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.replicas.listOffsets),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe), acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.OffsetForLeaderEpoch, Min: 0, Max: 4, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.replicas.offsetForLeaderEpoch),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe), acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.InitProducerId, Min: 0, Max: 5,
			Handle: decoded(withFaults(h, h.txns.initProducerID)),
			Rights: server.Rights{
				acl.TransactionalID: acl.SetOf(acl.Write),
				acl.Cluster:         acl.SetOf(acl.IdempotentWrite),
				acl.Topic:           acl.SetOf(acl.Write),
			},
		},
	}
}

func (h *handlerSet) clusterRoutes() []server.Route {
	return []server.Route{
		{Key: protocol.ApiVersions, Min: 0, Max: maxApiVersions, AnyVersion: true, Handle: h.versions.handle},
		{
			Key: protocol.Metadata, Min: 0, Max: 13, MaxConcurrent: h.maxWaiting,
			Handle: withFreshView(h.failover, h.metadata.handle),
			Rights: server.Rights{
				acl.Topic:   acl.SetOf(acl.Describe, acl.Create),
				acl.Cluster: acl.SetOf(acl.Create, acl.Describe),
			},
		},
		{
			Key: protocol.DescribeCluster, Min: 0, Max: 2,
			Handle: decoded(h.metadata.describeCluster),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.DescribeTopicPartitions, Min: 0, Max: 0, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.metadata.describeTopicPartitions),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe)},
		},
	}
}

func (h *handlerSet) saslRoutes() []server.Route {
	return []server.Route{
		{Key: protocol.SaslHandshake, Min: 0, Max: 1, Handle: decoded(saslHandshake)},
		{Key: protocol.SaslAuthenticate, Min: 0, Max: 2, Handle: decoded(saslAuthenticate)},
	}
}

func (h *handlerSet) groupRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.FindCoordinator, Min: 0, Max: 6, MaxConcurrent: h.maxWaiting,
			Handle: withFreshView(h.failover, decoded(h.findCoordinator.handle)),
			Rights: server.Rights{
				acl.Group:           acl.SetOf(acl.Describe),
				acl.TransactionalID: acl.SetOf(acl.Describe),
				acl.Cluster:         acl.SetOf(acl.ClusterAction),
			},
		},
		{
			Key: protocol.OffsetCommit, Min: 0, Max: 10,
			Handle: decoded(withFaults(h, audited(h, h.audit.offsetCommit, h.groups.offsetCommit))),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.OffsetFetch, Min: 0, Max: 10,
			Handle: decoded(h.groups.offsetFetch),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.JoinGroup, Min: 0, Max: 9,
			Handle: decoded(withFaults(h, h.groups.joinGroup)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.Heartbeat, Min: 0, Max: 4,
			Handle: decoded(withFaults(h, h.groups.heartbeat)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.LeaveGroup, Min: 0, Max: 5,
			Handle: decoded(audited(h, h.audit.leaveGroup, h.groups.leaveGroup)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.SyncGroup, Min: 0, Max: 5,
			Handle: decoded(withFaults(h, h.groups.syncGroup)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.ConsumerGroupHeartbeat, Min: 0, Max: 1,
			Handle: decoded(withFaults(h, h.groups.consumerGroupHeartbeat)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.ConsumerGroupDescribe, Min: 0, Max: 1, MaxConcurrent: h.maxComputing,
			Handle: describesGroups(decoded(h.groups.consumerGroupDescribe)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.StreamsGroupHeartbeat, Min: 0, Max: 0,
			Handle: h.streams.streamsGroupHeartbeat,
			Rights: server.Rights{
				acl.Group:   acl.SetOf(acl.Read),
				acl.Topic:   acl.SetOf(acl.Describe, acl.Create, acl.Read, acl.Write),
				acl.Cluster: acl.SetOf(acl.Create),
			},
		},
		{
			Key: protocol.StreamsGroupDescribe, Min: 0, Max: 0, MaxConcurrent: h.maxComputing,
			Handle: describesGroups(decoded(h.streams.streamsGroupDescribe)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.DescribeGroups, Min: 0, Max: 6, MaxConcurrent: h.maxComputing,
			Handle: describesGroups(decoded(h.groups.describeGroups)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.ListGroups, Min: 0, Max: 5, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.groups.listGroups),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe), acl.Group: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.DeleteGroups, Min: 0, Max: 2,
			Handle: decoded(audited(h, h.audit.deleteGroups, h.groups.deleteGroups)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Delete)},
		},
		{
			Key: protocol.OffsetDelete, Min: 0, Max: 0,
			Handle: decoded(audited(h, h.audit.offsetDelete, h.groups.offsetDelete)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Delete), acl.Topic: acl.SetOf(acl.Read)},
		},
	}
}

func (h *handlerSet) shareGroupRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.ShareGroupHeartbeat, Min: 1, Max: 1,
			Handle: decoded(h.shares.shareGroupHeartbeat),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.ShareGroupDescribe, Min: 1, Max: 1, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.shares.shareGroupDescribe),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.DescribeShareGroupOffsets, Min: 0, Max: 1, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(h.shares.describeShareGroupOffsets),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.AlterShareGroupOffsets, Min: 0, Max: 0, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.alterShareGroupOffsets, h.shares.alterShareGroupOffsets)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Read), acl.Topic: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.DeleteShareGroupOffsets, Min: 0, Max: 0, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.deleteShareGroupOffsets, h.shares.deleteShareGroupOffsets)),
			Rights: server.Rights{acl.Group: acl.SetOf(acl.Delete), acl.Topic: acl.SetOf(acl.Read)},
		},

		h.shareStateRoute(protocol.InitializeShareGroupState, 0),
		h.shareStateRoute(protocol.ReadShareGroupState, 0),
		h.shareStateRoute(protocol.WriteShareGroupState, 1),
		h.shareStateRoute(protocol.DeleteShareGroupState, 0),
		h.shareStateRoute(protocol.ReadShareGroupStateSummary, 1),
	}
}

// shareStateRoute returns the route of a request that brokers send to a share coordinator.
func (h *handlerSet) shareStateRoute(key protocol.APIKey, maxVersion int16) server.Route {
	return server.Route{
		Key: key, Min: 0, Max: maxVersion, InterBroker: true, Overlap: true,
		Handle: h.shares.shareState,
		Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)},
	}
}

func (h *handlerSet) transactionRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.AddPartitionsToTxn, Min: 0, Max: 5,
			Handle: decoded(h.txns.addPartitionsToTxn),
			Rights: server.Rights{
				acl.TransactionalID: acl.SetOf(acl.Write),
				acl.Topic:           acl.SetOf(acl.Write),
				acl.Cluster:         acl.SetOf(acl.ClusterAction),
			},
		},
		{
			Key: protocol.AddOffsetsToTxn, Min: 0, Max: 4,
			Handle: decoded(h.txns.addOffsetsToTxn),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Write), acl.Group: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.EndTxn, Min: 0, Max: 5,
			Handle: decoded(withFaults(h, h.txns.endTxn)),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Write)},
		},
		{
			Key: protocol.TxnOffsetCommit, Min: 0, Max: 5,
			Handle: decoded(withFaults(h, h.txns.txnOffsetCommit)),
			Rights: server.Rights{
				acl.TransactionalID: acl.SetOf(acl.Write),
				acl.Group:           acl.SetOf(acl.Read),
				acl.Topic:           acl.SetOf(acl.Read),
			},
		},
		{
			Key: protocol.WriteTxnMarkers, Min: 0, Max: 2,
			Handle: decoded(audited(h, h.audit.writeTxnMarkers, h.txns.writeTxnMarkers)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter, acl.ClusterAction)},
		},
		{
			Key: protocol.DescribeProducers, Min: 0, Max: 0, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.txns.describeProducers),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Read)},
		},
		{
			Key: protocol.DescribeTransactions, Min: 0, Max: 0, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.txns.describeTransactions),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Describe), acl.Topic: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.ListTransactions, Min: 0, Max: 2, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.txns.listTransactions),
			Rights: server.Rights{acl.TransactionalID: acl.SetOf(acl.Describe)},
		},
	}
}

func (h *handlerSet) topicAdminRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.CreateTopics, Min: 0, Max: 7, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.createTopics, h.topics.createTopics)),
			Rights: server.Rights{
				acl.Cluster: acl.SetOf(acl.Create),
				acl.Topic:   acl.SetOf(acl.Create, acl.DescribeConfigs, acl.Read, acl.Write),
			},
		},
		{
			Key: protocol.DeleteTopics, Min: 0, Max: 6, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.deleteTopics, h.topics.deleteTopics)),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Describe, acl.Delete, acl.Read)},
		},
		{
			Key: protocol.CreatePartitions, Min: 0, Max: 3, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.createPartitions, h.topics.createPartitions)),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Alter)},
		},
		{
			Key: protocol.ElectLeaders, Min: 0, Max: 2, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.electLeaders, h.controller.electLeaders)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)},
		},
		{
			Key: protocol.AlterPartitionReassignments, Min: 0, Max: 1, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.alterPartitionReassignments, h.controller.alterPartitionReassignments)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)},
		},
		{
			Key: protocol.ListPartitionReassignments, Min: 0, Max: 0, MaxConcurrent: h.maxWaiting,
			Handle: decoded(h.controller.listPartitionReassignments),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.DeleteRecords, Min: 0, Max: 2, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.deleteRecords, h.replicas.deleteRecords)),
			Rights: server.Rights{acl.Topic: acl.SetOf(acl.Delete)},
		},
	}
}

func (h *handlerSet) configRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.DescribeConfigs, Min: 0, Max: 4, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.describer.handle),
			Rights: server.Rights{
				acl.Topic:           acl.SetOf(acl.DescribeConfigs, acl.Describe, acl.Delete),
				acl.Cluster:         acl.SetOf(acl.DescribeConfigs, acl.Describe, acl.ClusterAction, acl.Alter, acl.AlterConfigs),
				acl.Group:           acl.SetOf(acl.DescribeConfigs, acl.Describe),
				acl.TransactionalID: acl.SetOf(acl.Describe),
			},
		},
		{
			Key: protocol.ListConfigResources, Min: 0, Max: 1, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.configs.listConfigResources),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.DescribeConfigs)},
		},
		{
			Key: protocol.AlterConfigs, Min: 0, Max: 2, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.alterConfigs, h.configs.alterConfigs)),
			Rights: server.Rights{
				acl.Topic:   acl.SetOf(acl.AlterConfigs, acl.Read, acl.Write),
				acl.Cluster: acl.SetOf(acl.AlterConfigs),
				acl.Group:   acl.SetOf(acl.AlterConfigs),
			},
		},
		{
			Key: protocol.IncrementalAlterConfigs, Min: 0, Max: 1, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.incrementalAlterConfigs, h.configs.incrementalAlterConfigs)),
			Rights: server.Rights{
				acl.Topic:   acl.SetOf(acl.AlterConfigs, acl.Read, acl.Write),
				acl.Cluster: acl.SetOf(acl.AlterConfigs, acl.Alter),
				acl.Group:   acl.SetOf(acl.AlterConfigs),
			},
		},
		{
			Key: protocol.DescribeClientQuotas, Min: 0, Max: 1, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.configs.describeClientQuotas),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.DescribeConfigs)},
		},
		{
			Key: protocol.AlterClientQuotas, Min: 0, Max: 1, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.alterClientQuotas, h.configs.alterClientQuotas)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.AlterConfigs)},
		},
	}
}

func (h *handlerSet) credentialRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.CreateDelegationToken, Min: 0, Max: 3, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.createDelegationToken, h.security.createDelegationToken)),
			Rights: server.Rights{acl.User: acl.SetOf(acl.CreateTokens)},
		},
		{
			Key: protocol.RenewDelegationToken, Min: 0, Max: 2, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.renewDelegationToken, h.security.renewDelegationToken)),
		},
		{
			Key: protocol.ExpireDelegationToken, Min: 0, Max: 2, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.expireDelegationToken, h.security.expireDelegationToken)),
		},
		{
			Key: protocol.DescribeDelegationToken, Min: 0, Max: 3, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.security.describeDelegationToken),
			Rights: server.Rights{acl.DelegationToken: acl.SetOf(acl.Describe), acl.User: acl.SetOf(acl.DescribeTokens)},
		},
		{
			Key: protocol.DescribeUserScramCredentials, Min: 0, Max: 0, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(h.security.describeUserScramCredentials),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.AlterUserScramCredentials, Min: 0, Max: 0, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.alterUserScramCredentials, h.security.alterUserScramCredentials)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)},
		},
	}
}

func (h *handlerSet) brokerAdminRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.AlterReplicaLogDirs, Min: 0, Max: 2, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.alterReplicaLogDirs, h.replicas.alterReplicaLogDirs)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)},
		},
		{
			Key: protocol.DescribeLogDirs, Min: 0, Max: 5, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.replicas.describeLogDirs),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)},
		},

		{
			Key: protocol.UpdateFeatures, Min: 0, Max: 2, MaxConcurrent: h.maxComputing,
			Handle: decoded(audited(h, h.audit.updateFeatures, h.controller.updateFeatures)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)},
		},
	}
}

// kraftRoutes returns the routes of the requests that only a KRaft cluster serves. This broker announces them anyway, as Kafka 3.9
// does, because clients guess a broker's release from its list of requests.
func (h *handlerSet) kraftRoutes() []server.Route {
	return []server.Route{
		{Key: protocol.Envelope, Min: 0, Max: 0, InterBroker: true, Handle: envelope},
	}
}

func (h *handlerSet) aclRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.DescribeAcls, Min: 0, Max: 3, MaxConcurrent: h.maxComputing,
			Handle: decoded(h.security.describeACLs),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Describe)},
		},
		{
			Key: protocol.CreateAcls, Min: 0, Max: 3, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.createACLs, h.security.createACLs)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)},
		},
		{
			Key: protocol.DeleteAcls, Min: 0, Max: 3, MaxConcurrent: h.maxWaiting, Waits: true,
			Handle: decoded(audited(h, h.audit.deleteACLs, h.security.deleteACLs)),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.Alter)},
		},
	}
}

func (h *handlerSet) interBrokerRoutes() []server.Route {
	return []server.Route{
		{
			Key: protocol.LeaderAndIsr, Min: 0, Max: 7, InterBroker: true,
			Handle: decodedFromController(h.fromController.leaderAndISR),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.StopReplica, Min: 0, Max: 4, InterBroker: true,
			Handle: decodedFromController(h.fromController.stopReplica),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.UpdateMetadata, Min: 0, Max: 8, InterBroker: true,
			Handle: h.fromController.updateMetadata,
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.ControlledShutdown, Min: 0, Max: 3, InterBroker: true,
			Handle: decoded(h.controller.controlledShutdown),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.AlterPartition, Min: 0, Max: 3, InterBroker: true,
			Handle: decodedWithin(h.controller.alterPartitionElements, h.controller.alterPartition),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
		{
			Key: protocol.AllocateProducerIds, Min: 0, Max: 0, InterBroker: true,
			Handle: decoded(h.controller.allocateProducerIDs),
			Rights: server.Rights{acl.Cluster: acl.SetOf(acl.ClusterAction)},
		},
	}
}
