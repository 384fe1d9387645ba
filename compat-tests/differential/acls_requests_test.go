package differential

import "github.com/twmb/franz-go/pkg/kmsg"

// aclRequest has the requests of one key. They must give the same responses when they are repeated. So
// those that change something are only validated, or fail after the rights were checked.
type aclRequest struct {
	rights string // the rights that the key needs, each of which is a profile
	ask    func(c *conversation)
}

// names are topics: one that can be read, one that does not exist, and one that only the profiles for
// everything include.
var names = []string{"acl-read", "acl-missing", "zzz-hidden"}

// perTopic makes one element of a request for each of names.
func perTopic[T any](make func(topic string) T) (list []T) {
	for _, name := range names {
		list = append(list, make(name))
	}
	return list
}

var aclRequests map[int16]aclRequest

func init() { // apis refers to it
	aclRequests = map[int16]aclRequest{
		0: {"Topic Write,TransactionalId Write,TransactionalId Describe", aclProduce},
		1: {"Topic Read,Topic Describe,Cluster ClusterAction", aclFetch},
		2: {"Topic Describe,Topic Read,Topic Create", func(c *conversation) {
			req := kmsg.NewPtrListOffsetsRequest()
			req.ReplicaID = -1
			req.Topics = perTopic(func(topic string) kmsg.ListOffsetsRequestTopic {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Timestamp, p.MaxNumOffsets = -2, 1
				return kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}
			})
			c.ask(req)
		}},
		3: {"Topic Describe,Topic Read,Topic Create,Topic Alter,Cluster Create,Cluster Describe", aclMetadata},
		4: {"Cluster ClusterAction,Cluster Alter", func(c *conversation) {
			req := kmsg.NewPtrLeaderAndISRRequest()
			req.ControllerEpoch, req.BrokerEpoch = 0, -1 // stale
			p := kmsg.NewLeaderAndISRRequestTopicPartition()
			p.Topic = "acl-missing"
			if c.version < 2 {
				req.PartitionStates = []kmsg.LeaderAndISRRequestTopicPartition{p}
			} else {
				req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{Topic: "acl-missing", PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{p}}}
			}
			c.ask(req)
		}},
		5: {"Cluster ClusterAction", func(c *conversation) {
			req := kmsg.NewPtrStopReplicaRequest()
			req.ControllerEpoch, req.BrokerEpoch = 0, -1
			req.Topics = []kmsg.StopReplicaRequestTopic{{Topic: "acl-missing", Partitions: []int32{0}, PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{}}}}
			c.ask(req)
		}},
		57: {"Cluster Alter", func(c *conversation) {
			u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
			u.Feature, u.MaxVersionLevel, u.UpgradeType = "nonsense", 1, 1
			c.ask(&kmsg.UpdateFeaturesRequest{TimeoutMillis: 10000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{u}})
		}},
		58: {"Cluster ClusterAction", func(c *conversation) { c.ask(kmsg.NewPtrEnvelopeRequest()) }},
		6: {"Cluster ClusterAction", func(c *conversation) {
			req := kmsg.NewPtrUpdateMetadataRequest()
			req.ControllerEpoch, req.BrokerEpoch = 0, -1
			c.ask(req)
		}},
		7: {"Cluster ClusterAction", func(c *conversation) {
			req := kmsg.NewPtrControlledShutdownRequest()
			req.BrokerID, req.BrokerEpoch = 99, -1
			c.ask(req)
		}},
		8: {"Group Read,Group Describe,Topic Read,Topic Describe", func(c *conversation) {
			for _, group := range []string{"acl-group", "zzz-group"} {
				req := kmsg.NewPtrOffsetCommitRequest()
				req.Group = group
				req.Topics = perTopic(func(topic string) kmsg.OffsetCommitRequestTopic {
					p := kmsg.NewOffsetCommitRequestTopicPartition()
					p.Offset = 1
					return kmsg.OffsetCommitRequestTopic{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}
				})
				c.ask(req)
			}
		}},
		9:  {"Group Describe,Group Read,Topic Describe,Topic Read", aclOffsetFetch},
		10: {"Group Describe,Group Read,TransactionalId Describe,TransactionalId Write,Cluster ClusterAction", aclFindCoordinator},
		11: {"Group Read,Group Describe", func(c *conversation) {
			req := kmsg.NewPtrJoinGroupRequest()
			req.Group, req.ProtocolType = "acl-group", "consumer" // and an invalid session timeout
			req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
			c.ask(req)
		}},
		12: {"Group Read,Group Describe", func(c *conversation) {
			c.ask(&kmsg.HeartbeatRequest{Group: "acl-missing", Generation: 1, MemberID: "m"})
		}},
		13: {"Group Read,Group Describe", func(c *conversation) {
			c.ask(&kmsg.LeaveGroupRequest{Group: "acl-missing", MemberID: "m", Members: []kmsg.LeaveGroupRequestMember{{MemberID: "m"}}})
		}},
		14: {"Group Read,Group Describe", func(c *conversation) {
			c.ask(&kmsg.SyncGroupRequest{Group: "acl-missing", Generation: 1, MemberID: "m"})
			c.ask(&kmsg.SyncGroupRequest{Group: "acl-missing", Generation: 1, MemberID: "m", ProtocolType: ptr("consumer"), Protocol: ptr("range")})
		}},
		15: {"Group Describe,Group Read,Group Delete,Cluster Describe", func(c *conversation) {
			for _, group := range []string{"acl-group", "acl-missing", "zzz-group"} { // Kafka's order is another one
				c.ask(&kmsg.DescribeGroupsRequest{Groups: []string{group}, IncludeAuthorizedOperations: true})
			}
		}},
		16: {"Group Describe,Group Delete,Cluster Describe,Cluster Alter", func(c *conversation) { c.ask(kmsg.NewPtrListGroupsRequest()) }},
		19: {"Topic Create,Topic DescribeConfigs,Topic AlterConfigs,Cluster Create", aclCreateTopics},
		20: {"Topic Delete,Topic Describe,Topic Read", aclDeleteTopics},
		21: {"Topic Delete,Topic Write", func(c *conversation) {
			for _, name := range names { // one by one, because Kafka's order is random
				c.ask(&kmsg.DeleteRecordsRequest{TimeoutMillis: 15000, Topics: []kmsg.DeleteRecordsRequestTopic{
					{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}}}})
			}
		}},
		22: {"Cluster IdempotentWrite,Cluster Alter,Topic Write,Topic Read,TransactionalId Write,TransactionalId Describe", func(c *conversation) {
			c.ask(kmsg.NewPtrInitProducerIDRequest())
			for _, id := range []string{"acl-missing", "zzz-txn"} { // with an invalid time-out
				req := kmsg.NewPtrInitProducerIDRequest()
				req.TransactionalID = &id
				c.ask(req)
			}
		}},
		23: {"Topic Describe,Topic Write,Topic Create,Cluster ClusterAction", func(c *conversation) {
			req := kmsg.NewPtrOffsetForLeaderEpochRequest()
			req.ReplicaID = -1
			req.Topics = perTopic(func(topic string) kmsg.OffsetForLeaderEpochRequestTopic {
				return kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}
			})
			c.ask(req)
		}},
		24: {"TransactionalId Write,TransactionalId Describe,Topic Write,Cluster ClusterAction", aclAddPartitions},
		25: {"TransactionalId Write,Group Read,Group Describe", func(c *conversation) {
			c.ask(&kmsg.AddOffsetsToTxnRequest{TransactionalID: "acl-missing", Group: "acl-group"})
			c.ask(&kmsg.AddOffsetsToTxnRequest{TransactionalID: "acl-missing", Group: "zzz-group"})
		}},
		26: {"TransactionalId Write,TransactionalId Describe", func(c *conversation) {
			c.ask(&kmsg.EndTxnRequest{TransactionalID: "acl-missing"})
			c.ask(&kmsg.EndTxnRequest{TransactionalID: "zzz-txn"})
		}},
		27: {"Cluster Alter,Cluster ClusterAction,Cluster Create", func(c *conversation) {
			c.ask(&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: firstInventedProducer,
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "acl-missing", Partitions: []int32{0}}}}}})
		}},
		28: {"TransactionalId Write,Group Read,Topic Read", func(c *conversation) {
			for _, group := range []string{"acl-group", "zzz-group"} {
				req := kmsg.NewPtrTxnOffsetCommitRequest()
				req.TransactionalID, req.Group, req.ProducerID = "acl-missing", group, firstInventedProducer
				req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "acl-missing", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}
				c.ask(req)
			}
		}},
		29: {"Cluster Describe,Cluster Alter,Cluster Create", func(c *conversation) {
			req := aclsNamed("acl-new")
			req.ResourcePatternType = 2 // MATCH
			req.Operation = 5
			c.ask(req)
		}},
		30: {"Cluster Alter,Cluster Describe", aclCreateACLs},
		31: {"Cluster Alter,Cluster Describe", aclDeleteACLs},
		32: {"Topic DescribeConfigs,Topic AlterConfigs,Topic Describe,Cluster DescribeConfigs,Cluster AlterConfigs,Cluster Describe", func(c *conversation) {
			c.norm.strip = map[string]bool{"ConfigSynonyms": true}
			req := kmsg.NewPtrDescribeConfigsRequest()
			for _, name := range names {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"segment.bytes"}})
			}
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{"log.segment.bytes"}})
			c.ask(req)
		}},
		33: {"Topic AlterConfigs,Topic DescribeConfigs,Topic Alter,Cluster AlterConfigs", func(c *conversation) {
			req := kmsg.NewPtrAlterConfigsRequest()
			req.ValidateOnly = true
			for _, name := range names {
				req.Resources = append(req.Resources, kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
			}
			c.ask(req)
		}},
		34: {"Cluster Alter,Cluster Describe", func(c *conversation) {
			c.ask(&kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
				{Dir: "/no/such/dir", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "acl-read", Partitions: []int32{0}}}},
			}})
		}},
		35: {"Cluster Describe,Cluster Alter,Cluster ClusterAction", func(c *conversation) {
			c.norm.strip = map[string]bool{"Size": true, "TotalBytes": true, "UsableBytes": true}
			c.ask(&kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: "acl-read", Partitions: []int32{0}}}})
		}},
		37: {"Topic Alter,Topic Create", func(c *conversation) {
			req := kmsg.NewPtrCreatePartitionsRequest()
			req.TimeoutMillis, req.ValidateOnly = 15000, true
			req.Topics = perTopic(func(topic string) kmsg.CreatePartitionsRequestTopic {
				return kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: 3}
			})
			c.ask(req)
		}},
		// Only users get tokens.
		38: {"User CreateTokens,User DescribeTokens", aclCreateToken},
		39: {"User CreateTokens", func(c *conversation) {
			c.ask(&kmsg.RenewDelegationTokenRequest{HMAC: c.target.token, RenewTimeMillis: 1000})
		}},
		40: {"User CreateTokens", func(c *conversation) {
			c.ask(&kmsg.ExpireDelegationTokenRequest{HMAC: c.target.token, ExpiryPeriodMillis: 1000})
		}},
		41: {"User CreateTokens,User DescribeTokens,DelegationToken Describe", func(c *conversation) {
			c.norm.strip = tokenFields
			c.ask(kmsg.NewPtrDescribeDelegationTokenRequest())
			c.ask(&kmsg.DescribeDelegationTokenRequest{Owners: []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: "User", PrincipalName: tokenOwner}}})
		}},
		42: {"Group Delete,Group Describe", func(c *conversation) {
			c.ask(&kmsg.DeleteGroupsRequest{Groups: []string{"acl-missing", "zzz-missing"}})
		}},
		43: {"Cluster Alter,Cluster Create", func(c *conversation) { c.electLeaders(nil, electing("acl-read", 0)) }},
		44: {"Topic AlterConfigs,Topic DescribeConfigs,Topic Alter,Cluster AlterConfigs", func(c *conversation) {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.ValidateOnly = true
			for _, name := range names {
				req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
			}
			c.ask(req)
		}},
		45: {"Cluster Alter,Cluster Describe", func(c *conversation) { c.move("acl-missing", []int32{1}, 0) }},
		46: {"Cluster Describe,Cluster Alter,Cluster Create", func(c *conversation) { c.moves("acl-read", 0) }},
		47: {"Group Delete,Group Read,Topic Read", func(c *conversation) {
			for _, group := range []string{"acl-group", "zzz-group"} {
				c.ask(&kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "acl-missing", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}})
			}
		}},
		48: {"Cluster DescribeConfigs,Cluster AlterConfigs,Cluster Describe", func(c *conversation) {
			c.ask(&kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: ptr("acl-user")}}})
		}},
		49: {"Cluster AlterConfigs,Cluster DescribeConfigs,Cluster Alter", func(c *conversation) {
			entry := func(user string) kmsg.AlterClientQuotasRequestEntry {
				return kmsg.AlterClientQuotasRequestEntry{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
					Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}}}
			}
			c.ask(&kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{entry("acl-user")}})
		}},
		50: {"Cluster Describe,Cluster Alter,Cluster Create", func(c *conversation) {
			c.ask(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "nobody"}}})
		}},
		51: {"Cluster Alter,Cluster Describe", func(c *conversation) {
			c.ask(&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "nobody", Mechanism: 1}}})
		}},
		56: {"Cluster ClusterAction,Cluster Alter", func(c *conversation) { c.ask(&kmsg.AlterPartitionRequest{BrokerID: 1, BrokerEpoch: 1}) }},
		60: {"Cluster Describe,Cluster Alter,Cluster Create", func(c *conversation) {
			c.ask(&kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true, EndpointType: 1})
		}},
		61: {"Topic Read,Topic Describe", func(c *conversation) {
			c.ask(&kmsg.DescribeProducersRequest{Topics: perTopic(func(topic string) kmsg.DescribeProducersRequestTopic {
				return kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: []int32{0}}
			})})
		}},
		65: {"TransactionalId Describe,TransactionalId Write,Cluster Describe", func(c *conversation) {
			c.ask(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"acl-txn", "acl-missing", "zzz-txn"}})
		}},
		66: {"TransactionalId Describe,TransactionalId Write,Cluster Describe", func(c *conversation) { c.ask(kmsg.NewPtrListTransactionsRequest()) }},
		67: {"Cluster ClusterAction,Cluster Alter", func(c *conversation) { c.ask(&kmsg.AllocateProducerIDsRequest{BrokerID: 1, BrokerEpoch: 1}) }},
	}
}

