package main

import (
	"fmt"
	"slices"
)

// headline is a row of docs/performance.md.
type headline struct {
	what string
	figure
	peer string
}

// producing names the cell of a load with records of 1 KiB.
func producing(batch int, codec string) string {
	return load{record: 1 << 10, batch: batch, codec: codec, acks: "all"}.String()
}

func headlines() []headline {
	consuming := reading{load{record: 1 << 10, batch: 1 << 20, codec: "none"}, defaultFetch}.String()
	return []headline{
		{"peak memory under load; Kafka has a heap of 1 GiB: MB", figure{"memory", underLoad, peak}, kafka},
		{"start to the first acknowledged record: ms", figure{"startup", startupCell, firstRecord}, kafka},
		{"fail-over of the controller with 10,000 partitions, after its session ends: s", figure{"cluster-failover", failoverCell, leadersMoved}, kafka},
		{"producer to consumer, 2,000 records a second: p99.9, ms", figure{"latency", latencyCell, p999}, kafka},
		{"an idle fetch over 10,000 partitions: CPU µs", figure{"partitions", fetchOfAll, cpuPerFetch}, kafka},
		{"1,000 producers, 5,000 requests a second: CPU µs per batch", figure{"many-clients", manyProducers, cpuPerBatch}, kafka},
		{"produce, batches of 16 KiB: CPU s/GB", figure{"produce", producing(smallBatch, "none"), cpuPerGB}, kafka},
		{"the same with lz4", figure{"produce", producing(smallBatch, "lz4"), cpuPerGB}, kafka},
		{"the same with lz4 and `record.validation=full`", figure{"produce", withSetting(producing(smallBatch, "lz4"), fullValidation), cpuPerGB}, kafka},
		{"consume, 1 MiB a fetch: CPU s/GB", figure{"consume", consuming, cpuPerGB}, kafka},
		{"1,000 new TLS connections, RSA-2048: CPU s", figure{"tls", "connections, " + keyRSA, cpuPer1000}, kafka},
		{"tiered storage, remote read: CPU s/GB", figure{"tiered", copyCell, remoteReading.cpu()}, kafka},
		{"queue, 100,000 single messages: CPU s", figure{"queues", queueSingleCell, cpuPer100k}, kafka4},
		{"100,000 half messages with their commits: CPU s", figure{"relay-half", halfAloneCell, cpuPer100k}, rocketMQ},
	}
}

// headlineTable returns the headlines, the worst processor time, and the worst of all other figures.
func headlineTable(all []comparison) string {
	var rows [][]string
	add := func(what string, c comparison) {
		if c.other != kafka {
			what += " (" + c.other + ")"
		}
		for _, note := range c.notes {
			what += "; " + note
		}
		rows = append(rows, append([]string{what}, c.columns()...))
	}
	for _, h := range headlines() {
		add(h.what, find(all, h.figure, h.peer))
	}
	all = ranked(all)
	for _, worst := range []struct {
		what string
		cpu  bool
	}{{"worst CPU time", true}, {"worst other figure", false}} {
		if i := slices.IndexFunc(all, func(c comparison) bool { return c.isCPU() == worst.cpu }); i >= 0 {
			add(fmt.Sprintf("**%s:** %s, %s: %s", worst.what, all[i].scenario, all[i].cell, all[i].value), all[i])
		}
	}
	return table("lrrr", []string{"", "Gracchus", "Peer", "Of the peer"}, rows)
}

// rangeOf returns the README's sentences about all comparisons with Kafka.
func rangeOf(all []comparison) string {
	var cpu []float64
	var figures, lost, always int
	for _, c := range ranked(all) {
		if c.other != kafka && c.other != kafka4 {
			continue
		}
		if figures++; c.cost() > 1 {
			lost++
		}
		if c.lostEachRound() {
			always++
		}
		if c.isCPU() {
			cpu = append(cpu, c.cost())
		}
	}
	if len(cpu) == 0 {
		return "No stored run compares processor time with Kafka.\n"
	}
	return fmt.Sprintf("In %d comparisons, Gracchus needs from %s to %s of Kafka's processor time. The median is %s.\n"+
		"Kafka is ahead in %d of all %d figures for processor time, latency, throughput and memory. In %d of them, it is ahead in every round.\n",
		len(cpu), ratio(slices.Min(cpu)), ratio(slices.Max(cpu)), ratio(median(cpu)), lost, figures, always)
}
