package main

import "slices"

// headline is one row of the results in docs/performance.md. It shows one value of both
// brokers. The tables of a scenario (bench tables) show the other values.
type headline struct {
	what     string
	scenario string
	cell     string
	value    string
}

func headlines() []headline {
	const record = 1 << 10
	producing := func(batch int, codec string) string {
		return load{record: record, batch: batch, codec: codec, acks: "all"}.String()
	}
	reading := func(batch int, fetch int) string {
		return reading{load{record: record, batch: batch, codec: "none"}, fetch}.String()
	}
	return []headline{
		{"produce, batches of 16 KiB: CPU s/GB", "produce", producing(smallBatch, "none"), cpuPerGB},
		{"produce, batches of 1 MiB: CPU s/GB", "produce", producing(1<<20, "none"), cpuPerGB},
		{"produce, batches of 16 KiB, zstd: CPU s/GB", "produce", producing(smallBatch, "zstd"), cpuPerGB},
		{"consume, 16 KiB a fetch: CPU s/GB", "consume", reading(smallBatch, batchAtATime), cpuPerGB},
		{"consume, 1 MiB a fetch: CPU s/GB", "consume", reading(1<<20, defaultFetch), cpuPerGB},
		{"produce over TLS, batches of 16 KiB: CPU s/GB", "tls", "produce, 16 KiB batches", cpuPerGB},
		{"produce over TLS, batches of 1 MiB: CPU s/GB", "tls", "produce, 1 MiB batches", cpuPerGB},
		{"consume over TLS, 1 MiB a fetch: CPU s/GB", "tls", "consume, 1 MiB batches", cpuPerGB},
		{"1,000 new TLS connections, RSA-2048: CPU s", "tls", "connections, RSA-2048", cpuPer1000},
		{"1,000 new TLS connections, ECDSA P-256: CPU s", "tls", "connections, ECDSA P-256", cpuPer1000},
		{"an idle TLS connection adds: kB", "tls", idleTLS, grownPerConnection},
		{"producer to consumer, 2,000 records a second: p50, ms", "latency", latencyCell, p50},
		{"producer to consumer, 2,000 records a second: p99, ms", "latency", latencyCell, p99},
		{"1,000 producers, 5,000 small requests a second: CPU µs per batch", "many-clients", manyProducers, cpuPerBatch},
		{"3,000 a second, and 200 waiting consumers: CPU µs per batch", "many-clients", manyConsumers, cpuPerBatch},
		{"the same: p99 of a produce, ms", "many-clients", manyConsumers, p99},
		{"100 producers, 50 partitions in each request: CPU µs per batch", "many-clients", wideRequests, cpuPerBatch},
		{"synced writes of 100 producers, one partition: batches a second", "synced", syncedOne, batchesASecond},
		{"the same on 100 partitions", "synced", syncedMany, batchesASecond},
		{"p99 of a produce while a backlog is read from the disk, ms", "background", coldBacklog, p99},
		{"the same while a topic is compacted", "background", compacting, p99},
		{"the same while one of three brokers catches up", "background", catchingUp, p99},
		{"creating 10,000 partitions: s", "partitions", creating, seconds},
		{"one idle fetch over 10,000 partitions: CPU µs", "partitions", fetchOfAll, cpuPerFetch},
		{"start in an empty directory to the first acknowledged record: ms", "startup", startupCell, firstRecord},
		{"start after kill -9 with 1,000 partitions, to the same: ms", "restart", restartCell, firstRecord},
		{"resident after start: MB", "memory", afterStart, resident},
		{"the same without the pages of the program file", "memory", afterStart, anonymous},
		{"resident under load, at most: MB", "memory", underLoad, peak},
		{"5,000 idle connections add: MB", "connections", connectionsCell, grown},
		{"commit of an offset, 8 groups: CPU µs", "group-commits", commitCell(8), cpuPerCommit},
		{"commit of an offset, 500 groups: CPU µs", "group-commits", commitCell(500), cpuPerCommit},
		{"100 members join a group: ms", "group-members", joining, afterDelay},
		{"load of a million committed offsets: ms", "group-load", startWith, answersAfter},
		{"transactions a second, one producer (version 2 against 1)", "transactions", transactionsCell(1), transactionsASecond},
		{"the same with eight producers", "transactions", transactionsCell(8), transactionsASecond},
		{"three brokers: produce, batches of 16 KiB, CPU s/GB", "cluster-produce", producing(smallBatch, "none"), cpuPerGB},
		{"three brokers: producer to consumer, p99, ms", "cluster-latency", clusterLatencyCell, p99},
		{"three brokers: new leaders after the controller's death, s", "cluster-failover", failoverCell, leadersMoved},
		{"three brokers: resident under load, at most, MB", "cluster-memory", underLoad, peakOfAll},
	}
}

