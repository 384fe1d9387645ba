package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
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

// The README shows these headlines too.
var (
	memoryHeadline  = headline{"peak memory under load; Kafka has a heap of 1 GiB: MB", figure{"memory", underLoad, peak}, kafka}
	startHeadline   = headline{"start to the first acknowledged record: ms", figure{"startup", startupCell, firstRecord}, kafka}
	latencyHeadline = headline{"producer to consumer, 2,000 records a second: p99, ms", figure{"latency", latencyCell, p99}, kafka}
	mixHeadline     = headline{"production mix on three brokers, `record.validation=full`: CPU µs per record", mixFigure(mixCell, cpuUsRecord), kafka}
	queueHeadline   = headline{"queue, 100,000 single messages: CPU s", figure{"queues", queueSingleCell, cpuPer100k}, kafka4}
)

// mixFigure names a figure of the production mix in which both brokers do the same work.
func mixFigure(cell, value string) figure {
	return figure{"cluster-mix", withSetting(cell, fullValidation), value}
}

func headlines() []headline {
	consuming := reading{load{record: 1 << 10, batch: 1 << 20, codec: "none"}, defaultFetch}.String()
	return []headline{
		memoryHeadline,
		startHeadline,
		{"fail-over of the controller with 10,000 partitions, after its session ends: s",
			figure{"cluster-failover", failoverCell, leadersMoved}, kafka},
		latencyHeadline,
		{"10,000 idle partitions with one consumer: CPU ms a minute", figure{"partitions", idleWith, cpuPerMinute}, kafka},
		mixHeadline,
		{"the same: peak memory of all three, MB", mixFigure(mixCell, peakOfAll), kafka},
		{"the same: producer to consumer, p99, ms", mixFigure(mixCell, p99), kafka},
		{"the same: p99.9, ms", mixFigure(mixCell, p999), kafka},
		{"the same during a rolling restart: p99, ms", mixFigure(rollingCell, p99), kafka},
		{"the same during a rolling restart: p99.9, ms", mixFigure(rollingCell, p999), kafka},
		{"1,000 producers, a broker with one core: requests a second, more is better", figure{"one-core", oneCoreCell, batchesASecond}, kafka},
		{"1,000 producers, 5,000 requests a second: CPU µs per batch", figure{"many-clients", manyProducers, cpuPerBatch}, kafka},
		{"100 producers on 100 partitions: batches a second, more is better", figure{"synced", unsynced, batchesASecond}, kafka},
		{"the same with `flush.messages=1`", figure{"synced", syncedMany, batchesASecond}, kafka},
		{"produce, batches of 16 KiB: CPU s/GB", figure{"produce", producing(smallBatch, "none"), cpuPerGB}, kafka},
		{"produce, batches of 1 MiB with lz4: CPU s/GB", figure{"produce", producing(1<<20, "lz4"), cpuPerGB}, kafka},
		{"the same with `record.validation=full`", figure{"produce", withSetting(producing(1<<20, "lz4"), fullValidation), cpuPerGB}, kafka},
		{"consume, 1 MiB a fetch: CPU s/GB", figure{"consume", consuming, cpuPerGB}, kafka},
		{"200 transactions a second, version 2: CPU µs each", figure{"transactions", pacedTransactions.cell(2), cpuPerTransaction}, kafka4},
		{"1,000 new TLS connections, RSA-2048: CPU s", figure{"tls", "connections, " + keyRSA, cpuPer1000}, kafka},
		{"the same with ECDSA P-256", figure{"tls", "connections, " + keyECDSA, cpuPer1000}, kafka},
		{"tiered storage, remote read: CPU s/GB", figure{"tiered", copyCell, remoteReading.cpu()}, kafka},
		{"streams group, rolling restart of 1,000 members: CPU ms", figure{streamsGroups, streamsRolling, cpuMS}, kafka4},
		queueHeadline,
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

func headlineTable(all []comparison, shown []headline) string {
	var rows [][]string
	for _, h := range shown {
		what, c := h.what, find(all, h.figure, h.peer)
		if h.peer != kafka {
			what += " (" + h.peer + ")"
		}
		for _, note := range c.notes {
			what += "; " + note
		}
		rows = append(rows, append([]string{what}, c.columns()...))
	}
	return table("lrrr", []string{"", "Gracchus", "Peer", "Ratio (range)"}, rows)
}

// reasons returns the README's list of reasons to choose Gracchus.
func reasons(all []comparison, waits Measured) string {
	of := func(h headline) comparison { return find(all, h.figure, h.peer) }
	latency := of(latencyHeadline)
	crash := func(subject string) string { return roughly(crashWait(waits, subject)) }
	return fmt.Sprintf(`- **It is back from a crash at once.** When one of three brokers is killed, its partitions take writes again after about %s s.
  Kafka 3.9.2 needs about %s s, and Kafka 4.3.1 about %s s.
- **It is one small binary** that starts in about %s ms, and needs about %s MB of memory under load.
- **It needs less processor time,** typically about %s %% of what Kafka needs for the same work.
- **It responds sooner:** under a light load, the p99 from producer to consumer is about %s ms, and Kafka's is about %s ms.
- **It is also a work queue** with retries, dead letters, order by key and timers, and a job takes about %s %% of Kafka 4's processor time.
`, crash(ours), crash(kafka), crash(kafka4),
		roughly(of(startHeadline).ours), roughly(of(memoryHeadline).ours), roughly(100*medianCost(tallyAgainstKafka(all).equalCPU)),
		roughly(latency.ours), roughly(latency.theirs), roughly(100*of(queueHeadline).cost()))
}

// roughly rounds as a person does: to one digit, or to two if one would be off by more than 5 %.
func roughly(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return missing
	}
	r := significant(v, 1)
	if math.Abs(r-v) > math.Abs(v)/20 {
		r = significant(v, 2)
	}
	return strconv.FormatFloat(r, 'f', -1, 64)
}

func significant(v float64, digits int) float64 {
	r, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', digits-1, 64), 64) // it parses what FormatFloat writes
	return r
}

// tally sums up the comparisons with both releases of Kafka.
type tally struct {
	cpu      []comparison // those of processor time, the worst first
	equalCPU []comparison // the part of cpu in which both brokers do the same work

	figures, lost, lostEachRound int
}

func tallyAgainstKafka(all []comparison) (t tally) {
	for _, c := range ranked(all) {
		if c.other != kafka && c.other != kafka4 {
			continue
		}
		if t.figures++; c.lost() {
			t.lost++
		}
		if c.lostEachRound() {
			t.lostEachRound++
		}
		if c.isCPU() {
			t.cpu = append(t.cpu, c)
		}
		if c.isCPU() && len(c.notes) == 0 {
			t.equalCPU = append(t.equalCPU, c)
		}
	}
	return t
}

// losses returns a sentence that says how often Kafka wins.
func (t tally) losses() string {
	return fmt.Sprintf("Kafka is ahead in %d of all %d figures for processor time, latency, throughput and memory.", t.lost, t.figures)
}

// rangeOf returns the sentences of the results about all comparisons with Kafka.
func rangeOf(all []comparison) string {
	t := tallyAgainstKafka(all)
	if len(t.cpu) == 0 {
		return "No stored run compares processor time with Kafka.\n"
	}
	highest, lowest := t.cpu[0], t.cpu[len(t.cpu)-1]
	return fmt.Sprintf(`In %d comparisons, Gracchus needs from %s to %s of Kafka's processor time. The median is %s.

- The lowest ratio is in %#q: %s.
- The highest is in %#q: %s.
- In %d comparisons, both brokers do the same work. Their median is %s.
- %s In %d of these %d, it is ahead in every round.
`, len(t.cpu), ratio(lowest.cost()), ratio(highest.cost()), ratio(medianCost(t.cpu)), lowest.scenario, lowest.cell, highest.scenario, highest.cell,
		len(t.equalCPU), ratio(medianCost(t.equalCPU)), t.losses(), t.lostEachRound, t.lost)
}

func medianCost(all []comparison) float64 {
	costs := make([]float64, len(all))
	for i, c := range all {
		costs[i] = c.cost()
	}
	return median(costs)
}
