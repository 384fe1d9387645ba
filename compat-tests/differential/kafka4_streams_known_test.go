package differential

// The known differences of streams groups.
func init() {
	const (
		checks    = "kafka4_streams_group_checks"
		topics    = "kafka4_streams_group_topics"
		heartbeat = "kafka4_streams_group_heartbeat"
		described = "kafka4_streams_group_describe"
		others    = "kafka4_streams_other_requests"

		tasks    = `(Active|Standby|Warmup)Tasks.*`
		accepted = `ErrorCode|ErrorMessage|MemberID|MemberEpoch|HeartbeatIntervalMillis|` + tasks

		rejoins  = "we say UNKNOWN_MEMBER_ID, so the member rejoins, as in consumer groups"
		wayOut   = "we add what the user can do"
		newRole  = "a task changes its role within a member when the member gives it up; Kafka needs another heartbeat"
		ownWords = "we name the cause in our own words"
	)
	differences = append(differences, []known{
		{api: checks, cases: `what version 0 lacks`, responses: `1|5|6`, path: `ErrorMessage`, reason: wayOut},
		{api: checks, cases: `another topology`, responses: `[1-3]`, path: `ErrorMessage`, reason: wayOut},
		{api: others, cases: `groups of other types`, responses: `3`, path: `ErrorMessage`, reason: wayOut},
		{api: checks, cases: `invalid requests`, responses: `8|9|10`, path: `ErrorMessage`,
			reason: "a missing list of tasks has the same text in a join as in other heartbeats"},
		{api: checks + "|" + others, cases: `a repartition topic that nobody writes|a cycle|a refused topology .*`, responses: `1`,
			path: `ErrorMessage`, reason: "we name the topics"},
		{api: topics, cases: `only repartition topics are copartitioned`, responses: `4`, path: `Status\[0\]\.StatusDetail`, reason: ownWords},
		{api: topics, cases: `an internal topic with another count`, responses: `2`, path: tasks + `|Status.*`,
			reason: "a repartition topic keeps its count, because any count gives right results"},
		{api: topics, cases: `too many replicas`, path: `Status\[0\]\.StatusDetail`, reason: "CreateTopics has the texts of Kafka 3.9"},
		{api: "kafka4_acls_89", cases: `everything by prefix`, path: `Groups\[1\]\.ErrorMessage`, reason: ownWords},

		{api: checks, cases: `an unknown group`, responses: `1`, path: `ErrorCode|ErrorMessage`, reason: rejoins},
		{api: others, cases: `groups of other types`, responses: `1`, path: `ErrorCode|ErrorMessage`, reason: rejoins},
		{api: heartbeat, cases: `an interval between assignments`, responses: `3`, path: `Status.*`,
			reason: "a member with tasks works on, and would answer the status with an extra heartbeat"},
		{api: checks, cases: `a full group`, responses: `3`, path: accepted, reason: "a member that joins again takes its own place"},
		{api: checks, cases: `tasks that the topology lacks`, responses: `4`, path: accepted, reason: "an entry without partitions names no task"},
		{api: checks, cases: `another topology in an empty group`, path: accepted, reason: "an empty group takes a new topology, and keeps its offsets"},
		{api: checks, cases: `a subtopology twice|an index out of range|a negative count`, responses: `1`, path: `ErrorCode|ErrorMessage`,
			reason: "Kafka fails over it (UNKNOWN_SERVER_ERROR); we say STREAMS_INVALID_TOPOLOGY, and why"},
		{api: checks, cases: `a million partitions`, path: accepted + `|Status.*`, reason: "we refuse a topic that we would never create"},

		{api: heartbeat, cases: `a new connection|a lost response with new tasks`, responses: `2`, path: tasks,
			reason: "the last response on the old connection may be lost, so we repeat the tasks"},
		{api: heartbeat, cases: `standbys`, responses: `5`, path: tasks, reason: newRole},
		{api: heartbeat, cases: `a standby becomes active`, responses: `3|4`, path: tasks, reason: newRole},
		{api: heartbeat, cases: `endpoints while a task moves`, path: `PartitionsByUserEndpoint\[[01]\]\.ActivePartitions.*`,
			reason: "we list the targets, so the table has all partitions; Kafka lists what the members have"},
		{api: heartbeat, cases: `endpoints of two members`, responses: `2`, path: `PartitionsByUserEndpoint\[1\]\.ActivePartitions(#|\[1\].*)`,
			reason: "Kafka lists partition 1 of a topic that has only partition 0"},
		{api: heartbeat, cases: `two members with one endpoint`, path: `PartitionsByUserEndpoint(#|\[[01]\].*)`,
			reason: "we list an endpoint once; Kafka lists it for each member"},

		{api: described, cases: `states`, responses: `1`, path: `.*\.StateChangelogTopics\[0\]\.NumPartitions`,
			reason: "Kafka shows no counts of a new group until it has written another record"},
		{api: described, cases: `not ready`, path: `Groups\[0\]\.ErrorMessage`, reason: "we say why the group is not ready"},
		{api: others, cases: `ListGroups`, responses: `4`, path: `Groups.*`, reason: "the filter NotReady works, too; Kafka knows only not_ready"},
	}...)
}
