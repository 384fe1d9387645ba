package main

import (
	"fmt"
	"math"
	"slices"
)

// aim is a performance target of the broker. limit is the largest allowed value, or the
// smallest one if the aim is a speed. measured returns the median to compare with the limit,
// and the name of its cell. If an aim covers many cells, it returns the worst one.
type aim struct {
	what     string
	limit    float64
	unit     string
	measured func(r *Results) (value float64, where string)
	atLeast  bool
}

// speed is an aim in transactions a second.
func speed(what, scenario string, producers int, limit float64) aim {
	return aim{what: what, limit: limit, unit: "/s", atLeast: true, measured: func(r *Results) (float64, string) {
		return r.of(scenario).cell(transactionsCell(producers)).median(ours, transactionsASecond), ""
	}}
}

// The aims for three brokers. Their tables show them, too. Processor time and memory are sums
// over all three brokers.
const (
	clusterProduceAim = 9   // s/GB
	clusterLatencyAim = 20  // ms, p99
	failoverAim       = 2   // s
	shutdownAim       = 1   // s
	reassignAim       = 100 // ms
	clusterMemoryAim  = 150 // MB
)

func aims() []aim {
	overFloor := func(c Cell, subject, to, value string) float64 { return c.overFloor(subject, to, value).value }
	any := func(Cell) bool { return true }
	uncompressed := func(c Cell) bool { return c.Is["codec"] == "none" }
	large := func(c Cell) bool { return uncompressed(c) && c.Is["batch"] != sizeName(smallBatch) }
	small := func(c Cell) bool { return uncompressed(c) && c.Is["batch"] == sizeName(smallBatch) }
	oneAtATime := func(c Cell) bool { return c.Is["fetch"] == sizeName(batchAtATime) }
	manyAtATime := func(c Cell) bool { return small(c) && !oneAtATime(c) }
	compressed := func(c Cell) bool { return c.Is["codec"] != "" && !uncompressed(c) }
	fewGroups := func(c Cell) bool { return c.Name == commitCell(8) }
	return append([]aim{
		{"produce, large batches: CPU time above the floor, relative to Kafka's", 0.3, "", worst("produce", large, overFloor, cpuPerGB), false},
		{"produce, batches of 16 KiB: CPU time relative to Kafka's", 0.4, "", worst("produce", small, Cell.ratio, cpuPerGB), false},
		{"produce, compressed: CPU time relative to Kafka's", 0.4, "", worst("produce", compressed, Cell.ratio, cpuPerGB), false},
		{"consume: CPU time above the floor, relative to Kafka's", 0.4, "", worst("consume", any, overFloor, cpuPerGB), false},
		{"consume, batches of 16 KiB, one a fetch: CPU time relative to Kafka's", 0.4, "", worst("consume", oneAtATime, Cell.ratio, cpuPerGB), false},
		{"consume, batches of 16 KiB, 1 MiB a fetch: CPU time relative to Kafka's", 0.4, "", worst("consume", manyAtATime, Cell.ratio, cpuPerGB), false},
		{"consume, compressed: CPU time relative to Kafka's", 0.4, "", worst("consume", compressed, Cell.ratio, cpuPerGB), false},
		{"producer to consumer: p99 relative to Kafka's", 0.25, "", func(r *Results) (float64, string) {
			return r.of("latency").cell(latencyCell).ratio(ours, kafka, p99), ""
		}, false},
		{"TLS, produce: CPU time relative to Kafka's", 0.4, "", worst("tls", isTLS("produce"), Cell.ratio, cpuPerGB), false},
		{"TLS, consume: CPU time relative to Kafka's", 0.5, "", worst("tls", isTLS("consume"), Cell.ratio, cpuPerGB), false},
		{"TLS, new connections: CPU time relative to Kafka's", 0.5, "", worst("tls", isTLS("connections"), Cell.ratio, cpuPer1000), false},
		{"small requests with 10,000 ACLs: CPU time relative to none", aclsAim, "", worstACLs, false},
		{"from exec to the first acknowledged record", 150, "ms", func(r *Results) (float64, string) {
			return r.of("startup").cell(startupCell).median(ours, firstRecord), ""
		}, false},
		{"resident memory when idle without the program file", 20, "MB", func(r *Results) (float64, string) {
			return r.of("memory").cell(afterStart).median(ours, anonymous), ""
		}, false},
		{"resident memory, the most in any scenario", 100, "MB", worstPeak, false},
		{"an idle fetch over 10,000 partitions, relative to one over 10", 2, "", func(r *Results) (float64, string) {
			m := r.of("partitions")
			return m.cell(fetchOfAll).median(ours, cpuPerFetch) / m.cell(fetchOfFew).median(ours, cpuPerFetch), ""
		}, false},
		{"a commit of an offset: CPU time relative to Kafka's", groupCommitAim, "", worst("group-commits", fewGroups, Cell.ratio, cpuPerCommit), false},
		speed("transactions of one producer", "transactions", 1, transactionAims[1]),
		speed("transactions of eight producers", "transactions", 8, transactionAims[8]),
		{"three brokers: CPU time of producing a GB", clusterProduceAim, "s", worstOfOurs("cluster-produce", cpuPerGB), false},
		{"three brokers: producer to consumer, p99", clusterLatencyAim, "ms", worstOfOurs("cluster-latency", p99), false},
		{"three brokers: new leaders after the controller is killed", failoverAim, "s", worstOfOurs("cluster-failover", leadersMoved), false},
		{"three brokers: from SIGTERM to exit with 1,000 leaderships", shutdownAim, "s", worstOfOurs("cluster-shutdown", untilExit), false},
		{"three brokers: slowest answer of the controller while 10,000 partitions move", reassignAim, "ms", worstOfOurs("cluster-reassign", longestPause), false},
		{"three brokers: CPU time of moving a GB, relative to Kafka's", 0.3, "", worst("cluster-move", any, Cell.ratio, cpuPerGB), false},
		{"three brokers: producer to consumer, p99 during moves, relative to without", 2, "", slowerDuringMoves, false},
		speed("three brokers: transactions of eight producers", "cluster-transactions", 8, clusterTransactionAims[8]),
		{"three brokers: resident memory of all, at most", clusterMemoryAim, "MB", worstOfOurs("cluster-memory", peakOfAll), false},
	}, slices.Concat(tenfoldAims(), assignmentAims(), queueAims(), jobAims(), relayAims(), dedupAims(), tieredAims())...)
}

