package single

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// TransactionsScenario measures transactional producers on one broker.
func TransactionsScenario(b *runner.Bench) error {
	b.StartAll()
	if b.WithPeers() {
		b.Start(results.Kafka4)
	}
	return workload.MeasureTransactions(b, b.Modern())
}
