package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/records"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// awaitOutput runs a command until it prints a text.
func awaitOutput(t *testing.T, want string, args ...string) {
	t.Helper()
	poll.Within(30*time.Second).Every(20*time.Millisecond).UntilNil(t, "gracchus "+strings.Join(args, " "), func() error {
		if got := run(t, "", args...); !strings.Contains(got.out+got.err, want) {
			return fmt.Errorf("it prints %q and %q, want …%s…", got.out, got.err, want)
		}
		return nil
	})
}

// runInto runs a command with another output.
func runInto(ctx context.Context, out io.Writer, args ...string) result {
	var errs bytes.Buffer
	command := Command()
	command.SetArgs(args)
	command.SetOut(out)
	command.SetErr(&errs)
	code := 0
	if err := command.ExecuteContext(ctx); err != nil {
		code = Fail(&errs, err)
	}
	return result{err: errs.String(), code: code}
}

// drainQueue runs consume with --exit on a queue with n records, and returns the output. A leader that is slow looks
// like an empty queue, so only the check that nothing is left has a short quiet time.
func drainQueue(t *testing.T, n int, args ...string) string {
	t.Helper()
	defer func(before time.Duration) { records.Quiet = before }(records.Quiet)
	args = append(slices.Clone(args), "--exit")
	records.Quiet = time.Minute
	out := succeed(t, "", append(args, "--max-messages", fmt.Sprint(n))...).out
	records.Quiet = shortQuiet
	return out + succeed(t, "", args...).out
}

func expectDrained(t *testing.T, want string, args ...string) {
	t.Helper()
	if got := drainQueue(t, strings.Count(want, "\n"), args...); got != want {
		t.Errorf("gracchus %s --exit prints %q, want %q", strings.Join(args, " "), got, want)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// quickGroups lets groups assign their partitions at once.
var quickGroups = []string{"group.share.assignment.interval.ms=0", "group.consumer.assignment.interval.ms=0"}

func TestQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		expect(t, "created topic jobs with 1 partition and 1 replica\ncreated queue workers\n", "", "group", "create-queue", "workers", "--topic", "jobs", "--max-deliveries", "2")
		expect(t, "", "a\nb\nc\nd\ne\nf\ng\nh\n", "produce", "jobs")
		expect(t, "workers\tjobs\t0\t0\t8\t8\t8\t0\t0\n", "", "group", "describe", "workers")
		// A worker that took more than it prints would use up the two deliveries of the later records.
		for _, want := range []string{"a\n", "b\n", "c\nd\n", "e\nf\n"} {
			expect(t, want, "", "consume", "jobs", "--queue", "workers", "--max-messages", fmt.Sprint(len(want)/2))
		}
		expect(t, "workers\tjobs\t0\t6\t8\t2\t2\t0\t0\n", "", "group", "describe", "workers")
		if g := decode[[]group.Described](t, "group", "describe", "workers", "--json")[0]; g.Type != "share" || g.Lag != 2 || *g.Queue.Ready != 2 || g.Queue.Dead != nil || *g.Partitions[0].Queue.Waiting != 0 {
			t.Errorf("as JSON: %+v", g)
		}
		expect(t, "queue workers exists already, and has these settings now\n", "", "group", "create-queue", "workers", "--topic", "jobs")
		expectDrained(t, "g\nh\n", "consume", "jobs", "--queue", "workers", "--from-beginning")

		expect(t, "a\n", "", "consume", "jobs", "--group", "billing", "--from-beginning", "--max-messages", "1")
		expect(t, "billing\tEmpty\tconsumer\nworkers\tEmpty\tshare\n", "", "group", "list")
		expect(t, "workers\n", "", "group", "list", "--type", "share", "--quiet")
		expect(t, "workers\n:4\n", "", "__complete", "consume", "jobs", "--queue", "")
		refused(t, exit.Failed, "group billing is a consumer group, and not a queue", "consume", "jobs", "--queue", "billing")
		refused(t, exit.Failed, "group billing is a consumer group", "group", "create-queue", "billing", "--topic", "jobs")
		refused(t, exit.Failed, "group workers is a queue; read it with --queue", "consume", "jobs", "--group", "workers")
		refused(t, exit.Failed, "group workers is a queue", "consume", "jobs", "--group", "workers", "--group-protocol", "consumer")
		refused(t, exit.NotFound, "there is no topic other", "consume", "other", "--queue", "workers")

		reset := []string{"group", "reset-offsets", "workers", "--all-topics", "--shift-by", "-3"}
		expect(t, "jobs\t0\t8\t5\t3\n", "", reset...)
		expect(t, "jobs\t0\t8\t5\t3\n", "", append(reset, "--execute")...)
		expect(t, "f\n", "", "consume", "jobs", "--queue", "workers", "--max-messages", "1")
		expect(t, "deleted group workers\n", "", "group", "delete", "workers")
		refused(t, exit.NotFound, "there is no group workers", "group", "describe", "workers")
	})
}