// peerHeadline is a row about something that is not compared with Kafka 3.9. Its peer is "" if it has none.
type peerHeadline struct {
	headline
	peer string
}

func peerHeadlines() []peerHeadline {
	partitions := scaling{name: largeClusterCell}.cells()
	return []peerHeadline{
		{headline{"100 members form a group: CPU ms (Kafka 4.3)", "group-assignment", formingCell, cpuMS}, kafka4},
		{headline{"100 members form a group: until it is stable, ms (Kafka 4.3)", "group-assignment", formingCell, untilStable}, kafka4},
		{headline{"one more member joins 1,000: CPU ms (Kafka 4.3)", "group-assignment", oneMoreCell, cpuAddedMS}, kafka4},
		{headline{"the longest commit of another group meanwhile, ms (Kafka 4.3)", "group-assignment", oneMoreCell, longestCommit}, kafka4},
		{headline{"queue, batches of 100: CPU s (Kafka 4.3)", "queues", queueBatchCell, cpuPer100k}, kafka4},
		{headline{"the same (RabbitMQ, classic queue)", "queues", queueBatchCell, cpuPer100k}, rabbitClassic},
		{headline{"the same (RabbitMQ, quorum queue)", "queues", queueBatchCell, cpuPer100k}, rabbitQuorum},
		{headline{"queue, single messages: CPU s (Kafka 4.3)", "queues", queueSingleCell, cpuPer100k}, kafka4},
		{headline{"the same (RabbitMQ, classic queue)", "queues", queueSingleCell, cpuPer100k}, rabbitClassic},
		{headline{"the same (RabbitMQ, quorum queue)", "queues", queueSingleCell, cpuPer100k}, rabbitQuorum},
		{headline{"queue, single messages, a backlog of 5,000: CPU s (Kafka 4.3)", "queues", queueBacklogCell, cpuPer100k}, kafka4},
		{headline{"the same (our queue with a backlog of a million)", "queues", queueBacklogCell, cpuPer100k}, oursLong},
		{headline{"queue, producer to a waiting worker: p99, ms (Kafka 4.3)", "queues", queueLatencyCell, p99}, kafka4},
		{headline{"idle queue, 8 waiting workers: CPU ms a minute (Kafka 4.3)", "queues", queueIdleCell, cpuPerMinute}, kafka4},
		{headline{"one partition, 32 workers, jobs of 20 ms: jobs/s (one consumer)", "jobs", slowJobsCell, jobsASecond}, oneConsumer},
		{headline{"the same (our queue with order by key)", "jobs", slowJobsCell, jobsASecond}, oursRandomKeys},
		{headline{"1 million waiting jobs: bytes of live heap for each", "jobs", manyRetries, heapPerRetry}, ""},
		{headline{"1 million waiting jobs: until a new leader works, s", "jobs", manyRetries, leaderWorks}, ""},
		{headline{"routes to three targets, batches of 100: CPU s (RabbitMQ)", "relay-routes", routesCell, cpuPer100k}, rabbitMQ},
		{headline{"the same (the floor)", "relay-routes", routesCell, cpuPer100k}, theFloor},
		{headline{"the same (our plain produce and consume)", "relay-routes", routesCell, cpuPer100k}, plainPath},
		{headline{"half message and commit, one at a time: CPU s (RocketMQ)", "relay-half", halfAloneCell, cpuPer100k}, rocketMQ},
		{headline{"half message and commit, batches of 100: CPU s (RocketMQ)", "relay-half", halfBatchCell, cpuPer100k}, rocketMQ},
		{headline{"timers, batches of 100: CPU s (RocketMQ)", "relay-timers", timersCell, cpuPer100k}, rocketMQ},
		{headline{"timers, 2,000 a second: late at p99, ms (RocketMQ)", "relay-timers", latenessCell, lateP99}, rocketMQ},
		{headline{"10 million waiting timers: bytes of live heap for each", "relay-waiting", manyTimers, heapPerTimer}, ""},
		{headline{"10 million waiting timers: resident bytes for each", "relay-waiting", manyTimers, residentPerTimer}, ""},
		{headline{"10 million waiting timers: until a new leader works, s", "relay-waiting", manyTimers, leaderWorks}, ""},
		{headline{"1 million waiting timers: until a new leader works, s", "relay-waiting", fewTimers, leaderWorks}, ""},
		{headline{"10 million ids against duplicates: bytes of live heap for each", "relay-dedup", manyIDs, heapPerID}, ""},
		{headline{"10 million ids against duplicates: resident bytes for each", "relay-dedup", manyIDs, residentPerID}, ""},
		{headline{"10 million ids against duplicates: until a new leader works, s", "relay-dedup", manyIDs, leaderWorks}, ""},
		{headline{"1 million ids against duplicates: until a new leader works, s", "relay-dedup", fewIDs, leaderWorks}, ""},
		{headline{"three brokers, 5,000 partitions: new leaders, s", "tenfold", partitions[0], leadersMoved}, ""},
		{headline{"the same with 50,000", "tenfold", partitions[1], leadersMoved}, ""},
		{headline{"three brokers, 5,000 partitions: start after kill -9, s", "tenfold", partitions[0], untilReady}, ""},
		{headline{"the same with 50,000", "tenfold", partitions[1], untilReady}, ""},
	}
}

