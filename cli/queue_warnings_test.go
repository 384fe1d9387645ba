package cli

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// wantWarning runs a command that must succeed with this text on stderr, or without any warning for "".
func wantWarning(t *testing.T, want, command string) {
	t.Helper()
	if got := succeed(t, "", strings.Fields(command)...); !strings.Contains(got.err, want) || want == "" && strings.Contains(got.err, "warning") {
		t.Errorf("gracchus %s says %q, want …%s…", command, got.err, want)
	}
}

func TestWorkerSaysThatItCreatesAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs")
		succeed(t, "a\n", "produce", "jobs")
		wantWarning(t, "", "consume jobs --queue workers --max-messages 1")
		wantWarning(t, "there is no queue wrokers, so this creates it. It gets the same records as workers", "consume jobs --queue wrokers --from-beginning --max-messages 1")
	})
}

func TestCommandsWarnOfLetterLoops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		wantWarning(t, "", "group create-queue a --topic jobs --dead-letters")
		wantWarning(t, "", "group create-queue b --topic dlq.a --dead-letters")
		wantWarning(t, "a writes to dlq.a, which b reads; b writes to dlq.b, which a reads", "group create-queue a --topic dlq.b")
		awaitOutput(t, `"queue-dead-letter-loop"`, "doctor", "--json")
		wantWarning(t, "Queue b reads its own dead letter topic dlq.a", "group config b --dead-letter-topic dlq.a")
		succeed(t, "letter\n", "produce", "dlq.a")
		wantWarning(t, "Queue a reads its own dead letter topic dlq.a", "consume dlq.a --queue a --max-messages 1")
	})
}

func TestAddedPartitionLosesNoJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeed(t, "old\n", "produce", "jobs")
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs", "--only-new")
		succeed(t, "", "group", "config", "workers", "--delete-config", "share.auto.offset.reset") // as if a client had made it
		succeed(t, "", "topic", "alter", "jobs", "--partitions", "2")
		succeed(t, "a\nb\nc\n", "produce", "jobs", "--partition", "1")
		awaitOutput(t, "workers\tjobs\t1\t0\t3\t3\t", "group", "describe", "workers")
		expect(t, "a\nb\nc\n", "", "consume", "jobs", "--queue", "workers", "--max-messages", "3")
	})
}

func TestDoctorWarnsOfRetentionUnderAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, append(quickGroups, "log.retention.check.interval.ms=3600000")...)
		succeed(t, "", "topic", "create", "jobs", "--config", "retention.ms=36000000")
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs")
		producer := newKafkaClient(t)
		for _, age := range []time.Duration{7 * time.Hour, 6 * time.Hour, 4 * time.Hour, 0} {
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Value: []byte("job"), Timestamp: time.Now().Add(-age)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		awaitOutput(t, "has 2 unfinished records in topic jobs with more than half the age", "doctor", "--json")
		succeed(t, "", "config", "alter", "topic", "jobs", "--add-config", "retention.bytes=400")
		awaitOutput(t, "has 4 unfinished records in topic jobs with more than half the size", "doctor", "--json")

		succeed(t, "", "topic", "trim", "jobs", "--to-offset", "3", "--execute")
		const lost = "Queue workers has lost up to 3 unfinished records of topic jobs"
		awaitOutput(t, lost, "doctor", "--json")
		expect(t, "job\n", "", "consume", "jobs", "--queue", "workers", "--max-messages", "1")
		awaitOutput(t, lost, "doctor", "--json") // now the leader has counted them
	})
}
