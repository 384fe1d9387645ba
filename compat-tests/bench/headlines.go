package main

import (
	"fmt"
	"slices"
)

// headline is a row of docs/reference/performance.md.
type headline struct {
	what string
	figure
	peer string
}

// producing names the cell of a load with records of 1 KiB.
func producing(batch int, codec string) string {
	return load{record: 1 << 10, batch: batch, codec: codec, acks: "all"}.String()
}

// mixFigure names a figure of the production mix in which both brokers do the same work.
func mixFigure(cell, value string) figure {
	return figure{"cluster-mix", withSetting(cell, fullValidation), value}
}

func headlines() []headline {
	consuming := reading{load{record: 1 << 10, batch: 1 << 20, codec: "none"}, defaultFetch}.String()
	return []headline{
		{"fail-over of the controller with 10,000 partitions, after its session ends: s",
			figure{"cluster-failover", failoverCell, leadersMoved}, kafka},
		{"10,000 idle partitions with one consumer: CPU ms a minute", figure{"partitions", idleWith, cpuPerMinute}, kafka},
		{"production mix on three brokers: peak memory of all three, MB", mixFigure(mixCell, peakOfAll), kafka},
		{"the same: producer to consumer, p99, ms", mixFigure(mixCell, p99), kafka},
		{"the same: p99.9, ms", mixFigure(mixCell, p999), kafka},
		{"the same during a rolling restart: p99, ms", mixFigure(rollingCell, p99), kafka},
		{"the same during a rolling restart: p99.9, ms", mixFigure(rollingCell, p999), kafka},
		{"1,000 producers, a broker with one core: requests a second, more is better", figure{"one-core", oneCoreCell, batchesASecond}, kafka},
		{"1,000 producers, 5,000 requests a second: CPU µs per batch", figure{"many-clients", manyProducers, cpuPerBatch}, kafka},
		{"100 producers on 100 partitions: batches a second, more is better", figure{"synced", unsynced, batchesASecond}, kafka},
		{"the same with `flush.messages=1`", figure{"synced", syncedMany, batchesASecond}, kafka},
		{"produce, batches of 1 MiB with lz4: CPU s/GB", figure{"produce", producing(1<<20, "lz4"), cpuPerGB}, kafka},
		{"the same with `record.validation=full`", figure{"produce", withSetting(producing(1<<20, "lz4"), fullValidation), cpuPerGB}, kafka},
		{"consume, 1 MiB a fetch: CPU s/GB", figure{"consume", consuming, cpuPerGB}, kafka},
		{"200 transactions a second, version 2: CPU µs each", figure{"transactions", pacedTransactions.cell(2), cpuPerTransaction}, kafka4},
		{"1,000 new TLS connections, RSA-2048: CPU s", figure{"tls", "connections, " + keyRSA, cpuPer1000}, kafka},
		{"the same with ECDSA P-256", figure{"tls", "connections, " + keyECDSA, cpuPer1000}, kafka},
		{"tiered storage, remote read: CPU s/GB", figure{"tiered", copyCell, remoteReading.cpu()}, kafka},
		{"streams group, rolling restart of 1,000 members: CPU ms", figure{streamsGroups, streamsRolling, cpuMS}, kafka4},
		{"100,000 half messages with their commits: CPU s", figure{"relay-half", halfAloneCell, cpuPer100k}, rocketMQ},
	}
}

// worst returns the worst processor time, and the worst of all other figures.
func worst(all []comparison) (found []headline) {
	all = ranked(all)
	for _, kind := range []struct {
		what string
		cpu  bool
	}{{"worst CPU time", true}, {"worst other figure", false}} {
		if i := slices.IndexFunc(all, func(c comparison) bool { return c.isCPU() == kind.cpu }); i >= 0 {
			c := all[i]
			found = append(found, headline{fmt.Sprintf("**%s:** %s, %s: %s", kind.what, c.scenario, c.cell, c.value), c.figure, c.other})
		}
	}
	return found
}

func (h headline) in(all []comparison) comparison { return find(all, h.figure, h.peer) }

// title also names a peer other than Kafka 3.9.2, and says how the work differs.
func (h headline) title(c comparison) string {
	what := h.what
	if h.peer != kafka {
		what += " (" + h.peer + ")"
	}
	for _, note := range c.notes {
		what += "; " + note
	}
	return what
}

func headlineTable(all []comparison, shown []headline) string {
	var rows [][]string
	for _, h := range shown {
		c := h.in(all)
		rows = append(rows, append([]string{h.title(c)}, c.columns()...))
	}
	return table("lrrr", []string{"", "Gracchus", "Peer", "Ratio (range)"}, rows)
}

// rangeOf sums up the comparisons of processor time with Kafka, and counts the figures that any peer wins.
func rangeOf(all []comparison) string {
	var cpu, equalCPU []comparison // the worst first
	lost, lostEachRound := 0, 0
	all = ranked(all)
	for _, c := range all {
		if c.lost() {
			lost++
		}
		if c.lostEachRound() {
			lostEachRound++
		}
		if !c.isCPU() || c.other != kafka && c.other != kafka4 {
			continue
		}
		cpu = append(cpu, c)
		if len(c.notes) == 0 {
			equalCPU = append(equalCPU, c)
		}
	}
	if len(cpu) == 0 {
		return "No stored run compares processor time with Kafka.\n"
	}
	highest, lowest := cpu[0], cpu[len(cpu)-1]
	return fmt.Sprintf(`In %d comparisons, Gracchus needs from %s to %s of Kafka's processor time.
In %d of them, both brokers do the same work, and their median is %s.
A peer is ahead in %d of all %d figures for processor time, latency, throughput and memory. In %d of these, it is ahead in every round.
`, len(cpu), ratio(lowest.cost()), ratio(highest.cost()), len(equalCPU), ratio(medianCost(equalCPU)), lost, len(all), lostEachRound)
}

func medianCost(all []comparison) float64 {
	costs := make([]float64, len(all))
	for i, c := range all {
		costs[i] = c.cost()
	}
	return median(costs)
}
