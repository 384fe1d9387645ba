package sizing

import "github.com/gracchus-mq/gracchus/security/quota"

// Clients can make a broker keep state, so each kind of state has its own share of the heap.

// GroupBytes is the memory for groups and their committed offsets.
func (h Host) GroupBytes() int64 { return h.HeapBytes / 4 }

// TransactionBytes is the memory for transactional ids. A heap of 1 GiB has enough for 130,000.
func (h Host) TransactionBytes() int64 { return h.HeapBytes / 16 }

// ShareBytes is the memory for share sessions, and for the share-partitions that the broker leads.
func (h Host) ShareBytes() int64 { return h.HeapBytes / 16 }

// ShareSessions is the number of share sessions. It is Kafka's default of 2,000 for each 768 MiB of heap, and at least that default.
func (h Host) ShareSessions() int { return 2000 * h.heapSteps() }

// ShareClaims limits the claims on this broker. Another broker claims a worker of a queue to give it one job alone, and this broker
// then gives that worker no jobs. A broker also stores claims for workers that have no session with it, so this limit is higher than
// ShareSessions.
func (h Host) ShareClaims() int { return 5 * h.ShareSessions() }

// ShareStateBytes is the memory of the share coordinator.
func (h Host) ShareStateBytes() int64 { return h.HeapBytes / 16 }

// RelayBytes is the memory for relay topics. It holds the list of the pending records, and the ids by which duplicates are
// recognized.
func (h Host) RelayBytes() int64 { return h.HeapBytes / 8 }

// RelayCacheBytes is the memory for the records that relay topics have read from their logs, and will soon need again.
func (h Host) RelayCacheBytes() int64 { return h.buffer(4<<20, max(64<<20, h.HeapBytes/32)) }

var stateBudgets = []Budget{
	{
		Name: "groups", What: "memory for groups and committed offsets",
		Follows: "1/4 of the heap", Value: Host.GroupBytes, Setting: "gracchus.group.memory.bytes",
		WhenFull: "Requests that need more get COORDINATOR_NOT_AVAILABLE, which clients retry. " +
			"Heartbeats, rejoining members and new commits for known partitions still work.",
		Advice: "Delete the groups that nobody needs, raise gracchus.group.memory.bytes, or give the broker more memory.",
	},
	{
		Name: "transactions", What: "memory for transactional ids",
		Follows: "1/16 of the heap", Value: Host.TransactionBytes, Setting: "gracchus.transaction.memory.bytes",
		WhenFull: "New ids and new partitions of a transaction get COORDINATOR_NOT_AVAILABLE.",
		Advice: "Let producers keep their transactional ids, lower transactional.id.expiration.ms, " +
			"raise gracchus.transaction.memory.bytes, or give the broker more memory.",
	},
	{
		Name: "share_sessions", What: "share sessions", Unit: Count,
		Follows: "2,000 for each 768 MiB of heap", Value: asInt64(Host.ShareSessions), Setting: "group.share.max.share.sessions",
		WhenFull: "Further workers of queues get SHARE_SESSION_LIMIT_REACHED.",
		Advice:   "Raise group.share.max.share.sessions, give the broker more memory, or run fewer workers.",
	},
	{
		Name: "share_claims", What: "workers that other brokers have claimed, to give them one job alone", Unit: Count,
		Follows: "10,000 for each 768 MiB of heap", Value: asInt64(Host.ShareClaims),
		WhenFull: "Further jobs that must be delivered alone wait.",
		Advice:   "Find out why so many workers crash or stop, or give the broker more memory.",
	},
	{
		Name: "shares", What: "memory for share sessions, and for the share-partitions that the broker leads",
		Follows: "1/16 of the heap", Value: Host.ShareBytes, Setting: "gracchus.share.memory.bytes",
		WhenFull: "New sessions and partitions are refused once these use a quarter of this memory. " +
			"A session then gets SHARE_SESSION_LIMIT_REACHED.",
		Advice: "Let the workers finish the waiting jobs, raise gracchus.share.memory.bytes, or give the broker more memory.",
	},
	{
		Name: "share_state", What: "memory for the share coordinator",
		Follows: "1/16 of the heap", Value: Host.ShareStateBytes, Setting: "gracchus.share.state.memory.bytes",
		WhenFull: "There are no new share-partitions. Writes for records that a state already has are always stored, so a queue can drain.",
		Advice:   "Delete the queues that nobody needs, raise gracchus.share.state.memory.bytes, or give the broker more memory.",
	},
	{
		Name: "relay", What: "memory for pending records of relay topics, and their ids against duplicates",
		Follows: "1/8 of the heap", Value: Host.RelayBytes, Setting: "gracchus.relay.memory.bytes",
		WhenFull: "Producers get POLICY_VIOLATION. A batch that has only decisions still passes. No id is forgotten early.",
		Check:    "relay-memory",
	},
	{
		Name: "relay_cache", What: "memory for records that relay topics have read and will need again",
		Follows: "1/32 of the heap, at least 64 MiB", Value: Host.RelayCacheBytes, HarmlessFor: catchUpDuration,
		WhenFull: "They are read again, so forwarding takes longer.",
		Advice:   "Give the broker more memory, or spread the relay partitions over more brokers.",
	},
	{
		Name: "quota_counters", What: "counters of quotas for users and client ids that are active", Unit: Count,
		Follows: "nothing: the search for idle ones holds up other clients", Value: func(Host) int64 { return quota.MaxCounters },
		WhenFull: "Further clients share one counter, and are throttled together.",
		Advice:   "Let the clients use fewer client ids, or set the quotas for users and not for each client id.",
	},
}