// aclProduce sends no records, which is refused after the rights were checked, and then a transactional
// batch.
func aclProduce(c *conversation) {
	c.norm.strip = map[string]bool{"BaseOffset": true, "LogStartOffset": true, "ErrorMessage": true}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = 1, 10000
	for _, name := range names {
		addProduce(req, name, 0, []byte{})
	}
	c.ask(req)
	if c.version < 3 {
		return
	}
	records := newBatch("a").producer(firstInventedProducer, 0, 0).with(func(b *batch) { b.Attributes = 0x10 }).bytes()
	for _, id := range []*string{nil, ptr("acl-missing"), ptr("zzz-txn")} {
		req := produceTo("acl-missing", 0, records)
		req.TransactionID = id
		c.ask(req)
	}
}

func aclFetch(c *conversation) {
	ids := map[string][16]byte{"acl-missing": invented}
	if c.version >= 13 {
		c.target.admin(c.t, func(a *conversation) {
			for _, name := range []string{"acl-read", "zzz-hidden"} {
				ids[name] = a.id(name)
				c.norm.call("topic id", ids[name]) // Kafka's results are in another order
			}
		})
	}
	fetch := func(replica int32, topics ...string) {
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.MaxBytes, req.SessionEpoch = replica, 1<<20, -1
		if replica >= 0 && c.version >= 15 {
			req.ReplicaState.ID, req.ReplicaState.Epoch = replica, -1
		}
		for _, name := range topics {
			p := kmsg.NewFetchRequestTopicPartition()
			p.PartitionMaxBytes = 1 << 20
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name, TopicID: ids[name], Partitions: []kmsg.FetchRequestTopicPartition{p}})
		}
		c.ask(req)
	}
	fetch(-1, names...)
	fetch(2, "acl-missing")
}

