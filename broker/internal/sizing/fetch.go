package sizing

// ClientSessionBytes is the memory for the fetch sessions of clients.
func (h Host) ClientSessionBytes() int64 { return h.HeapBytes / 12 }

// FollowerSessionBytes is the memory for the fetch sessions of followers. A partition in a session takes about a thirtieth
// of the memory of its replica. So an eighth of the heap is enough for several followers of each partition, even if the heap is
// full of replicas.
func (h Host) FollowerSessionBytes() int64 { return h.HeapBytes / 8 }

// WaitingFetchBytes is the memory for the partitions of fetches without a session, while these wait for records. Clients and
// followers each have this much.
func (h Host) WaitingFetchBytes() int64 { return h.HeapBytes / 16 }

// LightWaitBytes is the memory for the fetches that wait although WaitingFetchBytes is used up. Such a light wait keeps
// only one bit for each partition.
func (h Host) LightWaitBytes() int64 { return h.WaitingFetchBytes() / 4 }

// OldFetchesAtOnce is how many fetches without max_bytes are handled at the same time. Only clients before Kafka 0.10.1 send
// them, and each can take as much memory as fetch.max.bytes.
const OldFetchesAtOnce = 12

// FetchWorkBytes is the memory for large fetches while their handlers run. Clients and followers each have this much.
func (h Host) FetchWorkBytes() int64 { return h.buffer(1<<20, h.HeapBytes/48) }

// LargeFetchesAtOnce is how many fetches of clients that name many partitions run at the same time. The same limit applies
// to building the responses of such fetches after they have waited.
func (h Host) LargeFetchesAtOnce() int { return max(h.Cores/2, 1) }

// RemoteSearchBytes is the memory for ListOffsets requests that wait for tiered storage.
func (h Host) RemoteSearchBytes() int64 { return h.buffer(1<<20, h.HeapBytes/48) }

const (
	lightWaitNote    = "Further fetches get each new record one round trip later."
	largeFetchAdvice = "Let these consumers wait longer (fetch.wait.max.ms) or read fewer partitions each, or give the broker more cores."
)

var fetchBudgets = []Budget{
	{
		Name: "client_fetch_sessions", What: "memory for the fetch sessions of clients",
		Follows: "1/12 of the heap", Value: Host.ClientSessionBytes,
		WhenFull: "A further consumer fetches without a session, so each of its fetches names all its partitions.",
		Advice:   "Raise or remove max.incremental.fetch.session.cache.slots if it is set, or give the broker more memory.",
	},
	{
		Name: "follower_fetch_sessions", What: "memory for the fetch sessions of followers",
		Follows: "1/8 of the heap", Value: Host.FollowerSessionBytes,
		WhenFull: "A further fetcher replicates without a session, and writes with acks=all take longer.",
		Advice:   "Give the broker more memory, or let it lead fewer partitions.",
	},
	{
		Name: "client_waiting_fetches", What: "memory for the partitions of consumers without a fetch session",
		Follows: "1/16 of the heap", Value: Host.WaitingFetchBytes,
		WhenFull: lightWaitNote,
		Advice:   "Give the broker more memory, or let each consumer read fewer partitions.",
	},
	{
		Name: "follower_waiting_fetches", What: "memory for the partitions of followers without a fetch session",
		Follows: "1/16 of the heap", Value: Host.WaitingFetchBytes,
		WhenFull: lightWaitNote,
		Advice:   "Give the broker more memory, or let it lead fewer partitions.",
	},
	{
		Name: "light_fetch_waits", What: "memory for waiting fetches that have no room for their partitions",
		Follows: "1/64 of the heap", Value: Host.LightWaitBytes,
		WhenFull: "A further fetch waits for up to 500 ms, and no record ends that wait.",
		Advice:   "Give the broker more memory, or spread the consumers over more brokers.",
	},
	{
		Name: "fetch_work", What: "memory to read fetches of more than 32 partitions",
		Follows: "1/48 of the heap; as much again for followers", Value: Host.FetchWorkBytes, HarmlessFor: burstDuration,
		WhenFull: "A further fetch shares the memory of other large requests, and may wait for it.",
		Advice:   "Give the broker more memory, or let each consumer read fewer partitions.",
	},
	{
		Name: "old_fetches", What: "fetches before version 3 that are handled at a time", Unit: Count,
		Follows: "nothing: only clients before Kafka 0.10.1 send them, and each can take fetch.max.bytes",
		Value:   func(Host) int64 { return OldFetchesAtOnce }, Waits: true, HarmlessFor: burstDuration,
		WhenFull: "Further fetches of these clients wait.",
		Advice:   "Upgrade these clients, or look for a slow disk.",
	},
	{
		// A request of 4 KiB names about 130 to 250 partitions. In this row and the next, work that has run for 20 ms no longer counts
		// toward the limit.
		Name: "large_fetches", What: "fetches of clients above 4 KiB, or 130 to 250 partitions, that run at a time", Unit: Count,
		Follows: "half of the cores", Value: asInt64(Host.LargeFetchesAtOnce), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "Consumers of many partitions without a fetch session get their records later. After 20 ms, a fetch no longer counts.",
		Advice:   largeFetchAdvice,
	},
	{
		Name: "large_fetch_responses", What: "responses to waiting fetches of clients with more than 128 partitions " +
			"that are made at a time", Unit: Count,
		Follows: "half of the cores", Value: asInt64(Host.LargeFetchesAtOnce), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "Consumers of many partitions without a fetch session get their records later. After 20 ms, a response no longer counts.",
		Advice:   largeFetchAdvice,
	},
	{
		Name: "remote_searches", What: "memory for ListOffsets requests that wait for tiered storage",
		Follows: "1/48 of the heap", Value: Host.RemoteSearchBytes,
		WhenFull: "The partitions get an error, and the client asks again.",
		Advice:   "Find out why tiered storage is slow, or give the broker more memory.",
	},
}
