package cli

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/group"
)

func TestPeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs", "--order", "key", "--retry", "1h", "--paused")
		for _, key := range []string{"a", "a", "a", "\x1b[2J\xff", strings.Repeat("k", 1000)} {
			succeed(t, "job\n", "produce", "jobs", "--key", key)
		}
		peek := func(flags ...string) []string { return append([]string{"group", "peek", "workers"}, flags...) }
		got := succeed(t, "", peek()...)
		wantParts(t, got.out, "jobs 0 0 ready a 0 ", "jobs 0 2 waiting-for-key a 0 ", "k… (1000 bytes)")
		wantParts(t, got.err, "is paused", "The key a holds up 2 jobs")
		if strings.Contains(got.out, "\x1b") {
			t.Errorf("a key controls the terminal: %q", got.out)
		}
		p := decode[group.Peeked](t, peek("--json", "--from-offset", "3", "--max-messages", "1")...)
		if j := p.Jobs[0]; !p.More || j.Key != nil || string(j.KeyBase64) != "\x1b[2J\xff" || p.BlockingKeys[0].HoldsUp != 2 {
			t.Errorf("as JSON: %+v", p)
		}
		if described := decode[[]group.Described](t, "group", "describe", "workers", "--json")[0]; described.Partitions[0].Queue.WaitingForKey != 2 {
			t.Errorf("describe shows %+v", described.Partitions[0].Queue)
		}

		succeed(t, "", "group", "resume", "workers")
		worker, err := newClient(kgo.SeedBrokers(os.Getenv(connect.ServersVariable)), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ClientID("resizer"))
		if err != nil {
			t.Fatal(err)
		}
		defer worker.Close()
		first := worker.PollFetches(t.Context()).Records()[0]
		if first.Offset != 0 || first.DeliveryCount() != 1 {
			t.Fatalf("the first job is offset %d in delivery %d", first.Offset, first.DeliveryCount())
		}
		wantParts(t, succeed(t, "", peek("--state", "unacknowledged", "--key", "a")...).out, "jobs 0 0 unacknowledged a 1 resizer@"+simulator.ClientHost+"/")
		first.Ack(kgo.AckRelease)
		if err := worker.FlushAcks(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantParts(t, succeed(t, "", peek("--blocking-keys")...).out, "jobs 0 0 waiting a 1 ", "Z 2")

		refused(t, exit.NotFound, "reads no such topic or partition", peek("--partition", "1")...)
		refused(t, exit.NotFound, "there is no group other", "group", "peek", "other")
	})
}

func TestPeekCutsAKeyBetweenCharacters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "group create-queue q --topic jobs")
		succeed(t, "job\n", "produce", "jobs", "--key", strings.Repeat("€", 100))
		job := decode[group.Peeked](t, "group", "peek", "q", "--json").Jobs[0]
		if job.Key == nil || *job.Key != strings.Repeat("€", 85) || *job.KeySize != 300 {
			t.Errorf("the job is %+v", job)
		}
	})
}

func TestResendWithFilters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs", "--dead-letters", "--order", "key")
		succeed(t, "", "group", "config", "workers", "--order", "none", "--prefetch", "none")
		for _, key := range []string{"a", "b", "c"} {
			succeed(t, "job\n", "produce", "jobs", "--key", key)
		}
		failRecords(t, "workers", 3, kgo.AckReject)
		resend := func(flags ...string) []string {
			return append([]string{"group", "resend-dead-letters", "workers"}, flags...)
		}
		awaitOutput(t, "send 3 letters back", resend()...)
		succeed(t, "", "group", "config", "workers", "--order", "key")
		wantParts(t, succeed(t, "", resend("--key", "b", "--execute")...).err, "Sent 1 letter", "after the newer jobs with its key")
		wantParts(t, succeed(t, "", resend("--key", "b", "--execute")...).err, "matches the filter")
		wantParts(t, succeed(t, "", resend("--until", "2020-01-01")...).err, "matches the filter")
		wantParts(t, succeed(t, "", resend("--since", "2020-01-01", "--from-offset", "0", "--to-offset", "2")...).err, "send 2 letters")
		wantParts(t, succeed(t, "", resend("--since", "1h")...).err, "send 2 letters")
		wantParts(t, succeed(t, "", resend("--since", "7d", "--until", "1h")...).err, "matches the filter")
		refused(t, exit.NotFound, "has no partition 7", resend("--partition", "7")...)
		wantParts(t, succeed(t, "", resend("--execute")...).err, "Sent 2 letters")
	})
}

func TestMistakesWithPeekAndFilters(t *testing.T) {
	t.Setenv(connect.ServersVariable, "127.0.0.1:1")
	for message, command := range map[string]string{
		"it takes ready":       "peek q --state done",
		"from 1 to 100000":     "peek q --max-messages 0",
		"take a number from 0": "peek q --partition -1",
		"can be combined only": "peek q --blocking-keys --key a",
		"is below the first":   "resend q --from-offset 5 --to-offset 4",
		"such as 90m or 7d":    "resend q --since soon",
		"is not later":         "resend q --since 2026-01-02 --until 2026-01-01",
		"would also pass":      "resend q --key a --old-letters skip",
	} {
		refused(t, exit.Usage, message, strings.Fields("group "+command)...)
	}
}