func aclMetadata(c *conversation) {
	ask := func(topics []kmsg.MetadataRequestTopic, create bool) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics, req.AllowAutoTopicCreation = topics, create
		req.IncludeTopicAuthorizedOperations, req.IncludeClusterAuthorizedOperations = true, true
		c.ask(req)
	}
	named := func(name string) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{Topic: &name} }
	ask(nil, false)
	if c.version >= 4 { // earlier versions create topics
		ask([]kmsg.MetadataRequestTopic{named("acl-read"), named("acl-missing"), named("acl-none"), named("zzz-hidden"), named("zzz-missing")}, false)
	}
	ask([]kmsg.MetadataRequestTopic{named("acl-bad!"), named("acl-read")}, true) // cannot be created
	if c.version >= 12 {
		c.target.admin(c.t, func(a *conversation) {
			for _, id := range [][16]byte{a.id("acl-read"), a.id("zzz-hidden"), invented} {
				ask([]kmsg.MetadataRequestTopic{{TopicID: id}}, false)
			}
		})
	}
}

func aclOffsetFetch(c *conversation) {
	ask := func(group string, topics []string) {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group = group
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = group
		for _, name := range topics {
			req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: name, Partitions: []int32{0}})
			g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: []int32{0}})
		}
		req.Groups = []kmsg.OffsetFetchRequestGroup{g}
		c.ask(req)
	}
	ask("acl-group", names)
	ask("zzz-group", names)
	if c.version >= 2 {
		ask("acl-group", nil)
	}
}

