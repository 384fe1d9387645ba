package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestTrimAndDeleteWarnOfQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "group create-queue workers --topic jobs --topic idle --dead-letters")
		succeedLine(t, "a\n", "produce jobs")
		failRecords(t, "workers", 1, kgo.AckReject)
		succeedLine(t, "b\nc\nd\n", "produce jobs")
		awaitOutput(t, "workers\tjobs\t0\t1\t4\t3\t", "group", "describe", "workers")
		wantWarning(t, "", "topic trim jobs --to-offset 1")
		wantWarning(t, "queue workers has not finished up to 2 of these records", "topic trim jobs --to-offset 3")
		wantWarning(t, "dlq.workers has 1 dead letter of queue workers", "topic trim dlq.workers --empty")
		wantWarning(t, "", "topic delete idle --yes")
		wantWarning(t, "dlq.workers is the dead letter topic of queue workers", "topic delete dlq.workers --yes")
		wantWarning(t, "queue workers has up to 3 unfinished records in topic jobs", "topic delete jobs --yes")
	})
}

func TestDeletedJobsAreNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "group create-queue workers --topic jobs")
		succeedLine(t, "a\nb\nc\n", "produce jobs")
		succeedLine(t, "", "topic trim jobs --to-offset 2 --execute")
		got := succeedLine(t, "", "group describe workers")
		wantParts(t, got.out, "workers jobs 0 0 3 1 1 0 0")
		wantParts(t, got.err, "has lost up to 2 unfinished records", "transaction markers")
		wantParts(t, run(t, "", "doctor").out, "1 record waits")
	})
}

func TestTopicsThatAQueueCannotUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "relay create in --route out=#")
		for command, want := range map[string]string{
			"group create-queue q --topic in":                 "Let the queue read a target; gracchus relay describe in",
			"group create-queue q --topic __consumer_offsets": "belongs to the brokers, and has no jobs",
		} {
			refused(t, exit.Failed, want, strings.Fields(command)...)
		}
	})
}

func TestGroupConfigWarnsOfAnUnknownGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "group create-queue workers --topic jobs")
		wantWarning(t, "", "group config workers --max-deliveries 3")
		wantWarning(t, "there is no group wrokers", "group config wrokers --max-deliveries 3")
		wantWarning(t, "", "group config wrokers --delete-config share.delivery.count.limit")
	})
}

func TestResendingALetterWithoutKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "group create-queue workers --topic jobs --dead-letters")
		succeedLine(t, "a\n", "produce jobs")
		failRecords(t, "workers", 1, kgo.AckReject)
		awaitOutput(t, `"dead": 1`, "group", "describe", "workers", "--json")
		succeedLine(t, "", "config alter topic jobs --add-config cleanup.policy=compact")
		awaitOutput(t, "dlq.workers:0:0\tjobs:0:0\t1\tno-key", "group", "resend", "workers")
		if got := run(t, "", "group", "resend", "workers", "--execute"); got.code != exit.Failed || !strings.Contains(got.err, "the next run goes on behind them") {
			t.Errorf("got %+v", got)
		}
	})
}