func TestMistakesWithQueues(t *testing.T) {
	t.Setenv(connect.ServersVariable, "127.0.0.1:1")
	for message, command := range map[string]string{
		"cannot be combined":               "consume jobs --queue q --group g",
		"needs the name of a share group":  "consume jobs --queue=",
		"a queue goes on where it stopped": "consume jobs --queue q --last 3",
		"share.isolation.level":            "consume jobs --queue q --isolation-level read_committed",
		"--group-protocol needs --group":   "consume jobs --group-protocol consumer",
		"it takes classic or consumer":     "consume jobs --group g --group-protocol new",
		"consumer, share or streams":       "group list --type queue",
		"with --topic":                     "group create-queue q",
		"cannot get its own dead letters":  "group create-queue q --topic dlq.q --dead-letters",
		"name another with --dead-letter":  "group create-queue a/b --topic jobs --dead-letters",
		"is no time span":                  "group config q --retry 1s,soon",
		"another flag sets already":        "group config q --retry 1s --add-config gracchus.retry.backoff.ms=5",
		"is both set and deleted":          "group config q --retry 1s --delete-config gracchus.retry.backoff.ms",
		"it takes send or skip":            "group resend-dead-letters q --old-letters yes",
		"which group?":                     "config alter group --default --add-config a=1",
	} {
		refused(t, exit.Usage, message, strings.Fields(command)...)
	}
}

func TestWhereANewQueueBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		expect(t, "", "old\n", "produce", "jobs")
		expect(t, "old\n", "", "consume", "jobs", "--queue", "all", "--from-beginning", "--max-messages", "1")
		expectDrained(t, "old\n", "consume", "jobs", "--queue", "exit")
		succeed(t, "", "group", "create-queue", "later", "--topic", "jobs", "--only-new")

		var out bytes.Buffer
		ended := make(chan result)
		go func() {
			ended <- runInto(t.Context(), &out, "consume", "jobs", "--queue", "new", "--max-messages", "1")
		}()
		awaitOutput(t, "new\tjobs\t0\t1\t1\t0", "group", "describe", "new")
		refused(t, exit.Failed, "queue new has 1 worker: stop them first", "group", "reset-offsets", "new", "--all-topics", "--to-earliest")
		expect(t, "", "new\n", "produce", "jobs")
		if got := <-ended; got.code != 0 || out.String() != "new\n" || !strings.Contains(got.err, "leaves out 1 older record") {
			t.Errorf("printed %q with %+v", out.String(), got)
		}
		expectDrained(t, "new\n", "consume", "jobs", "--queue", "later")
	})
}

