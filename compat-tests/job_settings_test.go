package compat

import (
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func TestJobsExpireWithoutAWorker(t *testing.T) {
	t.Parallel()
	b := harness.StartGracchus(t, harness.Options{Properties: []string{"share.coordinator.state.topic.num.partitions=1"}})
	runDocumented(t, b, `gracchus group create-queue workers --topic jobs --ttl 1s --dead-letters
echo 'too late' | gracchus produce jobs
gracchus consume dlq.workers --from-beginning --max-messages 1 --format text  # shows gracchus.message.ttl.ms`)
}
