// Package clusters has the scenarios with three brokers, and the scenario that compares Gracchus with itself at ten times the
// size.
package clusters

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// clusterProduceLoads are the same records in small and in large batches.
func clusterProduceLoads() []workload.Records {
	var all []workload.Records
	for _, batch := range []int{workload.SmallBatch, 1 << 20} {
		all = append(all, workload.Records{Record: 1 << 10, Batch: batch, Codec: "none", Acks: "all"})
	}
	return all
}

// ProduceScenario measures the processor time of all three brokers together. A producer
// sends records to one broker, and the others replicate them.
func ProduceScenario(b *runner.Bench) error {
	if err := b.StartClusters(); err != nil {
		return err
	}
	if err := workload.HeatRecords(b, results.Kafka); err != nil {
		return err
	}
	loads := runner.Some(b.Scale, clusterProduceLoads())
	for i, l := range loads {
		l.Bytes = b.Scale.Bytes(l.Batch)
		b.Progress.At(i, len(loads), l.String())
		turns := b.Turns(func(c runner.Cluster) (results.Values, error) {
			values, _, err := workload.ProduceOnce(b, c, l)
			return values, err
		})
		if err := workload.MeasureBytes(b, l.String(), runner.ClusterSize*l.Bytes, turns); err != nil {
			return err
		}
	}
	return nil
}

// clusterLatencyRate is in records a second. It is half the rate for a single broker, because
// three Kafka brokers share two cores here.
const clusterLatencyRate = 1000

const clusterLatencyCell = "1,000 records a second"

// LatencyScenario measures the same as single.LatencyScenario, with three replicas. A consumer
// gets a record only after all three brokers have it.
func LatencyScenario(b *runner.Bench) error {
	if err := b.StartClusters(); err != nil {
		return err
	}
	if err := workload.HeatRecords(b, results.Kafka); err != nil {
		return err
	}
	turns := b.Turns(func(c runner.Cluster) (results.Values, error) { return workload.LatencyOnce(b, c, clusterLatencyRate) })
	return workload.LatencyRounds(b, clusterLatencyCell, turns)
}

// MemoryScenario measures the same as single.MemoryScenario, for all three brokers together.
func MemoryScenario(b *runner.Bench) error {
	return workload.MemoryCells(b, func(subject string) (runner.Cluster, error) { return b.StartCluster(subject, runner.FullValidation) })
}

// TransactionsScenario measures the same on three brokers with three replicas. Version 2 has no peer.
func TransactionsScenario(b *runner.Bench) error {
	if err := b.StartClusters("transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2"); err != nil {
		return err
	}
	return workload.MeasureTransactions(b, b.Builds())
}

func createReplicated(b *runner.Bench, topics []string, each int) error {
	for _, subject := range b.Brokers {
		for i, topic := range topics {
			b.Progress.Say(fmt.Sprintf("creating topic %d of %d: %s", i+1, len(topics), subject))
			if err := setup.CreateTopics(b.Running[subject].Addr(), each, topic); err != nil {
				return fmt.Errorf("create %d partitions, %s: %w", each, subject, err)
			}
		}
	}
	return nil
}
