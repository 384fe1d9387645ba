package sizing

import (
	"math"
	"slices"
)

// This file has the budgets of the network server. Most of the budgets exist twice, once for clients and once for other brokers, so
// that brokers never wait behind clients.
//
// A typical budget has a fixed part, which suits a small heap of 768 MiB, and a share of furtherHeap, which is the heap above that.

// RequestBytes is the memory for requests above 8 KiB, while they arrive and are handled.
func (h Host) RequestBytes() int64 { return h.buffer(8<<20, 112<<20+h.furtherHeap()/12) }

// WorkBytes is the memory that the handlers of large requests need beside the requests.
func (h Host) WorkBytes() int64 { return h.buffer(4<<20, 64<<20+h.furtherHeap()/32) }

// MaxWorkBytes is the most memory for the handler of one request. A request that needs more than WorkBytes is handled alone.
func (h Host) MaxWorkBytes() int64 { return max(h.HeapBytes, SmallestHeapBytes) / 2 }

// ResponseBytes is the memory for responses without records, while they are sent.
func (h Host) ResponseBytes() int64 { return h.buffer(2<<20, 64<<20+h.furtherHeap()/32) }

// FetchResponseBytes is the memory for responses with records. Records that are sent from files take none.
func (h Host) FetchResponseBytes() int64 { return h.buffer(8<<20, 128<<20+h.furtherHeap()/12) }

// FetchResponseFiles is how many files the responses with records may keep open, if logFiles log files may be open.
// It is at least 256, because with fewer even an idle broker would have to send smaller responses.
func FetchResponseFiles(logFiles int) int { return max(logFiles/2, 256) }

// FetchesAtOnce is how many responses with records are made at the same time. It far exceeds the number of cores,
// because a response that waits for the disk uses no core.
func (h Host) FetchesAtOnce() int { return 16 * max(h.Cores, 2) }

// LoginBytes is the memory for packets above 8 KiB of clients that are not authenticated yet.
func (h Host) LoginBytes() int64 { return h.buffer(1<<20, 8<<20+h.furtherHeap()/256) }

// PendingHandshakes is how many TLS handshakes may wait for their clients. Each takes some 30 KiB.
func (h Host) PendingHandshakes() int { return int(h.buffer(125, 1000+h.furtherHeap()>>20)) }

// OverflowConnections is how many connections the inter-broker listener still accepts when the limits of connections are reached,
// so that clients cannot lock other brokers out. On these connections, brokers are served and clients wait. The connections take
// at most 1/16 of openFiles, the limit of open files.
func (h Host) OverflowConnections(openFiles int) int {
	return min(1000+int(h.furtherHeap()>>20), openFiles/16)
}

// HandshakesAtOnce is how many TLS handshakes compute at the same time. The other cores are left for requests.
func (h Host) HandshakesAtOnce() int { return max(h.Cores/2, 1) }

var serverBudgets = slices.Concat(serverBudgetsOf("client"), serverBudgetsOf("broker"), []Budget{
	{
		Name: "one_request", What: "memory to handle one request", Follows: "1/2 of the heap", Value: Host.MaxWorkBytes,
		WhenFull: "The connection is closed, and the log says how much the request needs.",
		Advice:   "Find the client in the log, and let it send smaller requests, or give the broker more memory.",
	},
	{
		Name: "overflow_connections", What: "the connections that wait above the limits",
		Follows: "1,000, and one for each MiB of the heap above 768 MiB; at most 1/16 of the limit of open files", Unit: Count,
		Value:    func(h Host) int64 { return int64(h.OverflowConnections(math.MaxInt32)) }, // as if open files had no limit
		WhenFull: "The connection of the client that has waited longest is closed.",
		Advice:   "Raise the limit that clients have reached: max.connections, max.connection.creation.rate, or ulimit -n.",
	},
	{
		Name: "login_packets", What: "memory for packets above 8 KiB before the authentication",
		Follows: "8 MiB, and 1/256 of the heap above 768 MiB", Value: Host.LoginBytes, Waits: true, HarmlessFor: burstDuration,
		WhenFull: "Logins with large tokens wait.",
		Advice:   "Look in the log for clients that do not complete their logins, or give the broker more memory.",
	},
	{
		Name: "handshakes", What: "TLS handshakes that wait for their clients", Unit: Count,
		Follows:  "1,000, and one for each MiB of the heap above 768 MiB; as many again for brokers",
		Value:    asInt64(Host.PendingHandshakes),
		WhenFull: "The connection that has waited longest is closed.",
		Advice:   "Look in the log for clients that do not complete their handshakes, or set max.connection.creation.rate.",
	},
	{
		Name: "handshake_cores", What: "TLS handshakes that compute at a time", Unit: Count,
		Follows: "half of the cores; as many again for brokers", Value: asInt64(Host.HandshakesAtOnce), Waits: true,
		HarmlessFor: burstDuration,
		WhenFull:    "New connections wait.",
		Advice:      "Let the clients keep their connections, or give the broker more cores.",
	},
})

