package protocol

// This file has the shapes of the requests that describe and manage the cluster, its topics and their settings,
// and of some of their responses. A shape lists the fields in their order on the wire. A message is checked against
// its shape before it is decoded (shapewalker.go). The notation, which shape_table.go explains in full:
//
//	request(4, ...)          a request, described up to version 4; response is the same for a response
//	array("Name", i32)       an array of a simple type; a boolean is an i8
//	list("Name", ...)        an array of structures with the given fields
//	optional("Name", ...)    one structure that may be null
//	.since(2), .until(5)     the first and the last version that has the field
//	.tagged(0, 3)            a tagged field with tag 0, from version 3 on

var apiVersionsRequest = request(4,
	str("ClientSoftwareName").since(3),
	str("ClientSoftwareVersion").since(3),
)

var apiVersionsResponse = response(4,
	i16("ErrorCode"),
	list("ApiKeys",
		i16("ApiKey"),
		i16("MinVersion"),
		i16("MaxVersion"),
	),
	i32("ThrottleTimeMs").since(1),
	list("SupportedFeatures",
		str("Name"),
		i16("MinVersion"),
		i16("MaxVersion"),
	).tagged(0, 3),
	i64("FinalizedFeaturesEpoch").tagged(1, 3),
	list("FinalizedFeatures",
		str("Name"),
		i16("MaxVersionLevel"),
		i16("MinVersionLevel"),
	).tagged(2, 3),
	i8("ZkMigrationReady").tagged(3, 3),
)

var metadataRequest = request(13,
	list("Topics",
		uuid("TopicId").since(10),
		str("Name"),
	),
	i8("AllowAutoTopicCreation").since(4),
	i8("IncludeClusterAuthorizedOperations").since(8).until(10),
	i8("IncludeTopicAuthorizedOperations").since(8),
)

var metadataResponse = response(13,
	i32("ThrottleTimeMs").since(3),
	list("Brokers",
		i32("NodeId"),
		str("Host"),
		i32("Port"),
		str("Rack").since(1),
	),
	str("ClusterId").since(2),
	i32("ControllerId").since(1),
	list("Topics",
		i16("ErrorCode"),
		str("Name"),
		uuid("TopicId").since(10),
		i8("IsInternal").since(1),
		list("Partitions",
			i16("ErrorCode"),
			i32("PartitionIndex"),
			i32("LeaderId"),
			i32("LeaderEpoch").since(7),
			array("ReplicaNodes", i32),
			array("IsrNodes", i32),
			array("OfflineReplicas", i32).since(5),
		),
		i32("TopicAuthorizedOperations").since(8),
	),
	i32("ClusterAuthorizedOperations").since(8).until(10),
	i16("ErrorCode").since(13),
)

var describeClusterRequest = request(2,
	i8("IncludeClusterAuthorizedOperations"),
	i8("EndpointType").since(1),
	i8("IncludeFencedBrokers").since(2),
)

var describeTopicPartitionsRequest = request(0,
	list("Topics",
		str("Name"),
	),
	i32("ResponsePartitionLimit"),
	optional("Cursor",
		str("TopicName"),
		i32("PartitionIndex"),
	),
)

var createTopicsRequest = request(7,
	list("Topics",
		str("Name"),
		i32("NumPartitions"),
		i16("ReplicationFactor"),
		list("Assignments",
			i32("PartitionIndex"),
			array("BrokerIds", i32),
		),
		list("Configs",
			str("Name"),
			str("Value"),
		),
	),
	i32("timeoutMs"),
	i8("validateOnly").since(1),
)

var deleteTopicsRequest = request(6,
	list("Topics",
		str("Name"),
		uuid("TopicId"),
	).since(6),
	array("TopicNames", str).until(5),
	i32("TimeoutMs"),
)

var createPartitionsRequest = request(3,
	list("Topics",
		str("Name"),
		i32("Count"),
		list("Assignments",
			array("BrokerIds", i32),
		),
	),
	i32("TimeoutMs"),
	i8("ValidateOnly"),
)

var describeConfigsRequest = request(4,
	list("Resources",
		i8("ResourceType"),
		str("ResourceName"),
		array("ConfigurationKeys", str),
	),
	i8("IncludeSynonyms").since(1),
	i8("IncludeDocumentation").since(3),
)

var describeConfigsResponse = response(4,
	i32("ThrottleTimeMs"),
	list("Results",
		i16("ErrorCode"),
		str("ErrorMessage"),
		i8("ResourceType"),
		str("ResourceName"),
		list("Configs",
			str("Name"),
			str("Value"),
			i8("ReadOnly"),
			i8("ConfigSource"),
			i8("IsSensitive"),
			list("Synonyms",
				str("Name"),
				str("Value"),
				i8("Source"),
			).since(1),
			i8("ConfigType").since(3),
			str("Documentation").since(3),
		),
	),
)

var alterConfigsRequest = request(2,
	list("Resources",
		i8("ResourceType"),
		str("ResourceName"),
		list("Configs",
			str("Name"),
			str("Value"),
		),
	),
	i8("ValidateOnly"),
)

var incrementalAlterConfigsRequest = request(1,
	list("Resources",
		i8("ResourceType"),
		str("ResourceName"),
		list("Configs",
			str("Name"),
			i8("ConfigOperation"),
			str("Value"),
		),
	),
	i8("ValidateOnly"),
)

var listConfigResourcesRequest = request(1,
	array("ResourceTypes", i8).since(1),
)

var listConfigResourcesResponse = response(1,
	i32("ThrottleTimeMs"),
	i16("ErrorCode"),
	list("ConfigResources",
		str("ResourceName"),
		i8("ResourceType").since(1),
	),
)

var alterReplicaLogDirsRequest = request(2,
	list("Dirs",
		str("Path"),
		list("Topics",
			str("Name"),
			array("Partitions", i32),
		),
	),
)

var describeLogDirsRequest = request(5,
	list("Topics",
		str("Topic"),
		array("Partitions", i32),
	),
)

var electLeadersRequest = request(2,
	i8("ElectionType").since(1),
	list("TopicPartitions",
		str("Topic"),
		array("Partitions", i32),
	),
	i32("TimeoutMs"),
)

var alterPartitionReassignmentsRequest = request(1,
	i32("TimeoutMs"),
	i8("AllowReplicationFactorChange").since(1),
	list("Topics",
		str("Name"),
		list("Partitions",
			i32("PartitionIndex"),
			array("Replicas", i32),
		),
	),
)

var listPartitionReassignmentsRequest = request(0,
	i32("TimeoutMs"),
	list("Topics",
		str("Name"),
		array("PartitionIndexes", i32),
	),
)

var updateFeaturesRequest = request(2,
	i32("timeoutMs"),
	list("FeatureUpdates",
		str("Feature"),
		i16("MaxVersionLevel"),
		i8("AllowDowngrade").until(0),
		i8("UpgradeType").since(1),
	),
	i8("ValidateOnly").since(1),
)
