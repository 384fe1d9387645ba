package report

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/clusters"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/groups"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/relay"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/single"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/tiered"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// headline is a row of docs/reference/performance.md.
type headline struct {
	what string
	figure
	peer string
}

// mixFigure names a figure of the production mix in which both brokers do the same work.
func mixFigure(cell, value string) figure {
	return figure{"cluster-mix", withSetting(cell, runner.FullValidation), value}
}

func headlines() []headline {
	consuming := single.Reading{Records: workload.Records{Record: 1 << 10, Batch: 1 << 20, Codec: "none"}, Fetch: workload.DefaultFetch}.String()
	return []headline{
		{"fail-over of the controller with 10,000 partitions, after its session ends: s",
			figure{"cluster-failover", clusters.FailoverCell, results.LeadersMoved}, results.Kafka},
		{"10,000 idle partitions with one consumer: CPU ms a minute", figure{"partitions", single.IdleWith, results.CPUPerMinute}, results.Kafka},
		{"production mix on three brokers: peak memory of all three, MB", mixFigure(clusters.MixCell, results.PeakOfAll), results.Kafka},
		{"the same: producer to consumer, p99, ms", mixFigure(clusters.MixCell, results.P99), results.Kafka},
		{"the same: p99.9, ms", mixFigure(clusters.MixCell, results.P999), results.Kafka},
		{"the same during a rolling restart: p99, ms", mixFigure(clusters.RollingCell, results.P99), results.Kafka},
		{"the same during a rolling restart: p99.9, ms", mixFigure(clusters.RollingCell, results.P999), results.Kafka},
		{"1,000 producers, a broker with one core: requests a second, more is better",
			figure{"one-core", single.OneCoreCell, results.BatchesASecond}, results.Kafka},
		{"1,000 producers, 5,000 requests a second: CPU µs per batch", figure{"many-clients", single.ManyProducers, results.CPUPerBatch},
			results.Kafka},
		{"100 producers on 100 partitions: batches a second, more is better", figure{"synced", single.Unsynced, results.BatchesASecond},
			results.Kafka},
		{"the same with `flush.messages=1`", figure{"synced", single.SyncedMany, results.BatchesASecond}, results.Kafka},
		{"produce, batches of 1 MiB with lz4: CPU s/GB", figure{"produce", single.ProduceCell(1<<20, "lz4"), results.CPUPerGB}, results.Kafka},
		{"the same with `record.validation=full`",
			figure{"produce", withSetting(single.ProduceCell(1<<20, "lz4"), runner.FullValidation), results.CPUPerGB}, results.Kafka},
		{"consume, 1 MiB a fetch: CPU s/GB", figure{"consume", consuming, results.CPUPerGB}, results.Kafka},
		{"200 transactions a second, version 2: CPU µs each",
			figure{"transactions", workload.PacedTransactions.Cell(2), workload.CPUPerTransaction}, results.Kafka4},
		{"1,000 new TLS connections, RSA-2048: CPU s", figure{"tls", "connections, " + workload.KeyRSA, single.CPUPer1000}, results.Kafka},
		{"the same with ECDSA P-256", figure{"tls", "connections, " + workload.KeyECDSA, single.CPUPer1000}, results.Kafka},
		{"tiered storage, remote read: CPU s/GB", figure{"tiered", tiered.UploadCell, tiered.RemoteReading.CPU()}, results.Kafka},
		{"streams group, rolling restart of 1,000 members: CPU ms", figure{groups.StreamsName, groups.StreamsRolling, groups.CPUMillis},
			results.Kafka4},
		{"100,000 half messages with their commits: CPU s", figure{"relay-half", relay.HalfAloneCell, results.CPUPer100k}, results.RocketMQ},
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
	if h.peer != results.Kafka {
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
	return format.Table("lrrr", []string{"", "Gracchus", "Peer", "Ratio (range)"}, rows)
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
		if !c.isCPU() || c.other != results.Kafka && c.other != results.Kafka4 {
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
`, len(cpu), format.Ratio(lowest.cost()), format.Ratio(highest.cost()), len(equalCPU), format.Ratio(medianCost(equalCPU)), lost, len(all), lostEachRound)
}

func medianCost(all []comparison) float64 {
	costs := make([]float64, len(all))
	for i, c := range all {
		costs[i] = c.cost()
	}
	return results.Median(costs)
}
