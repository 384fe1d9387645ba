package sizing

// This file sizes the work with remote systems: tiered storage, and mirrors.

// RemoteReadBytes is the memory for all reads from tiered storage, with their read-ahead and indexes.
func (h Host) RemoteReadBytes() int64 { return h.buffer(8<<20, max(64<<20, h.HeapBytes/32)) }

// Downloads is how many downloads from tiered storage run at a time. They mostly wait for the store.
func (h Host) Downloads() int { return int(h.buffer(16, 128)) * h.workSteps(8) }

// DownloadCores is how many downloads read from their sockets at a time. The other cores are free for producers.
func (h Host) DownloadCores() int { return max(h.Cores/2, 1) }

// Uploads is how many segments are uploaded to tiered storage at a time. A small host has Kafka's default. An upload that
// compresses or encrypts takes about 16 MiB.
func (h Host) Uploads() int { return int(h.buffer(1, 10)) * h.workSteps(16) }

// MirrorBytes is the memory for the fetch responses of all mirrors. 64 MiB are enough for four fetchers of near sources.
func (h Host) MirrorBytes() int64 { return h.buffer(4<<20, max(64<<20, h.HeapBytes/32)) }

var remoteBudgets = []Budget{
	{
		Name: "remote_reads", What: "memory for reads from tiered storage",
		Follows: "1/32 of the heap, at least 64 MiB", Value: Host.RemoteReadBytes, Setting: "gracchus.remote.memory.bytes", Waits: true,
		WhenFull: "Consumers of remote records wait.",
		Advice:   "Raise gracchus.remote.memory.bytes, give the broker more memory, or let fewer consumers read old records at a time.",
	},
	{
		Name: "downloads", What: "downloads from tiered storage at a time", Unit: Count,
		Follows: "128 for each 8 cores and 768 MiB of heap", Value: asInt64(Host.Downloads), Waits: true,
		WhenFull: "Consumers of remote records wait.",
		Advice:   "Check the latency of the store, give the broker more cores and memory, or let fewer consumers read old records at a time.",
	},
	{
		Name: "download_cores", What: "downloads that use a processor at a time", Unit: Count,
		Follows: "half of the cores", Value: asInt64(Host.DownloadCores), Waits: true, HarmlessFor: catchUpDuration,
		WhenFull: "They take turns, so consumers of remote records read more slowly.",
		Advice:   "Give the broker more cores, or let fewer consumers read old records at a time.",
	},
	{
		Name: "uploads", What: "uploads to tiered storage at a time", Unit: Count,
		Follows: "10 for each 16 cores and 768 MiB of heap", Value: asInt64(Host.Uploads), Waits: true,
		Setting:  "remote.log.manager.copier.thread.pool.size",
		WhenFull: "Segments wait on the disk, and kafka_server_brokertopicmetrics_remotecopylagbytes grows.",
		Check:    "tiered-behind",
	},
	{
		Name: "mirror_responses", What: "memory for the fetches of all mirrors",
		Follows: "1/32 of the heap, at least 64 MiB", Value: Host.MirrorBytes, HarmlessFor: catchUpDuration,
		WhenFull: "The responses get smaller, so mirrors of a distant source copy more slowly.",
		Advice:   "Give the broker more memory if gracchus_mirror_lag_seconds grows.",
	},
}
