package main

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
		{"creating 10,000 partitions: s", "partitions", creating, seconds},
		{"one idle fetch over 10,000 partitions: CPU µs", "partitions", fetchOfAll, cpuPerFetch},
		{"start in an empty directory to the first acknowledged record: ms", "startup", startupCell, firstRecord},
		{"start after kill -9 with 1,000 partitions, to the same: ms", "restart", restartCell, firstRecord},
		{"resident after start: MB", "memory", afterStart, resident},
		{"resident under load, at most: MB", "memory", underLoad, peak},
		{"5,000 idle connections add: MB", "connections", connectionsCell, grown},
		{"commit of an offset, 8 groups: CPU µs", "group-commits", commitCell(8), cpuPerCommit},
		{"commit of an offset, 500 groups: CPU µs", "group-commits", commitCell(500), cpuPerCommit},
		{"100 members join a group: ms", "group-members", joining, afterDelay},
		{"load of a million committed offsets: ms", "group-load", startWith, answersAfter},
		{"transactions a second, one producer", "transactions", transactionsCell(1), transactionsASecond},
		{"transactions a second, eight producers", "transactions", transactionsCell(8), transactionsASecond},
		{"three brokers: produce, batches of 16 KiB, CPU s/GB", "cluster-produce", producing(smallBatch, "none"), cpuPerGB},
		{"three brokers: producer to consumer, p99, ms", "cluster-latency", clusterLatencyCell, p99},
		{"three brokers: new leaders after the controller's death, s", "cluster-failover", failoverCell, leadersMoved},
		{"three brokers: resident under load, at most, MB", "cluster-memory", underLoad, peakOfAll},
	}
}

func resultsTable(r *Results) string {
	var rows [][]string
	for _, h := range headlines() {
		c := r.of(h.scenario).cell(h.cell)
		rows = append(rows, []string{h.what, number(c.median(ours, h.value)), number(c.median(kafka, h.value)), spread(c.ratios(ours, kafka, h.value))})
	}
	return table("lrrr", []string{"", "Gracchus", "Kafka", "Of Kafka's"}, rows)
}
