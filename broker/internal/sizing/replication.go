package sizing

// ReplicaFetchers is the default of num.replica.fetchers: how many fetchers this broker runs for each other broker. others is
// the number of other brokers. The result is a quarter of the cores, unless all fetchers together would then outnumber the
// cores, or their responses would not fit into the memory. It is at least 1.
func (h Host) ReplicaFetchers(others int) int {
	const (
		usualResponse = 10 << 20 // the default of replica.fetch.response.max.bytes
		mostFetchers  = 256      // an upper limit, because each fetcher's connection takes one of the reserved file descriptors
	)
	maxTotal := min(h.Cores, int(h.ReplicaResponseBytes()/usualResponse), mostFetchers)
	maxPerBroker := maxTotal / max(others, 1)
	return max(min(h.Cores/4, maxPerBroker), 1)
}

// ReplicaResponseBytes is the memory for the responses that followers get from all their leaders together.
func (h Host) ReplicaResponseBytes() int64 { return h.buffer(4<<20, h.HeapBytes/4) }

// TransferSteps is the number of steps between two pauses, when a follower catches up or a log moves between disks. Each step
// transfers one piece of the log. The pause leaves a core to producers, which matters less with many cores. The number has an
// upper limit, because the pauses also relieve the disks and the network.
func (h Host) TransferSteps() int { return min(max(h.Cores/2, 1), 8) }

// DirectoryAppendBytes is how many bytes of clients' records may wait for one log directory. It is a small part of the memory
// for requests, so that a disk that hangs leaves memory for the requests to other disks.
func (h Host) DirectoryAppendBytes() int64 { return h.buffer(2<<20, max(h.HeapBytes/32, 28<<20)) }

// LogWorkers is how many logs are loaded at a time, and how many partitions change their role at a time. It is twice the
// cores, because both kinds of work spend a part of their time waiting for a disk.
func (h Host) LogWorkers() int { return 2 * h.Cores }

// TransactionConnections is the number of connections on which a coordinator sends transaction markers to one broker. A
// partition's leader uses the same number of connections to verify transactions.
func (h Host) TransactionConnections() int { return min(max(h.Cores/8, 1), 4) }

// MarkerWriters is how many goroutines may write the transaction markers of one request.
func (h Host) MarkerWriters() int { return max(h.Cores/2, 1) }

var replicationBudgets = []Budget{
	{
		What: "fetchers for each leader, among three brokers", Unit: Count, Setting: "num.replica.fetchers",
		Follows:  "a quarter of the cores; one for each core over all leaders; at least one",
		Value:    func(h Host) int64 { return int64(h.ReplicaFetchers(2)) },
		WhenFull: "Followers fall behind.", Metric: "kafka_server_replicafetchermanager_maxlag",
	},
	{
		Name: "replica_responses", What: "memory for the responses of all leaders",
		Follows: "1/4 of the heap", Value: Host.ReplicaResponseBytes, HarmlessFor: catchUpDuration,
		WhenFull: "Each fetcher gets an equal part, so followers need more requests. A larger batch is fetched whole.",
		Advice:   "Give the broker more memory, or lower num.replica.fetchers if it is set.",
	},
	{
		What: "steps for one pause, when a replica catches up or moves", Unit: Count, Follows: "half of the cores, from 1 to 8",
		Value:    asInt64(Host.TransferSteps),
		WhenFull: "The replica pauses.", Metric: "kafka_server_replicafetchermanager_maxlag",
	},
	{
		Name: "directory_appends", What: "records that wait for one log directory", Follows: "1/32 of the heap, at least 28 MiB",
		Value: Host.DirectoryAppendBytes, Waits: true,
		WhenFull: "Producers wait. If the disk hangs, they get KAFKA_STORAGE_ERROR.",
		Advice:   "Check the disks with gracchus_log_directory_write_seconds, and add log directories or use faster disks.",
	},
	{
		What: "logs that load, or partitions that change their role, at a time", Unit: Count, Follows: "twice the cores",
		Value:    asInt64(Host.LogWorkers),
		WhenFull: "A start or a LeaderAndIsr request takes longer.", Metric: "kafka_network_requestmetrics_totaltimems",
	},
	{
		What: "connections to one broker for transaction markers, and as many for verifications", Unit: Count,
		Follows: "an eighth of the cores, from 1 to 4", Value: asInt64(Host.TransactionConnections),
		WhenFull: "Markers share the next request. A Produce waits for its verification.", Metric: "kafka_network_requestmetrics_totaltimems",
	},
	{
		What: "goroutines that write the markers of one request", Unit: Count, Follows: "half of the cores",
		Value:    asInt64(Host.MarkerWriters),
		WhenFull: "Each writes several markers in turn, so WriteTxnMarkers takes longer.", Metric: "kafka_network_requestmetrics_totaltimems",
	},
}