// worst is the largest ratio of a value in some cells.
func worst(scenario string, which func(Cell) bool, of func(c Cell, subject, to, value string) float64, what string) func(*Results) (float64, string) {
	return func(r *Results) (value float64, where string) {
		value = math.NaN()
		for _, c := range r.of(scenario).Cells {
			if !which(c) {
				continue
			}
			if m := of(c, ours, kafka, what); !math.IsNaN(m) && !(m <= value) {
				value, where = m, c.Name
			}
		}
		return value, where
	}
}

// isTLS selects the cells of one kind in the scenario tls.
func isTLS(kind string) func(Cell) bool { return func(c Cell) bool { return c.Is["tls"] == kind } }

// worstACLs is the largest ratio of the processor time with ACLs to that without.
func worstACLs(r *Results) (value float64, where string) {
	value = math.NaN()
	for _, c := range r.of("acls").Cells {
		if m := c.ratio(oursACLs, ours, cpuPerGB); !math.IsNaN(m) && !(m <= value) {
			value, where = m, c.Name
		}
	}
	return value, where
}

// worstOfOurs is the largest median of one of Gracchus's values in the cells of a scenario.
func worstOfOurs(scenario, of string) func(*Results) (float64, string) {
	return func(r *Results) (value float64, where string) {
		value = math.NaN()
		for _, c := range r.of(scenario).Cells {
			if m := c.median(ours, of); !math.IsNaN(m) && !(m <= value) {
				value, where = m, c.Name
			}
		}
		return value, where
	}
}

// worstPeak is the largest peak of Gracchus's resident memory in all scenarios.
func worstPeak(r *Results) (value float64, where string) {
	value = math.NaN()
	for _, m := range r.Scenarios {
		for _, c := range m.Cells {
			for _, subject := range []string{ours, oursFull} {
				for _, v := range c.column(subject, peak) {
					if math.IsNaN(value) || v > value {
						value, where = v, m.Scenario
					}
				}
			}
		}
	}
	return value, where
}

// met reports whether a measured value reaches the aim.
func (a aim) met(value float64) string {
	switch {
	case math.IsNaN(value):
		return "not measured"
	case value == a.limit, value < a.limit != a.atLeast:
		return "met"
	default:
		return "**missed**"
	}
}

func aimsTable(r *Results) string {
	var rows [][]string
	for _, a := range aims() {
		value, where := a.measured(r)
		rows = append(rows, a.row(value, where))
	}
	for _, a := range flooredAims() {
		rows = append(rows, a.row(r))
	}
	return table("llrrl", []string{"Aim", "Worst case", "Limit", "Measured", ""}, rows)
}

func (a aim) row(value float64, where string) []string {
	shown := number(value) // three digits, so that a narrow miss does not look like the limit
	if a.unit != "" && !math.IsNaN(value) {
		shown += " " + a.unit
	}
	limit := fmt.Sprint("≤ ", a.limit)
	if a.atLeast {
		limit = fmt.Sprint("≥ ", a.limit)
	}
	if a.unit != "" {
		limit += " " + a.unit
	}
	return []string{a.what, where, limit, shown, a.met(value)}
}