// The output fails in the middle of a record, blocks until Ctrl-C, or blocks for longer than the lock lasts.
func TestQueueAcceptsOnlyWhatIsPrinted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, append(quickGroups, "group.share.min.record.lock.duration.ms=1000")...)
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs", "--retry", "1h") // what it gives back must not wait
		expect(t, "", "a\nb\nc\nd\ne\nf\ng\n", "produce", "jobs")
		consume := []string{"consume", "jobs", "--queue", "workers"}

		got := runInto(t.Context(), writerFunc(func(p []byte) (int, error) {
			if p[0] == 'c' {
				return 1, syscall.EPIPE
			}
			return len(p), nil
		}), consume...)
		if got.code != exit.Failed || !strings.Contains(got.err, "the output was closed") {
			t.Errorf("with a closed pipe: %+v", got)
		}
		expect(t, "workers\tjobs\t0\t2\t7\t5\t5\t0\t0\n", "", "group", "describe", "workers")

		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		got = runInto(ctx, writerFunc(func(p []byte) (int, error) {
			if p[0] == 'e' {
				interrupt()
				<-t.Context().Done()
			}
			return len(p), nil
		}), consume...)
		if got.code != 0 {
			t.Errorf("after Ctrl-C: %+v", got)
		}
		expect(t, "workers\tjobs\t0\t4\t7\t3\t3\t0\t0\n", "", "group", "describe", "workers")

		succeed(t, "", "group", "config", "workers", "--lock", "5s")
		got = runInto(t.Context(), writerFunc(func(p []byte) (int, error) {
			time.Sleep(5500 * time.Millisecond) // longer than the lock
			expect(t, "workers\tjobs\t0\t4\t7\t3\t2\t1\t0\n", "", "group", "describe", "workers")
			return len(p), nil
		}), append(consume, "--max-messages", "1")...)
		if got != (result{}) {
			t.Errorf("with a slow reader: %+v", got)
		}
		expectDrained(t, "f\ng\n", consume...)
	})
}

func TestQueueOnThreeBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kafka := useCluster(t, simulator.Brokers(3), simulator.Topic("jobs", 3))
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs", "--max-deliveries", "2")
		var want []string
		for partition := range 3 {
			var lines strings.Builder
			for i := range 40 {
				want = append(want, fmt.Sprintf("%d-%02d", partition, i))
				fmt.Fprintln(&lines, want[len(want)-1])
			}
			expect(t, "", lines.String(), "produce", "jobs", "--partition", fmt.Sprint(partition))
		}
		var got []string
		consume := func(n string) {
			got = append(got, strings.Fields(succeed(t, "", "consume", "jobs", "--queue", "workers", "--max-messages", n).out)...)
		}
		consume("1")
		consume("49")
		if g := decode[[]group.Described](t, "group", "describe", "workers", "--json")[0]; g.Lag != 70 || *g.Queue.Ready != 70 {
			t.Errorf("as JSON: %+v", g)
		}
		kafka.StopBroker(2)
		consume("70")
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("printed %q", got)
		}
	})
}

// failRecords takes n records of the topic jobs, and rejects or releases them.
func failRecords(t *testing.T, group string, n int, status kgo.AckStatus) {
	t.Helper()
	cl, err := newClient(kgo.SeedBrokers(os.Getenv(connect.ServersVariable)), kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for n > 0 && ctx.Err() == nil {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			r.Ack(status)
			n--
		}
	}
	if err := cl.FlushAcks(ctx); err != nil || n != 0 {
		t.Fatalf("%d records are missing: %v", n, err)
	}
}

func TestDeadLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		refused(t, exit.Failed, "share.delivery.count.limit", "group", "create-queue", "workers", "--topic", "jobs", "--dead-letters", "--max-deliveries", "99")
		refused(t, exit.Failed, "dlq.", "group", "create-queue", "workers", "--topic", "jobs", "--dead-letter-topic", "failed")
		expect(t, "", "", "topic", "list", "--exclude-internal")
		succeed(t, "", "group", "create-queue", "workers", "--topic", "jobs")
		resend := []string{"group", "resend-dead-letters", "workers"}
		refused(t, exit.NotFound, "queue workers has no dead letter topic", resend...)
		succeed(t, "", "group", "config", "workers", "--dead-letters")
		expect(t, "", "a\nb\n", "produce", "jobs", "--key", "k", "-H", "trace=7")
		failRecords(t, "workers", 2, kgo.AckReject)
		awaitOutput(t, `"dead": 2`, "group", "describe", "workers", "--json")

		if got := succeed(t, "", resend...); !strings.HasPrefix(got.out, "dlq.workers:0:0\tjobs:0:0\t1\tto-send\t") || !strings.Contains(got.err, "Add --execute to send 2 letters back.") {
			t.Errorf("the preview is %+v", got)
		}
		if got := decode[group.ResendReport](t, append(resend, "--execute", "--json")...); !got.Executed || got.Counts[deadletters.Sent] != 2 || got.Letters[1].SourceOffset != 1 {
			t.Errorf("as JSON: %+v", got)
		}
		if got := succeed(t, "", append(resend, "--execute")...); got.out != "" || !strings.Contains(got.err, "no new dead letters") {
			t.Errorf("the second run printed %+v", got)
		}
		if got := drainQueue(t, 2, "consume", "jobs", "--queue", "workers", "--format", "text"); strings.Count(got, "\n") != 2 || !strings.HasSuffix(got, "\tk\tb\ttrace=7\tgracchus.resent.from=dlq.workers:0:1\n") {
			t.Errorf("the queue has %q", got)
		}
		awaitOutput(t, "workers\tjobs\t0\t5\t5\t0\t0\t0\t0\n", "group", "describe", "workers") // also done with the marker

		succeed(t, "", "group", "config", "workers", "--add-config", "errors.deadletterqueue.copy.record.enable=false")
		expect(t, "", "c\n", "produce", "jobs")
		failRecords(t, "workers", 1, kgo.AckReject)
		awaitOutput(t, `"dead": 1`, "group", "describe", "workers", "--json")
		if got := run(t, "", append(resend, "--execute")...); got.code != exit.Failed || !strings.Contains(got.out, "jobs:0:5\t1\tno-copy") || !strings.Contains(got.err, "1 record of topic dlq.workers cannot be sent") {
			t.Errorf("without content: %+v", got)
		}

		succeed(t, "", "topic", "delete", "dlq.workers")
		awaitFreeName(t, "dlq.workers")
		expect(t, "", "d\n", "produce", "jobs")
		failRecords(t, "workers", 1, kgo.AckReject)
		awaitOutput(t, "dlq.workers of queue workers does not exist, so 1 dead letter waits", "group", "describe", "workers")
		expect(t, "workers\tjobs\t0\t6\t7\t1\t0\t0\t1\n", "", "group", "describe", "workers")
		if got := run(t, "", "doctor", "--json"); got.code != exit.Failures || !strings.Contains(got.out, `"queue-dead-letter-topic"`) || !strings.Contains(got.out, `"queue-without-workers"`) {
			t.Errorf("the doctor says %+v", got)
		}
		succeed(t, "", "topic", "create", "dlq.workers")
		awaitOutput(t, "does not allow dead letters", "doctor")
		if got := succeed(t, "", "group", "config", "workers", "--dead-letters"); got.err != "topic dlq.workers takes dead letters now\n" {
			t.Errorf("got %+v", got)
		}
		awaitOutput(t, "Nothing holds up 1 queue.", "doctor")
	})
}

func TestGroupSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "", "", "group", "config", "a b")
		const retry, limit = "group a b\tgracchus.retry.backoff.ms\t1000,60000\tgroup\n", "group a b\tshare.delivery.count.limit\t3\tgroup\n"
		expect(t, retry+limit, "", "group", "config", "a b", "--retry", "1s,1m", "--max-deliveries", "3")
		expect(t, retry+limit, "", "config", "describe", "groups")
		expect(t, limit, "", "group", "config", "a b", "--delete-config", "gracchus.retry.backoff.ms")
		expect(t, "changed the configuration of group g\n", "", "config", "alter", "group", "g", "--add-config", "consumer.session.timeout.ms=50000")
		awaitOutput(t, `"value": "50000"`, "group", "config", "g", "--json")
		awaitOutput(t, "group g\tshare.delivery.count.limit\t5\tdefault\n", "group", "config", "g", "--all")
		refused(t, exit.Failed, "no.such", "group", "config", "g", "--add-config", "no.such=1")
	})
}