// tokenFields are random, or times.
var tokenFields = map[string]bool{"TokenID": true, "HMAC": true, "IssueTimestamp": true, "ExpiryTimestamp": true, "MaxTimestamp": true}

// aclCreateToken creates tokens for the client and for somebody else, and deletes them.
func aclCreateToken(c *conversation) {
	c.norm.strip = tokenFields
	for _, owner := range []*string{nil, ptr(tokenOwner)} {
		if owner != nil && c.version < 3 {
			continue
		}
		req := kmsg.NewPtrCreateDelegationTokenRequest()
		req.MaxLifetimeMillis = 3_600_000
		req.Renewers = []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: c.user}}
		if owner != nil {
			req.OwnerPrincipalType, req.OwnerPrincipalName = ptr("User"), owner
		}
		if resp, ok := c.ask(req).(*kmsg.CreateDelegationTokenResponse); ok && resp.ErrorCode == 0 {
			c.quietly(&kmsg.ExpireDelegationTokenRequest{HMAC: resp.HMAC, ExpiryPeriodMillis: -1})
		}
	}
}

func aclFindCoordinator(c *conversation) {
	for kind, keys := range [][]string{{"acl-group", "zzz-group"}, {"acl-txn", "zzz-txn"}, {"acl-group:AAAAAAAAAAAAAAAAAAAAAQ:0"}} {
		if kind > 0 && c.version < 1 || kind == 2 && c.version < 6 {
			continue
		}
		if c.version >= 4 {
			c.ask(&kmsg.FindCoordinatorRequest{CoordinatorType: int8(kind), CoordinatorKeys: keys})
			continue
		}
		for _, key := range keys {
			c.ask(&kmsg.FindCoordinatorRequest{CoordinatorType: int8(kind), CoordinatorKey: key})
		}
	}
}

