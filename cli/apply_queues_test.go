package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// retryingQueue returns a file with the queue q, which has so many waits.
func retryingQueue(waits int, more string) string {
	return fmt.Sprintf("topics: {jobs: }\nqueues: {q: {topics: [jobs], config: {gracchus.retry.backoff.ms: [1s%s]%s}}}", strings.Repeat(", 1s", waits-1), more)
}

func TestApplyRaisesTheDeliveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		applyFile(t, retryingQueue(7, ""), 0, "the delivery limit of queue q rises from 5 to 8, because of its 7 waits", "--execute")
		wantSettings(t, "q", "share.delivery.count.limit=8")
		if got := applyFile(t, retryingQueue(7, ""), 0, "is as the file says", "--check"); strings.Contains(got.err, "warning") {
			t.Errorf("a second run warns: %s", got.err)
		}
		applyFile(t, retryingQueue(30, ""), 0, "uses only 24 of its 30 waits; give it fewer waits", "--execute")
		wantSettings(t, "q", "share.delivery.count.limit=25")
		applyFile(t, retryingQueue(30, ""), 0, "is as the file says", "--check")
		applyFile(t, retryingQueue(7, ", share.delivery.count.limit: 3"), 0, "uses only 2 of its 7 waits; raise share.delivery.count.limit", "--execute")
		wantSettings(t, "q", "share.delivery.count.limit=3")
	})
}

// A stored queue may have waits without a limit. Such a queue, its file and its export must go on matching.
func TestApplyKeepsAQueueWithoutALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		applyFile(t, retryingQueue(7, ""), 0, "Made", "--execute")
		succeedLine(t, "", "group config q --delete-config share.delivery.count.limit")
		got := applyFile(t, retryingQueue(7, ""), 0, "is as the file says", "--check")
		wantParts(t, got.out+got.err, "uses only 4 of its 7 waits")
		exported := succeedLine(t, "", "apply --export").out
		applyFile(t, exported, 0, "is as the file says", "--check")

		applyFile(t, strings.Replace(exported, "  q:", "  copy:", 1), 0, "Made", "--execute")
		wantSettings(t, "copy", "share.delivery.count.limit=5")
		applyFile(t, retryingQueue(6, ""), 0, "rises from 5 to 7", "--execute")
	})
}

func TestApplyStaysWithinTheBoundOfLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, append([]string{"group.share.max.record.lock.duration.ms=70001"}, quickGroups...)...)
		applyFile(t, retryingQueue(1, ""), 0, "queue q gets a lock of 1m10.001s in place of 5m0s", "--execute")
		wantSettings(t, "q", "share.record.lock.duration.ms=70001")
		applyFile(t, retryingQueue(1, ""), 0, "is as the file says", "--check")
		applyFile(t, retryingQueue(1, ", share.record.lock.duration.ms: 5m"), exit.Failed, "which is 70001", "--execute")
	})
}

func TestQueuesKeepALongerLockOfTheBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, append([]string{"group.share.record.lock.duration.ms=600000"}, quickGroups...)...)
		applyFile(t, retryingQueue(1, ""), 0, "Made", "--execute")
		succeedLine(t, "", "group create-queue other --topic jobs")
		for _, queue := range []string{"q", "other"} {
			wantParts(t, succeedLine(t, "", "group config --all "+queue).out, "share.record.lock.duration.ms 600000")
		}
		succeedLine(t, "", "group config q --lock 5m") // a stored queue may have a shorter lock than a new one
		applyFile(t, retryingQueue(1, ""), 0, "is as the file says", "--check")
		wantParts(t, succeedLine(t, "", "apply --export").out, "share.record.lock.duration.ms: 300000")
	})
}

