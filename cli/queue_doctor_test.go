package cli

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/connect"
)

func TestDoctorFindsATopicWithoutWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "group create-queue q --topic urgent --topic normal --topic empty")
		succeed(t, "a\nb\n", "produce", "urgent")
		succeed(t, "c\n", "produce", "normal")
		startWorker := func(topic string) {
			worker, err := newClient(kgo.SeedBrokers(os.Getenv(connect.ServersVariable)), kgo.ShareGroup("q"), kgo.ConsumeTopics(topic))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(worker.Close)
			worker.PollFetches(t.Context())
		}
		wantProblems := func(want int) string {
			t.Helper()
			out := run(t, "", "doctor", "--json").out
			if got := strings.Count(out, "queue-topic-without-workers"); got != want {
				t.Fatalf("doctor names %d topics, want %d:\n%s", got, want, out)
			}
			return out
		}
		wantProblems(0)
		startWorker("normal")
		wantParts(t, wantProblems(1), "No worker of queue q subscribes to topic urgent, where 2 jobs wait.")
		startWorker("urgent")
		wantProblems(0)
	})
}
