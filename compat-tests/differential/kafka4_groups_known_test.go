package differential

// The known differences of consumer groups and share groups.
func init() {
	const (
		all        = `kafka4_(consumer_.*|mixed_groups|.*_new_groups|.*share_.*|acls_(6[89]|7[6-9]|8[3-7]|9[0-2]))`
		heartbeat  = "kafka4_consumer_group_heartbeat"
		mixed      = "kafka4_mixed_groups"
		shareBeat  = "kafka4_share_group_heartbeat"
		fetch      = "kafka4_share_fetch"
		ack        = "kafka4_share_acknowledge"
		offsets    = "kafka4_describe_share_group_offsets"
		writeState = "kafka4_write_share_group_state"

		partition   = `Topics\[0\]\.Partitions\[0\]\.`
		startOffset = `Groups\[0\]\.` + partition + `StartOffset`
		joined      = `ErrorCode|MemberID|MemberEpoch|HeartbeatIntervalMillis|Assignment.*`

		fails      = "Kafka fails over it (UNKNOWN_SERVER_ERROR)"
		rejoins    = "we say UNKNOWN_MEMBER_ID, so the member rejoins; Java's consumers stop for good at GROUP_ID_NOT_FOUND"
		lost       = "the member has missed a response, so we repeat its assignment"
		movesStart = "we store the start offset with the acknowledgement that moves it, and Kafka with a later one; the lag is the same"
	)
	differences = append(differences, []known{
		{api: all, cases: `.*`, path: `(.*\.)?(Acknowledge)?ErrorMessage`, timed: true, reason: "the texts are our own"},

		{api: heartbeat + "|" + shareBeat, cases: `an unknown group`, responses: `1`, path: `ErrorCode`, reason: rejoins},
		{api: heartbeat, cases: `groups of other types`, responses: `4|7|10`, path: `ErrorCode`, reason: rejoins},
		{api: heartbeat, cases: `epochs`, responses: `3|8`, path: `Assignment.*`, reason: lost},
		{api: heartbeat, cases: `static members`, responses: `8`, path: joined, reason: "a static member may rejoin with its own id; Kafka says that it still has the instance id"},
		{api: heartbeat, cases: `a full group`, responses: `5`, path: joined, reason: "a static member takes its own place, as in our classic groups"},
		{api: "kafka4_consumer_group_describe", cases: `a deleted topic`, path: `.*Assignment\.TopicPartitions.*`, reason: "we leave the topic out at once; Kafka still shows it"},
		{api: "kafka4_consumer_offset_commit", cases: `an unknown group`, responses: `1|2`, path: partition + `ErrorCode`, from: 9,
			reason: "we say ILLEGAL_GENERATION in all versions, so classic consumers rejoin; they do not at GROUP_ID_NOT_FOUND"},
		{api: "kafka4_consumer_offset_fetch", cases: `a member`, responses: `8|16`, path: `Groups\[0\]\.ErrorCode`, from: 9, reason: fails + "; we say UNKNOWN_MEMBER_ID"},
		{api: "kafka4_describe_new_groups", cases: `.*`, path: `.*\.AuthorizedOperations`, to: 5, reason: "these versions have the operations of Kafka 3.9, without those on settings"},

		{api: mixed, cases: `a classic member (joins a consumer group and leaves|of an old version)|wrong requests of a classic member|a static member changes its protocol`,
			path: `(.*\.)?MemberID`, reason: "the id of a classic member begins with its client id or instance id, as in a classic group"},
		{api: mixed, cases: `a new member joins a classic group and leaves`, responses: `20`, path: `.*\.MemberAssignment`, reason: "a classic group shows no assignments while it rebalances, as in Kafka 3.9"},
		{api: mixed, cases: `wrong requests of a classic member`, responses: `4`, path: `ErrorCode`, reason: fails + "; we say INCONSISTENT_GROUP_PROTOCOL"},
		{api: mixed, cases: `an assignment that is not a consumer's`, responses: `1`, path: `ErrorCode`, reason: fails + "; we say GROUP_ID_NOT_FOUND"},
		{api: mixed, cases: `a static member changes its protocol`, responses: `3|5|7`, path: `(.*\.)?(Member|Assignment)?Epoch|Generation`, reason: "each upgrade of a group raises its epoch"},
		{api: mixed, cases: `a static member changes its protocol`, responses: `8|10`, path: `(.*\.)?(ErrorCode|MemberAssignment|Protocol|ProtocolType|ProtocolMetadata|State)`,
			reason: "each downgrade of a group begins a rebalance; Kafka has none if a static member replaces the last new one"},

		{api: shareBeat, cases: `a member`, responses: `1|2`, path: `MemberEpoch|Assignment.*`, reason: "the first heartbeat waits until the partitions are initialized; Kafka assigns them in the next one"},
		{api: shareBeat, cases: `subscriptions and topics change`, responses: `[2-7]`, path: `(.*\.)?(Member|Group|Assignment)Epoch`, reason: "new partitions raise the epoch once; Kafka raises it again when they are initialized"},
		{api: shareBeat, cases: `members and epochs`, responses: `5`, path: `Assignment.*`, reason: lost},

		{api: fetch + "|" + ack + "|kafka4_acls_7[89]", cases: `.*`, path: partition + `CurrentLeader.*`, reason: "with an error Kafka leaves broker 0 there, which franz-go would go to; we say -1"},
		{api: fetch, cases: `invalid ids`, responses: `2`, path: `ErrorCode|AcquisitionLockTimeoutMillis|Topics.*`, reason: fails + "; we say INVALID_REQUEST"},
		{api: fetch, cases: `unknown topics and partitions|a deleted topic`, responses: `1|2`, path: `ErrorCode|AcquisitionLockTimeoutMillis|Topics.*`, reason: fails + "; we say UNKNOWN_TOPIC_ID for the partition"},
		{api: fetch, cases: `transactions, .*`, path: partition + `AcquiredRecords.*`, reason: "we archive markers at once; Kafka lets the worker acquire them and report them as gaps"},
		{api: fetch, cases: `the delivery limit`, responses: `6`, path: startOffset, reason: movesStart},
		{api: ack, cases: `records that the worker does not hold`, responses: `12`, path: startOffset, reason: movesStart},
		{api: ack, cases: `all types`, responses: `5`, path: partition + `Records.*`, reason: "we leave out a batch without acquired records"},
		{api: ack, cases: `invalid ids`, responses: `2`, path: `ErrorCode`, reason: "we say INVALID_REQUEST for an empty group id; Kafka looks for its session"},
		{api: ack, cases: `unknown topics and partitions`, responses: `4`, path: `Topics.*`, reason: "Kafka leaves out a partition without acknowledgements"},

		{api: offsets, cases: `a queue`, responses: `2|4`, path: startOffset, reason: movesStart},
		{api: offsets, cases: `unknown topics and partitions`, responses: `3`, path: `it`, reason: "Kafka did not respond within 20 s for a partition that does not exist"},
		{api: offsets, cases: `unknown topics and partitions`, responses: `4`, path: `Groups\[0\]\.(ErrorCode|Topics.*)`, reason: fails},
		{api: offsets, cases: `other groups`, responses: `6`, path: `Groups\[0\]\.(ErrorCode|Topics.*)`, reason: fails},
		{api: "kafka4_alter_share_group_offsets", cases: `a queue`, responses: `4`, path: partition + `(Acquired)?Records.*`, reason: "we deliver from the new offset at once; Kafka delivered nothing within 10 s"},

		{api: `kafka4_.*_share_group_state.*`, cases: `wrong keys`, responses: `4|6`, path: `Topics.*`, reason: "Kafka's response is empty; ours has each topic, and an error for an empty group id"},
		{api: writeState, cases: `batches|epochs`, path: partition + `DeliveryCompleteCount`, reason: "version 0 lacks the count, and we compute it from the batches"},
		{api: writeState, cases: `epochs`, responses: `6`, path: partition + `LeaderEpoch`, reason: "a write with a newer leader epoch fences the earlier leaders, as a read does"},
	}...)
}