func aclCreateTopics(c *conversation) {
	c.norm.strip = map[string]bool{"Configs": true}
	c.createTopics(nil, newTopic("acl-read", 1, 1), newTopic("zzz-hidden", 1, 1))
	if c.version >= 1 {
		c.createTopics(func(r *kmsg.CreateTopicsRequest) { r.ValidateOnly = true }, newTopic("acl-new", 2, 1), newTopic("zzz-new", 2, 1))
		c.createTopics(func(r *kmsg.CreateTopicsRequest) { r.ValidateOnly = true }, newTopic("acl-new", 2, 1), newTopic("acl-new", 2, 1), newTopic("acl-missing", 2, 1))
	}
}

func aclDeleteTopics(c *conversation) {
	c.target.admin(c.t, func(a *conversation) {
		exists := kmsg.NewPtrMetadataRequest()
		exists.Topics = []kmsg.MetadataRequestTopic{{Topic: ptr("acl-gone")}}
		if a.quietly(exists).(*kmsg.MetadataResponse).Topics[0].ErrorCode != 0 {
			a.create("gone", 1)
		}
		ask := func(byID bool, topics ...string) {
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.TimeoutMillis, req.TopicNames = 15000, topics
			for _, name := range topics {
				t := kmsg.DeleteTopicsRequestTopic{Topic: &name}
				if byID {
					t = kmsg.DeleteTopicsRequestTopic{TopicID: a.id(name)}
				}
				req.Topics = append(req.Topics, t)
			}
			c.ask(req)
		}
		ask(false, "acl-missing", "zzz-missing")
		ask(c.version >= 6, "acl-gone")
	})
}

