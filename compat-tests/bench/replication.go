package main

// clusterProduceLoads are the same records in small and in large batches.
func clusterProduceLoads() []load {
	var all []load
	for _, batch := range []int{smallBatch, 1 << 20} {
		all = append(all, load{record: 1 << 10, batch: batch, codec: "none", acks: "all"})
	}
	return all
}

// clusterProduceScenario measures the processor time of all three brokers together. A producer
// sends records to one broker, and the others replicate them.
func clusterProduceScenario(b *bench) error {
	if err := b.startClusters(); err != nil {
		return err
	}
	if err := b.heat(b.brokers); err != nil {
		return err
	}
	loads := some(b.scale, clusterProduceLoads())
	for i, l := range loads {
		l.bytes = b.scale.bytes(l.batch)
		b.progress.at(i, len(loads), l.String())
		turns := b.turns(func(c cluster) (Values, error) {
			values, _, err := produceOnce(b, c, l)
			return values, err
		})
		if err := b.warmUp(l.String(), cpuPerGB, turns); err != nil {
			return err
		}
		rounds, err := b.rounds(l.String(), b.scale.rounds, turns)
		if err != nil {
			return err
		}
		b.add(Cell{Name: l.String(), Is: l.is(), Rounds: rounds})
	}
	return nil
}

func clusterProduceTables(r *Results) string {
	var rows [][]string
	for _, c := range r.of("cluster-produce").Cells {
		if c.Is["codec"] == "" {
			continue
		}
		row := c.aimed(c.Is["batch"], cpuPerGB, clusterProduceAim)
		rows = append(rows, append(row, number(c.median(ours, batchIs)/1e3), c.pair(rate)))
	}
	return "Processor seconds of all three brokers per GB of values, records of 1 KiB, acks=all, each record on three brokers:\n\n" +
		table("lrrrrrr", []string{"Batches", "Aim", "Gracchus", "Kafka", "Of Kafka's", "as sent, kB", "MB/s"}, rows)
}

// clusterLatencyRate is in records a second. It is half the rate for a single broker, because
// three Kafka brokers share two cores here.
const clusterLatencyRate = 1000

// clusterLatencyCell is the only cell of its scenario.
const clusterLatencyCell = "1,000 records a second"

// clusterLatencyScenario measures the same as latencyScenario, with three replicas. A consumer
// gets a record only after all three brokers have it.
func clusterLatencyScenario(b *bench) error {
	if err := b.startClusters(); err != nil {
		return err
	}
	if err := b.heat(b.brokers); err != nil {
		return err
	}
	turns := b.turns(func(c cluster) (Values, error) { return latencyOnce(b, c, clusterLatencyRate) })
	return latencyRounds(b, clusterLatencyCell, turns)
}

func clusterLatencyTables(r *Results) string {
	c := r.of("cluster-latency").cell(clusterLatencyCell)
	return aimedTable(
		c.aimed("p50, ms", p50, 0),
		c.aimed("p99, ms", p99, clusterLatencyAim),
		c.aimed("p99.9, ms", p999, 0),
		c.aimed("processor time per record, three brokers, µs", cpuUsRecord, 0),
		c.aimed("records per request", perRequest, 0),
		c.aimed("the client's own delay, p99, ms", clientP99, 0),
	)
}

// clusterMemoryScenario measures the same as memoryScenario, for all three brokers together.
func clusterMemoryScenario(b *bench) error {
	return memoryCells(b, func(subject string) (cluster, error) { return b.startCluster(subject) })
}

func clusterMemoryTables(r *Results) string {
	m := r.of("cluster-memory")
	return aimedTable(
		m.cell(afterStart).aimed("resident after start, MB", residentOfAll, clusterMemoryAim),
		m.cell(underLoad).aimed("resident after the load, MB", residentOfAll, clusterMemoryAim),
		m.cell(underLoad).aimed("at the most, MB", peakOfAll, clusterMemoryAim),
	)
}
