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
	if err := heatRecords(b, kafka); err != nil {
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
		if err := measureBytes(b, l.String(), clusterSize*l.bytes, turns); err != nil {
			return err
		}
	}
	return nil
}

// clusterLatencyRate is in records a second. It is half the rate for a single broker, because
// three Kafka brokers share two cores here.
const clusterLatencyRate = 1000

const clusterLatencyCell = "1,000 records a second"

// clusterLatencyScenario measures the same as latencyScenario, with three replicas. A consumer
// gets a record only after all three brokers have it.
func clusterLatencyScenario(b *bench) error {
	if err := b.startClusters(); err != nil {
		return err
	}
	if err := heatRecords(b, kafka); err != nil {
		return err
	}
	turns := b.turns(func(c cluster) (Values, error) { return latencyOnce(b, c, clusterLatencyRate) })
	return latencyRounds(b, clusterLatencyCell, turns)
}

// clusterMemoryScenario measures the same as memoryScenario, for all three brokers together.
func clusterMemoryScenario(b *bench) error {
	return memoryCells(b, func(subject string) (cluster, error) { return b.startCluster(subject, fullValidation) })
}
