package sizing

import "github.com/gracchus-mq/gracchus/config"

// keyBytes is Kafka's default of log.cleaner.dedupe.buffer.size: the memory in which all compaction threads together keep the
// keys of records.
const keyBytes = 128 << 20

// Cleaner returns the settings of compaction with defaults that fit the host. Values that the user has set are kept. By default
// there is one thread for each 8 cores, but only so many that each has keyBytes for its keys. There is at least one thread.
func (h Host) Cleaner(c config.Cleaner) config.Cleaner {
	if !c.DedupeBytesGiven {
		c.DedupeBytes = h.buffer(8<<20, max(keyBytes, h.HeapBytes/32))
	}
	if !c.ThreadsGiven {
		c.Threads = max(min(h.Cores/8, int(c.DedupeBytes/keyBytes)), 1)
	}
	return c
}

// LogFiles is how many log files may stay open, if the limit of open files allows that. Each open file takes memory in the kernel,
// so the number follows the host's memory: 100,000 for each 768 MiB of heap, which is one of the heapSteps.
func (h Host) LogFiles() int { return 100_000 * h.heapSteps() }

// ReservedFiles is the part of the limit of open files that neither log files nor clients get. It grows with the limit,
// because a broker of a large cluster opens thousands of connections to the others. It is a twentieth of the limit and at least
// 1024, but never more than a quarter of the limit.
func ReservedFiles(limit int) int { return min(limit/4, max(1024, limit/20)) }

var logBudgets = []Budget{
	{
		Name: "log_files", What: "open log files", Unit: Count,
		Follows: "100,000 for each 768 MiB of heap, and at most half of the limit of open files",
		Value:   asInt64(Host.LogFiles), Setting: "gracchus.log.max.open.files", HarmlessRate: 1000,
		WhenFull: "The broker closes idle files and opens them again on use, which costs processor time.",
		Advice: "Raise the limit of open files (ulimit -n, or LimitNOFILE of the service) to six for each replica, " +
			"and raise gracchus.log.max.open.files above three for each.",
	},
	{
		Name: "compactions", What: "logs that are compacted at a time", Unit: Count,
		Follows: "1 for each 8 cores and 128 MiB of memory for keys", Setting: "log.cleaner.threads",
		Value: func(h Host) int64 { return int64(h.Cleaner(config.Cleaner{}).Threads) }, Waits: true, HarmlessFor: catchUpDuration,
		WhenFull: "The others wait, and kafka_log_logcleanermanager_max_dirty_percent grows.",
		Advice:   "Raise log.cleaner.threads, and log.cleaner.io.max.bytes.per.second if it is set, or use faster disks.",
	},
	{
		Name: "compaction_keys", What: "memory for the keys of all compactions",
		Follows: "1/32 of the heap, at least 128 MiB", Setting: "log.cleaner.dedupe.buffer.size",
		Value:    func(h Host) int64 { return h.Cleaner(config.Cleaner{}).DedupeBytes },
		WhenFull: "A log needs several compactions, and each reads it again.",
		Advice:   "Raise log.cleaner.dedupe.buffer.size, or give the broker more memory.",
	},
}
