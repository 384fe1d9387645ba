package single

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// MemoryScenario measures the resident memory after the start and its peak under load. Each
// round starts new brokers. Gracchus decompresses batches as Kafka does, because that takes memory.
func MemoryScenario(b *runner.Bench) error {
	return workload.MemoryCells(b, func(subject string) (runner.Cluster, error) {
		return runner.Cluster{b.Start(subject, runner.FullValidation)}, nil
	})
}