// serverBudgetsOf describes the budgets that all senders of one kind share: "client" or "broker".
func serverBudgetsOf(sender string) []Budget {
	senders := sender + "s"
	return []Budget{
		{
			Name: sender + "_requests", What: "memory for requests of " + senders + " above 8 KiB",
			Follows: "112 MiB, and 1/12 of the heap above 768 MiB", Value: Host.RequestBytes, Waits: true,
			WhenFull: "Requests wait in their sockets. Those that have arrived or arrive fast do not wait for slow ones.",
			Advice: "Look for a slow disk, and for " + senders + " that send requests above 1 MiB on slow links, " +
				"or give the broker more memory.",
		},
		{
			Name: sender + "_work", What: "memory to handle large requests of " + senders,
			Follows: "64 MiB, and 1/32 of the heap above 768 MiB", Value: Host.WorkBytes, Waits: true,
			WhenFull: "Large requests wait. After 10 s the connection is closed.",
			Advice:   "Give the broker more memory.",
		},
		{
			Name: sender + "_responses", What: "memory for responses to " + senders + " without records",
			Follows: "64 MiB, and 1/32 of the heap above 768 MiB", Value: Host.ResponseBytes, Waits: true,
			WhenFull: "Requests of the kinds that use this memory wait. Connections that read nothing for 500 ms are closed.",
			Advice:   "Look in the log for " + senders + " that do not read their responses, or give the broker more memory.",
		},
		{
			Name: sender + "_fetch_responses", What: "memory for responses to " + senders + " with records",
			Follows: "128 MiB, and 1/12 of the heap above 768 MiB", Value: Host.FetchResponseBytes, HarmlessFor: burstDuration,
			WhenFull: "Responses get smaller, down to one batch. Connections that read nothing for 10 s are closed.",
			Advice:   "Look for slow " + senders + " that fetch from many partitions, or give the broker more memory.",
		},
		{
			Name: sender + "_fetch_files", What: "files that responses to " + senders + " keep open, beside the first of each",
			Follows: "half of the open log files, at least 256", Unit: Count,
			Value: func(h Host) int64 { return int64(FetchResponseFiles(h.LogFiles())) }, HarmlessFor: burstDuration,
			WhenFull: "Responses get smaller, down to 64 KiB or one batch.",
			Advice:   "Raise ulimit -n, or LimitNOFILE of the service, and gracchus.log.max.open.files if it is set.",
		},
		{
			Name: sender + "_fetches_at_once", What: "responses to " + senders + " with records that are made at a time",
			Follows: "16 for each core, at least 32", Unit: Count,
			Value: asInt64(Host.FetchesAtOnce), Waits: true, HarmlessFor: burstDuration,
			WhenFull: "Further fetches wait. After 500 ms, those that wait for a disk no longer count.",
			Advice:   "Look for a slow disk, or give the broker more cores.",
		},
	}
}