func aclAddPartitions(c *conversation) {
	for _, id := range []string{"acl-missing", "zzz-txn"} {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		one := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: id, ProducerID: firstInventedProducer}
		req.TransactionalID, req.ProducerID = one.TransactionalID, one.ProducerID
		for _, name := range []string{"acl-read", "__consumer_offsets"} {
			req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: name, Partitions: []int32{0}})
			one.Topics = append(one.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: name, Partitions: []int32{0}})
		}
		req.Transactions = append(req.Transactions, one)
		c.ask(req)
	}
}

// aclsNamed returns a request for the literal ACLs of one topic.
func aclsNamed(topic string) *kmsg.DescribeACLsRequest {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourceName, req.ResourcePatternType, req.Operation, req.PermissionType = 2, &topic, 3, 1, 1
	return req
}

func newACL(kind kmsg.ACLResourceType, name string, pattern kmsg.ACLResourcePatternType) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{ResourceType: kind, ResourceName: name, ResourcePatternType: pattern, Principal: "User:nobody", Host: "10.0.0.1", Operation: 3, PermissionType: 3}
}

func aclCreateACLs(c *conversation) {
	c.ask(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{newACL(2, "acl-created", 3), newACL(4, "another", 3), newACL(2, "", 3), newACL(2, "a/b", 3)}})
	c.ask(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{newACL(2, "acl-created", 3), newACL(2, "acl-created", 3)}})
	c.target.admin(c.t, func(a *conversation) { c.note(true, c.norm.response(a.quietly(aclsNamed("acl-created")))) })
	c.target.admin(c.t, func(a *conversation) {
		a.quietly(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 2, ResourceName: ptr("acl-created"), ResourcePatternType: 3, Operation: 1, PermissionType: 1}}})
	})
}

func aclDeleteACLs(c *conversation) {
	c.target.admin(c.t, func(a *conversation) {
		a.quietly(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{newACL(2, "acl-deleted", 3)}})
	})
	filter := func(name string, o kmsg.ACLOperation) kmsg.DeleteACLsRequestFilter {
		return kmsg.DeleteACLsRequestFilter{ResourceType: 2, ResourceName: &name, ResourcePatternType: 3, Operation: o, PermissionType: 1}
	}
	c.ask(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter("acl-deleted", 4), filter("acl-deleted", 3), filter("acl-deleted", 1)}})
	c.target.admin(c.t, func(a *conversation) { c.note(true, c.norm.response(a.quietly(aclsNamed("acl-deleted")))) })
}

// The cases of the APIs for ACLs on a broker without an authorizer.

func describeACLsCases() []spec {
	return []spec{{"no authorizer", 0, 0, func(c *conversation) { c.ask(aclsNamed("a")) }}}
}

func createACLsCases() []spec {
	return []spec{{"no authorizer", 0, 0, func(c *conversation) {
		c.ask(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{newACL(2, "a", 3), newACL(2, "", 3)}})
		c.ask(&kmsg.CreateACLsRequest{})
	}}}
}

func deleteACLsCases() []spec {
	return []spec{{"no authorizer", 0, 0, func(c *conversation) {
		c.ask(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 2, ResourcePatternType: 3, Operation: 1, PermissionType: 1}}})
	}}}
}