func TestApplyWarnsOfQueuesAndRelayTopicsAsTheCommandsDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "topic create safe --config unclean.leader.election.enable=false")
		succeedLine(t, "", "topic create dlq.weak --config unclean.leader.election.enable=true")
		succeedLine(t, "", "group create-queue a --topic jobs --dead-letters")
		const letters = "errors.deadletterqueue.topic.name"
		for _, test := range []struct{ file, command, warning string }{
			{"queues: {weak: {topics: [safe], config: {" + letters + ": dlq.weak}}}", "group create-queue weak --topic safe --dead-letters", "is less safe"},
			{"queues: {b: {topics: [dlq.a], config: {" + letters + ": dlq.b}}, a: {topics: [jobs, dlq.b], config: {" + letters + ": dlq.a}}}", "", "in a loop"},
			{"queues: {p: {topics: [jobs], config: {gracchus.topic.priority: [typo]}}}", "group create-queue p --topic jobs --priority typo", "names the topic typo"},
			{"queues: {still: {topics: [jobs], config: {gracchus.paused: true}}}", "group create-queue still --topic jobs --paused", "is paused"},
			{"relays: {lost: }", "relay create lost", "has no route"},
			{"relays: {in: {routes: {jobs: '#'}, config: {flush.messages: 1}}}", "relay create in --route jobs=# --config flush.messages=1", "is weaker"},
			{"relays: {two: {routes: {jobs: '#'}, config: {min.insync.replicas: 2}}}", "relay create two --route jobs=# --config min.insync.replicas=2", "but its min.insync"},
		} {
			planned := applyFile(t, test.file, 0, test.warning)
			if test.command == "" {
				continue
			}
			want, got := warningLines(succeedLine(t, "", test.command)), warningLines(planned)
			if !slices.Equal(got, want) {
				t.Errorf("apply warns of\n%q\nand %s of\n%q", got, test.command, want)
			}
		}
	})
}

func warningLines(r result) []string {
	lines := slices.DeleteFunc(strings.Split(r.out+r.err, "\n"), func(line string) bool { return !strings.HasPrefix(line, "warning: ") })
	slices.Sort(lines)
	return lines
}

func TestSingleSettingsOfAQueueFollowItsRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		for i, command := range []string{"group config NAME --add-config ", "config alter group NAME --add-config "} {
			name := fmt.Sprint("q", i)
			command = strings.Replace(command, "NAME", name, 1)
			wantWarning(t, "there is no group "+name, command+"gracchus.prefetch=1")
			succeedLine(t, "", "group create-queue "+name+" --topic jobs")
			wantWarning(t, "rises from 5 to 8", command+"gracchus.retry.backoff.ms=1s,1s,1s,1s,1s,1s,1s")
			wantSettings(t, name, "share.delivery.count.limit=8")
			wantWarning(t, "names the topic typo", command+"gracchus.topic.priority=typo")
			wantWarning(t, "gives up older jobs", command+"gracchus.message.ttl.ms=1h")
			got := succeedLine(t, "", command+"errors.deadletterqueue.topic.name=dlq.later")
			wantParts(t, got.err, "wait until topic dlq.later exists", "lack the key and the value")
		}
		succeedLine(t, "", "topic create dlq.later") // the name is still free
	})
}

func TestSingleSettingsOfARelayTopicFollowItsRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeedLine(t, "", "topic create weak")
		succeedLine(t, "", "relay create in --config flush.messages=1")
		wantWarning(t, "Topic weak is weaker than relay topic in", "config alter topic in --add-config gracchus.relay.route.weak=#")
		wantWarning(t, "also applies to pending records", "relay route add in weak=a --replace")
		wantWarning(t, "relay topic in has no route", "config alter topic in --delete-config gracchus.relay.route.weak")
	})
}

func TestFailedPlanOfAQueueCreatesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "topic create dlq_q")
		refused(t, exit.Failed, "collides", strings.Fields("group create-queue q --topic jobs --dead-letters")...)
		refused(t, exit.NotFound, "there is no topic jobs", "topic", "describe", "jobs")
		expect(t, "", "", "group", "list", "--quiet")
	})
}
