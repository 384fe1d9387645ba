package sizing

import "github.com/gracchus-mq/gracchus/protocol/record"

// SpareCores is how many requests or tasks of one kind may compute at a time. They leave one processor to produce and fetch
// requests. Otherwise these wait for the time slices of the others: 100 ms with two processors, instead of 15 to 30.
func (m Machine) SpareCores() int { return max(m.Cores-1, 1) }

// WaitingHandlers is how many requests of one API are handled at a time if they may wait for ZooKeeper, for new topics or for
// other replicas.
func (m Machine) WaitingHandlers() int { return 16 * m.workSteps(8) }

// Conversions is how many batches are converted to an old format at a time.
func (m Machine) Conversions() int { return max(m.Cores, 1) }

// LargeBatches is how many batches of the largest usual size may be decompressed at a time.
func (m Machine) LargeBatches() int { return m.workSteps(2) }

// DecompressedBytes is the memory for all decompressed batches that are larger than 1 MiB.
func (m Machine) DecompressedBytes() int64 { return int64(m.LargeBatches()) * record.LargePayload }

// Decoders is how many partitions of queues, and how many of relay topics, hold decoded batches for their work at a time.
func (m Machine) Decoders() int { return 4 * m.workSteps(4) }

// DeadLetterWriters is how many share-partitions hold dead letters in memory at a time.
func (m Machine) DeadLetterWriters() int { return 2 * m.Decoders() }

// GarbageBytes is how much garbage the heap may collect before a collection, if a third of its live data is less. Each core
// allocates, and each collection interrupts all cores. So with a fixed size, their cost would grow with the square of the cores.
func (m Machine) GarbageBytes() int64 { return 12 << 20 * int64(m.workSteps(2)) }

var workBudgets = []Budget{
	{
		Name: "decompressions", What: "batches that are decompressed at a time", Unit: Count,
		Follows: "all cores but one", Value: asInt64(Machine.SpareCores), Waits: true,
		WhenFull: "Producers of compressed batches wait.",
		Advice:   "Give the broker more cores, spread the leaders over more brokers, or let the producers use lz4.",
	},
	{
		Name: "decompressed_batches", What: "memory for decompressed batches above 1 MiB",
		Follows: "32 MiB for each 2 cores and 768 MiB of heap", Value: Machine.DecompressedBytes, Waits: true,
		WhenFull: "Producers of such batches wait. A batch that is larger than this memory is decompressed alone.",
		Advice:   "Lower batch.size of the producers that compress, or give the broker more cores and memory.",
	},
	{
		What: "batches that are converted for old consumers at a time", Unit: Count,
		Follows: "the cores", Value: asInt64(Machine.Conversions),
		WhenFull: "Their responses wait.",
	},
	{
		What: "partitions that a coordinator loads at a time", Unit: Count,
		Follows: "all cores but one", Value: asInt64(Machine.SpareCores),
		WhenFull: "Clients of the others get COORDINATOR_LOAD_IN_PROGRESS, and retry.",
	},
	{
		What: "partitions of queues that decode a batch at a time, and as many of relay topics", Unit: Count,
		Follows: "4 for each 4 cores and 768 MiB of heap", Value: asInt64(Machine.Decoders),
		WhenFull: "The others wait.",
	},
	{
		What: "partitions of relay topics that hold more than 8 MiB of records at a time", Unit: Count,
		Follows: "1 for each 2 cores and 768 MiB of heap", Value: asInt64(Machine.LargeBatches),
		WhenFull: "The others wait.",
	},
	{
		What: "partitions of queues that write dead letters at a time", Unit: Count,
		Follows: "8 for each 4 cores and 768 MiB of heap", Value: asInt64(Machine.DeadLetterWriters),
		WhenFull: "The others wait.",
	},
	{
		What:    "garbage in the heap, if a third of the live data is less",
		Follows: "12 MiB for each 2 cores and 768 MiB of heap", Value: Machine.GarbageBytes,
		WhenFull: "The garbage collector runs.",
	},
}

var handlerBudgets = []Budget{
	{
		Name: "handlers", What: "requests of one API, such as Metadata or CreateTopics, that are handled at a time", Unit: Count,
		Follows: "16 for each 8 cores and 768 MiB of heap", Waits: true,
		Value:    func(m Machine) int64 { return int64(max(m.WaitingHandlers(), m.SpareCores())) },
		WhenFull: "Further requests of that API wait. Produce, Fetch and heartbeats have no such limit.",
		Advice: "Find the API with the longest times in kafka_network_requestmetrics, and let the clients send it less often. " +
			"Or check the speed of ZooKeeper, or give the broker more cores.",
	},
	{
		What: "the same for an API that only computes, such as ListOffsets", Unit: Count,
		Follows: "all cores but one", Value: asInt64(Machine.SpareCores),
		WhenFull: "Further requests of that API wait, and count for the budget above.",
	},
}