// withheld stands for a comparison that the stored results cannot support.
const withheld = "withheld"

// needsWarmJVM reports whether the peer's figure depends on how far its compiler is. No run proves that the
// compiler was done, and an unfinished one can make the peer look several times worse.
//
// Memory and the start need no warm peer. Kafka's rate of transactions comes from the waits in its protocol.
func (h headline) needsWarmJVM(peer string) bool {
	if peer != kafka && peer != kafka4 && peer != rocketMQ {
		return false
	}
	return h.cell != idleTLS && !slices.Contains([]string{"startup", "restart", "memory", "connections", "cluster-memory", "transactions"}, h.scenario)
}

// row compares Gracchus with a peer, if there is one.
func (h headline) row(r *Results, peer string) []string {
	c := r.of(h.scenario).cell(h.cell)
	if peer == "" {
		return []string{h.what, number(c.median(ours, h.value)), "", ""}
	}
	if h.needsWarmJVM(peer) {
		return []string{h.what, number(c.median(ours, h.value)), "", withheld}
	}
	return []string{h.what, number(c.median(ours, h.value)), number(c.median(peer, h.value)), spread(c.ratios(ours, peer, h.value))}
}

func resultsTable(r *Results) string {
	var rows [][]string
	for _, h := range headlines() {
		rows = append(rows, h.row(r, kafka))
	}
	for _, h := range peerHeadlines() {
		rows = append(rows, h.row(r, h.peer))
	}
	return table("lrrr", []string{"", "Gracchus", "Peer", "Of the peer"}, rows)
}

// orderTable shows what the order by key costs.
func orderTable(r *Results) string {
	var rows [][]string
	for _, row := range []struct{ what, cell, subject string }{
		{"uncompressed batches of 16 KiB, keys in turn", plainJobsCell, oursKeysInTurn},
		{"the same with random keys", plainJobsCell, oursRandomKeys},
		{"Snappy batches of up to 1 MB, keys in turn", quickJobsCell, oursKeysInTurn},
		{"the same with random keys", quickJobsCell, oursRandomKeys},
	} {
		c := r.of("jobs").cell(row.cell)
		rows = append(rows, []string{
			row.what, number(c.median(row.subject, cpuPer100k)),
			spread(c.ratios(row.subject, ours, cpuPer100k)), spread(c.ratios(row.subject, orderFloor, cpuPer100k)),
		})
	}
	return table("lrrr", []string{"100,000 jobs in order", "CPU s", "Of no order", "Of the floor"}, rows)
}
