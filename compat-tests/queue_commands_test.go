package compat

import (
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestCommandsWithKafka4 uses queues and the new group protocol of Kafka 4.3.
func TestCommandsWithKafka4(t *testing.T) {
	t.Parallel()
	b := harness.StartKafka4(t, harness.Options{Properties: []string{"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"}})
	runDocumented(t, b, `gracchus group create-queue workers --topic jobs --max-deliveries 2  # shows gets no prefetch limit
printf 'a\nb\nc\nd\n' | gracchus produce jobs
gracchus consume jobs --queue workers --max-messages 1  # prints: a
gracchus consume jobs --queue workers --max-messages 2  # prints: b, c
gracchus group describe workers --json  # shows "lag": 1
gracchus group config workers  # shows share.delivery.count.limit
gracchus group reset-offsets workers --all-topics --to-offset 2 --execute
gracchus consume jobs --queue workers --max-messages 2  # prints: c, d
gracchus consume jobs --queue other --from-beginning --max-messages 1 2>notes && grep -c 'there is no queue other' notes  # prints: a, 1
gracchus consume jobs --group billing --group-protocol consumer --from-beginning --max-messages 1  # prints: a
gracchus group describe billing --json  # shows "type": "consumer"
gracchus group list --type share --quiet  # prints: other, workers
gracchus group delete workers  # prints: deleted group workers`)
}

// TestQueueWithRealPipes closes the pipe of a worker, and interrupts a worker whose pipe is full.
func TestQueueWithRealPipes(t *testing.T) {
	t.Parallel()
	b := harness.StartGracchus(t, harness.Options{Properties: []string{"offsets.topic.num.partitions=1"}})
	runDocumented(t, b, `gracchus group create-queue workers --topic jobs
for job in a b c; do printf "$job%0500000d\n" 0; done | gracchus produce jobs
! gracchus consume jobs --queue workers | head -c 500003 >/dev/null  # shows the output was closed
gracchus group describe workers | cut -f 4,7,8 | tr '\t' ' '  # prints: 1 2 0
mkfifo pipe; gracchus consume jobs --queue workers >pipe & exec 3<pipe; head -c 500003 <&3 >/dev/null; kill -TERM $!; wait $!
gracchus consume jobs --queue workers --max-messages 1 | cut -c 1  # prints: c`)
}
