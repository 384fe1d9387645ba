package sizing

import "github.com/gracchus-mq/gracchus/protocol/record"

// This file sizes the limits on work that runs at the same time.

// SpareCores is how many requests or tasks of one kind may compute at a time. It leaves one processor free for Produce and Fetch
// requests, which would otherwise wait behind the other work. On a host with two processors, the free one lowers their wait from
// 100 ms to between 15 and 30 ms.
func (h Host) SpareCores() int { return max(h.Cores-1, 1) }

// WaitingHandlers is how many requests of one API are handled at a time if they may wait for ZooKeeper, for new topics or for
// other replicas.
func (h Host) WaitingHandlers() int { return 16 * h.workSteps(8) }

// Conversions is how many batches are converted to an old format at a time.
func (h Host) Conversions() int { return h.Cores }

// LargeBatches is how many batches of record.LargePayload (32 MiB) may be decompressed at a time. It also limits how many
// partitions of relay topics may hold large batches.
func (h Host) LargeBatches() int { return h.workSteps(2) }

// DecompressedBytes is the memory for all decompressed batches that are larger than 1 MiB.
func (h Host) DecompressedBytes() int64 {
	return h.buffer(4<<20, int64(h.LargeBatches())*record.LargePayload)
}

// Decoders is how many partitions may hold decoded batches at a time. Queues and relay topics each have this limit.
func (h Host) Decoders() int { return int(h.buffer(2, 4)) * h.workSteps(4) }

// DeadLetterWriters is how many partitions of queues hold dead letters in memory at a time.
func (h Host) DeadLetterWriters() int { return 2 * h.Decoders() }

// GarbageBytes is how much garbage may accumulate before the garbage collector runs. Package heap allows less for a very small heap,
// and more for a large one. The size grows with the cores. With a fixed size, twice the cores would cause twice as many
// collections, and each would interrupt twice as many cores.
func (h Host) GarbageBytes() int64 { return (12 << 20) * int64(h.workSteps(2)) }

var workBudgets = []Budget{
	{
		Name: "decompressions", What: "batches that are decompressed at a time", Unit: Count,
		Follows: "all cores but one", Value: asInt64(Host.SpareCores), Waits: true,
		WhenFull: "Producers of compressed batches wait.",
		Advice:   "Give the broker more cores, spread the leaders over more brokers, or let the producers use lz4.",
	},
	{
		Name: "decompressed_batches", What: "memory for decompressed batches above 1 MiB",
		Follows: "32 MiB for each 2 cores and 768 MiB of heap", Value: Host.DecompressedBytes, Waits: true,
		WhenFull: "Producers of such batches wait. A batch that is larger than this memory is decompressed alone.",
		Advice:   "Lower batch.size of the producers that compress, or give the broker more cores and memory.",
	},
	{
		Name: "conversions", What: "batches that are converted for old consumers at a time", Unit: Count,
		Follows: "the cores", Value: asInt64(Host.Conversions), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "The responses to these consumers wait.",
		Advice:   "Upgrade the consumers that are older than Kafka 0.11, or give the broker more cores.",
	},
	{
		Name: "coordinator_loads", What: "partitions that each coordinator loads at a time", Unit: Count,
		Follows: "all cores but one", Value: asInt64(Host.SpareCores), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "Clients of the other partitions get COORDINATOR_LOAD_IN_PROGRESS, and retry.",
		Advice:   "Check that __consumer_offsets and __transaction_state are compacted, or give the broker more cores.",
	},
	{
		Name: "share_decoders", What: "partitions of queues that decode a batch at a time", Unit: Count,
		Follows: "4 for each 4 cores and 768 MiB of heap", Value: asInt64(Host.Decoders), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "The workers of the other partitions get their jobs later.",
		Advice:   "Look for a slow disk, let the producers send smaller batches, or give the broker more cores and memory.",
	},
	{
		Name: "dead_letter_writers", What: "partitions of queues that write dead letters at a time", Unit: Count,
		Follows: "8 for each 4 cores and 768 MiB of heap", Value: asInt64(Host.DeadLetterWriters), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "The dead letters of the other partitions wait.",
		Advice:   "Find out why so many jobs fail, check the replicas of the dead-letter topics, or give the broker more cores and memory.",
	},
	{
		Name: "relay_decoders", What: "partitions of relay topics that hold decoded records at a time", Unit: Count,
		Follows: "4 for each 4 cores and 768 MiB of heap", Value: asInt64(Host.Decoders), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "The other partitions forward their records later.",
		Advice:   "Spread the relay partitions over more brokers, or give the broker more cores and memory.",
	},
	{
		Name: "relay_large_batches", What: "partitions of relay topics that hold more than 8 MiB of records at a time", Unit: Count,
		Follows: "1 for each 2 cores and 768 MiB of heap", Value: asInt64(Host.LargeBatches), Waits: true, HarmlessFor: burstDuration,
		WhenFull: "Other such partitions forward their records later.",
		Advice:   "Lower batch.size of the producers of relay topics, or give the broker more cores and memory.",
	},
	{
		// The limit is this value or a third of the live heap, whichever is larger.
		What:    "garbage in the heap, if a third of the live data is less",
		Follows: "12 MiB for each 2 cores and 768 MiB of heap", Value: Host.GarbageBytes,
		WhenFull: "The garbage collector runs.", Metric: "go_gc_duration_seconds",
	},
}

var handlerBudgets = []Budget{
	{
		Name: "handlers", What: "requests of one API, such as Metadata or CreateTopics, that are handled at a time", Unit: Count,
		Follows: "16 for each 8 cores and 768 MiB of heap, at least all cores but one", Waits: true, HarmlessFor: burstDuration,
		Value:    func(h Host) int64 { return int64(max(h.WaitingHandlers(), h.SpareCores())) },
		WhenFull: "Further requests of that API wait. Produce, Fetch and heartbeats have no such limit.",
		Advice: "Find the API with the longest times in kafka_network_requestmetrics, and let the clients send it less often. " +
			"Or check the speed of ZooKeeper, or give the broker more cores.",
	},
	{
		What: "requests of one API that only computes, such as ListOffsets, at a time", Unit: Count,
		Follows: "all cores but one", Value: asInt64(Host.SpareCores),
		WhenFull: "Further requests of that API wait, and count for the label of the row above.",
		Metric:   "gracchus_budget_wait_seconds_total",
	},
}
