package cli

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// wantSettings checks values that a group has set itself, each as name=value.
func wantSettings(t *testing.T, group string, want ...string) {
	t.Helper()
	out := succeed(t, "", "group", "config", group).out
	for _, setting := range want {
		if !strings.Contains(out, "\t"+strings.Replace(setting, "=", "\t", 1)+"\t") {
			t.Errorf("group %s lacks %s:\n%s", group, setting, out)
		}
	}
}

func TestFlagsAndDefaultsForJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		wantWarning(t, "", "group create-queue q --topic jobs")
		wantSettings(t, "q", "gracchus.prefetch=auto", "share.record.lock.duration.ms=300000")
		wantWarning(t, "", "group config q --prefetch 3 --order key --lock session --priority jobs --delete-config share.record.lock.duration.ms")
		wantWarning(t, "gives up older jobs", "group config q --ttl 30d")
		wantWarning(t, "", "group create-queue q --topic jobs")
		wantSettings(t, "q", "gracchus.prefetch=3", "gracchus.order=key", "gracchus.lock=session", "gracchus.topic.priority=jobs", "gracchus.message.ttl.ms=2592000000")
		if out := succeedLine(t, "", "group config q").out; strings.Contains(out, "lock.duration") {
			t.Errorf("a repeated create-queue has added a default:\n%s", out)
		}
		wantWarning(t, "no longer last as long as their workers", "group config q --lock 1h --prefetch none --order none --priority= --ttl none")
		wantSettings(t, "q", "gracchus.lock=timed", "share.record.lock.duration.ms=3600000", "gracchus.prefetch=none", "gracchus.order=none", "gracchus.topic.priority=-", "gracchus.message.ttl.ms=0")

		succeedLine(t, "", "group config prepared --prefetch 2")
		wantWarning(t, "names the topic urgnet, which queue prepared does not read", "group create-queue prepared --topic urgent --topic jobs --priority urgnet,jobs --lock 20s")
		wantSettings(t, "prepared", "gracchus.prefetch=2", "share.record.lock.duration.ms=20000")
		wantWarning(t, "names the topic urgent, which queue q does not read", "group config q --priority urgent,jobs")

		refused(t, exit.Failed, "none, key", "group", "create-queue", "wrong", "--topic", "unmade", "--order", "fifo")
		if out := succeedLine(t, "", "topic list").out; strings.Contains(out, "unmade") {
			t.Error("a wrong value has left a topic behind")
		}
		refused(t, exit.Usage, "also takes session", "group", "config", "q", "--lock", "sesion")
		refused(t, exit.Usage, "also takes none", "group", "config", "q", "--ttl", "soon")
	})
}

func TestNoneTurnsListsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		for _, off := range []string{"none", ""} {
			succeedLine(t, "", "group create-queue q --topic jobs --retry 1s --priority jobs")
			wantWarning(t, "", "group config q --priority="+off)
			wantWarning(t, "", "group config q --retry="+off)
			wantSettings(t, "q", "gracchus.retry.backoff.ms=-", "gracchus.topic.priority=-")
		}
		refused(t, exit.Usage, "also takes none", "group", "config", "q", "--retry", "never")
	})
}

func TestRetryRaisesTheDeliveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		waits := func(n int) string { return " --retry 1s" + strings.Repeat(",1s", n-1) }
		if got := succeedLine(t, "", "group create-queue q --topic jobs"+waits(4)); strings.Contains(got.err, "waits") {
			t.Errorf("four waits fit five deliveries: %q", got.err)
		}
		wantWarning(t, "the delivery limit of queue q rises from 5 to 6", "group config q"+waits(5))
		wantWarning(t, "", "group config q"+waits(1))
		wantSettings(t, "q", "share.delivery.count.limit=6")
		wantWarning(t, "uses only 2 of its 3 waits", "group config q --max-deliveries 3"+waits(3))
		wantSettings(t, "q", "share.delivery.count.limit=3")
		for _, command := range []string{"group config q", "group create-queue q --topic jobs"} {
			wantWarning(t, "uses only 2 of its 4 waits; raise share.delivery.count.limit", command+waits(4))
			wantSettings(t, "q", "share.delivery.count.limit=3")
		}
		succeedLine(t, "", "group config q --delete-config share.delivery.count.limit")
		wantWarning(t, "uses only 24 of its 30 waits", "group config q"+waits(30))
		wantSettings(t, "q", "share.delivery.count.limit=25")
		refused(t, exit.Failed, "at most 32 waits", strings.Fields("group config q"+waits(33))...)
	})
}

func TestNewQueueStaysWithinTheBoundOfLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, append([]string{"group.share.max.record.lock.duration.ms=70001"}, quickGroups...)...)
		wantWarning(t, "gets a lock of 1m10.001s in place of 5m0s", "group create-queue q --topic jobs")
		wantSettings(t, "q", "share.record.lock.duration.ms=70001")
		refused(t, exit.Failed, "which is 70001", "group", "create-queue", "q", "--topic", "jobs", "--lock", "5m")
	})
}

func TestPauseAndResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		wantWarning(t, "gracchus group resume q", "group create-queue q --topic jobs --paused")
		succeed(t, "a\n", "produce", "jobs")
		expect(t, "queue q is paused already\n", "", "group", "pause", "q")
		refused(t, exit.Failed, "queue q is paused", "consume", "jobs", "--queue", "q", "--exit")

		// The warning of a worker makes the test resume the queue.
		var out strings.Builder
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		worker := Command()
		worker.SetArgs(strings.Fields("consume jobs --queue q --max-messages 1"))
		worker.SetOut(&out)
		worker.SetErr(writerFunc(func(p []byte) (int, error) {
			if strings.Contains(string(p), "warning: queue q is paused") {
				expect(t, "resumed queue q\n", "", "group", "resume", "q")
			}
			return len(p), nil
		}))
		if err := worker.ExecuteContext(ctx); err != nil || out.String() != "a\n" {
			t.Errorf("the worker has printed %q, %v", out.String(), err)
		}
		expect(t, "queue q is not paused\n", "", "group", "resume", "q")
		wantParts(t, succeedLine(t, "", "group pause q").out, "paused queue q", "can still acknowledge")
		wantSettings(t, "q", "gracchus.paused=true")
		wantParts(t, succeedLine(t, "", "group resume q --json").out, `"group": "q"`, `"paused": false`, `"changed": true`)

		succeedLine(t, "", "consume jobs --group billing --from-beginning --max-messages 1")
		for _, command := range []string{"pause", "resume"} {
			refused(t, exit.NotFound, "there is no group missing", "group", command, "missing")
			refused(t, exit.Failed, "is a consumer group", "group", command, "billing")
		}
	})
}
