package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestDeadLetterTopicIsAsSafeAsTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.Brokers(2), simulator.Property("default.replication.factor", "1"))
		succeedLine(t, "", "topic create jobs -r 2 --config min.insync.replicas=2 --config flush.messages=100")
		succeedLine(t, "", "topic create mails --config flush.messages=1 --config max.message.bytes=5000000")
		succeedLine(t, "", "group create-queue later --topic mails --topic jobs")
		for queue, command := range map[string]string{"workers": "group create-queue workers --topic jobs --topic mails", "later": "group config later"} {
			got := succeedLine(t, "", command+" --dead-letters")
			wantParts(t, got.out+got.err, "dlq."+queue+" with 1 partition and 2 replicas")
			if strings.Contains(got.err, "warning:") {
				t.Errorf("%s prints %s", command, got.err)
			}
			wantParts(t, succeedLine(t, "", "config describe topic dlq."+queue).out, "max.message.bytes 5000000", "min.insync.replicas 2", "flush.messages 1")
		}
		const weak = "dlq.thin of queue thin is less safe than the queue's topics, so it may lose letters: it has replication factor 1 instead of 2"
		wantParts(t, succeedLine(t, "", "group create-queue thin --topic jobs --dead-letters -r 1").err, weak)
		wantParts(t, run(t, "", "doctor").out, weak)
	})
}

func TestResendingLargeAndSupersededLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "topic create jobs --config cleanup.policy=compact --config max.message.bytes=3000000")
		succeedLine(t, "", "group create-queue workers --topic jobs --dead-letters")
		large := strings.Repeat("x", 2_999_000)
		succeedLine(t, large+"\n", "produce jobs --key large")
		succeedLine(t, "old\n", "produce jobs --key k")
		failRecords(t, "workers", 2, kgo.AckReject)
		succeedLine(t, "new\n", "produce jobs --key k")
		awaitOutput(t, `"dead": 2`, "group", "describe", "workers", "--json")

		const resend = "group resend-dead-letters workers --execute"
		if got := run(t, "", strings.Fields(resend)...); got.code != exit.Failed || !strings.Contains(got.err, "--superseded-letters skip") {
			t.Errorf("without a decision: %+v", got)
		}
		wantParts(t, succeedLine(t, "", resend+" --superseded-letters skip").err, "Left out as superseded: 1 letter", "Sent 0 letters")
		if got := succeedLine(t, "", "consume jobs --offset 2 --max-messages 2").out; got != "new\n"+large+"\n" {
			t.Errorf("the topic goes on with %.20q, and has %d bytes", got, len(got))
		}
	})
}
