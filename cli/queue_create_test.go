package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestNewQueueSkipsAbortedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		const uncommitted = "share.isolation.level=read_uncommitted"
		succeed(t, "", "group", "create-queue", "new", "--topic", "jobs")
		succeed(t, "", "group", "create-queue", "asked", "--topic", "jobs", "--config", uncommitted)
		succeed(t, "", "group", "config", "prepared", "--add-config", uncommitted)
		succeed(t, "", "group", "create-queue", "prepared", "--topic", "jobs")
		succeed(t, "", "group", "create-queue", "old", "--topic", "jobs")
		succeed(t, "", "group", "config", "old", "--delete-config", "share.isolation.level")
		if got := succeed(t, "", "group", "create-queue", "old", "--topic", "jobs"); !strings.Contains(got.err, "queue old also gets the records of aborted transactions") {
			t.Errorf("for a queue that exists: %+v", got)
		}

		producer, _ := beginTransaction(t, "aborted", "jobs")
		if err := producer.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
			t.Fatal(err)
		}
		succeed(t, "plain\n", "produce", "jobs")
		for queue, want := range map[string]string{"new": "plain\n", "asked": "of aborted\n", "prepared": "of aborted\n", "old": "of aborted\n"} {
			expect(t, want, "", "consume", "jobs", "--queue", queue, "--max-messages", "1")
		}
	})
}