func TestConsumerProtocol(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The second member gets its partitions with a later heartbeat, which comes after the quiet time.
		useBroker(t, "group.consumer.assignment.interval.ms=1500", "group.consumer.heartbeat.interval.ms=500", "group.consumer.min.heartbeat.interval.ms=500")
		shortenQuiet(t)
		succeed(t, "", "topic", "create", "orders", "--partitions", "2")
		expect(t, "", "a\nb\nc\n", "produce", "orders", "--partition", "1")
		consume := []string{"consume", "orders", "--group", "billing", "--group-protocol", "consumer"}
		expect(t, "a\n", "", append(consume, "--from-beginning", "--max-messages", "1")...)
		expect(t, "b\nc\n", "", append(consume, "--exit")...)
		if got := decode[[]group.Listed](t, "group", "list", "--json"); len(got) != 1 || got[0].Type != "consumer" {
			t.Errorf("as JSON: %+v", got)
		}
		expect(t, "orders\t1\t3\t2\t1\n", "", "group", "reset-offsets", "billing", "--all-topics", "--shift-by", "-1", "--execute")
		expect(t, "billing\torders\t1\t2\t3\t1\t-\t-\t-\n", "", "group", "describe", "billing")

		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		ended := make(chan result)
		go func() { ended <- runInto(ctx, io.Discard, consume...) }()
		awaitOutput(t, "\t2\t2\t", "group", "describe", "billing", "--members")
		g := decode[[]group.Described](t, "group", "describe", "billing", "--json")[0]
		if m := g.Members[0]; g.Assignor != "uniform" || *g.Epoch < 2 || *g.AssignmentEpoch != *g.Epoch || *m.Epoch != *g.Epoch || m.Protocol != "consumer" || !slices.Equal(m.TargetAssignment["orders"], []int32{0, 1}) {
			t.Errorf("as JSON: %+v", g)
		}
		refused(t, exit.Failed, "has members", "group", "delete", "billing")
		interrupt()
		if got := <-ended; got.code != 0 {
			t.Errorf("after Ctrl-C: %+v", got)
		}
		expect(t, "deleted group billing\n", "", "group", "delete", "billing")
	})
}

// A worker and the one who sends letters back need only the rights that docs/reference/rights.md names.
func TestRightsForQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.User("admin", "secret"), simulator.User("alice", "secret"),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("super.users", "User:ANONYMOUS;User:admin"))
		as := func(user, command string) []string {
			file := filepath.Join(t.TempDir(), "client.properties")
			text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"" + user + "\" password=\"secret\";"
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return append(strings.Fields(command), "--command-config", file)
		}
		allow := func(rights ...string) {
			for _, right := range rights {
				succeed(t, "", as("admin", "acl add --allow-principal User:alice --operation "+right)...)
			}
		}
		succeed(t, "", as("admin", "group create-queue workers --topic jobs --dead-letters")...)
		succeed(t, "a\n", as("admin", "produce jobs")...)
		succeed(t, "b\n", as("admin", "produce dlq.workers -H __dlq.errors.group=workers -H __dlq.errors.topic=jobs -H __dlq.errors.partition=0 -H __dlq.errors.offset=0")...)

		consume := as("alice", "consume jobs --queue workers --max-messages 1")
		allow("Describe --topic jobs", "Describe --group workers")
		awaitOutput(t, "so this lacks the states of the records", as("alice", "group describe workers")...)
		refused(t, exit.Denied, "group workers", consume...)
		allow("Read --group workers")
		awaitOutput(t, "no ACL allows this user to do that to topic jobs", consume...)
		allow("Read --topic jobs")
		awaitOutput(t, "a\n", consume...)

		resend := as("alice", "group resend-dead-letters workers --execute")
		allow("DescribeConfigs --group workers")
		awaitOutput(t, "no ACL allows this user to do that to topic dlq.workers, so this lacks the number of dead letters", as("alice", "group describe workers")...)
		allow("Read --topic dlq.workers", "Write --topic jobs", "Read --group gracchus.resend.workers")
		awaitOutput(t, "the transactional id of group gracchus.resend.workers", resend...)
		succeed(t, "", as("admin", "group create-queue others --topic jobs --dead-letters")...)
		allow("Describe --group others", "DescribeConfigs --group others")
		awaitOutput(t, "dead letters of queue others: no ACL allows this user to do that to topic dlq.others", as("alice", "doctor")...)
		if got := run(t, "", as("alice", "doctor")...); strings.Contains(got.out, "dead letters of queue workers") {
			t.Errorf("a forbidden topic hides the dead letters of another queue: %s", got.out)
		}
		allow("Write --transactional-id gracchus.resend.workers")
		awaitOutput(t, "Sent 1 letter back.", resend...)
		expect(t, "b\n", "", consume...)
	})
}
