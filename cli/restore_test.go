package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

// storedBroker is a broker whose embedded ZooKeeper is in files, so that the commands for backups can open it.
type storedBroker struct {
	t          *testing.T
	logs, file string // its log directory, and its server.properties
	settings   map[string]string
	running    *broker.Broker

	mu  sync.Mutex
	log bytes.Buffer
}

func startStoredBroker(t *testing.T) *storedBroker {
	t.Helper()
	b := newStoredBroker(t, nil)
	b.start()
	return b
}

func newStoredBroker(t *testing.T, settings map[string]string) *storedBroker {
	t.Helper()
	t.Setenv("KAFKA_OPTS", "")
	dir := t.TempDir()
	b := &storedBroker{t: t, logs: filepath.Join(dir, "logs"), file: filepath.Join(dir, "server.properties")}
	b.settings = map[string]string{
		"broker.id": "1", "log.dirs": b.logs, "zookeeper.connect": "embedded", "metrics.listener": "off", "listeners": "PLAINTEXT://127.0.0.1:0",
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "group.share.assignment.interval.ms": "0",
	}
	maps.Copy(b.settings, settings)
	var text strings.Builder
	for name, value := range b.settings {
		fmt.Fprintf(&text, "%s=%s\n", name, value)
	}
	b.must(os.WriteFile(b.file, []byte(text.String()), 0o600))
	t.Cleanup(b.stop)
	return b
}

func (b *storedBroker) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *storedBroker) start() {
	b.t.Helper()
	settings, _, err := config.Parse(b.settings)
	b.must(err)
	listen := func(_ context.Context, address string) (net.Listener, error) {
		l, err := net.Listen("tcp", address)
		if err == nil {
			b.t.Setenv(connect.ServersVariable, l.Addr().String())
		}
		return l, err
	}
	write := func(p []byte) (int, error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.log.Write(p)
	}
	env := broker.HostEnv(slog.New(slog.NewTextHandler(writerFunc(write), nil)))
	env.Listen = listen
	started, err := broker.New(settings, env)
	b.must(err)
	b.must(started.Start(b.t.Context()))
	b.running = started
}

func (b *storedBroker) stop() {
	if b.running != nil {
		b.must(b.running.Stop(context.Background()))
		b.running = nil
	}
}

func (b *storedBroker) logged() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.String()
}

// backUp takes a backup. The function that it returns stops the broker, restores the backup, and starts the broker.
func (b *storedBroker) backUp() (restore func()) {
	file := b.file + ".backup"
	succeed(b.t, "", "backup", file, b.file)
	return func() {
		b.stop()
		succeed(b.t, "", "restore", file, b.file, "--yes")
		succeed(b.t, "", "restore", "--from-logs", b.file, "--yes")
		b.start()
	}
}

func (b *storedBroker) pending() string { return succeed(b.t, "", "restore", "--pending", b.file).out }

func (b *storedBroker) confirm(topics string) {
	succeed(b.t, "", "restore", "--confirm", topics, b.file)
}

func TestRestoreOfRelayTopics(t *testing.T) {
	if testing.Short() {
		t.Skip("it restarts a broker twice")
	}
	b := startStoredBroker(t)
	succeedLine(t, "", "relay create changed --route first=#")
	succeedLine(t, "", "topic create converted")
	restore := b.backUp()
	succeedLine(t, "", "relay route add changed second=#")
	succeedLine(t, "", "relay create new --route out=#")
	succeedLine(t, "", "relay create unused --route out=#")
	succeedLine(t, "", "config alter topic converted --add-config gracchus.relay.enable=true,gracchus.relay.failed.topic=out")
	succeedLine(t, "", "topic create plain --config message.timestamp.type=LogAppendTime")
	succeedLine(t, "x\n", "produce plain")
	succeedLine(t, "timer\n", "produce new --delay 1h -H relay.id=a")
	succeedLine(t, "done\n", "produce new")
	expect(t, "done\n", "", "consume", "out", "--from-beginning", "--max-messages", "1")
	for _, name := range []string{"unused", "converted"} {
		awaitRelay(t, name, func(r diagnose.RelayTopic, _ relaystatus.Partition) bool { return r.Partitions[0].Counted() })
	}
	b.must(os.RemoveAll(filepath.Join(b.logs, "new-0", "gracchus-relay"))) // as on a follower
	restore()

	pending := b.pending()
	wantParts(t, pending, "changed restore-relay", "new restore-lost-relay", "unused restore-lost-relay", "converted restore-lost-relay")
	if strings.Contains(pending, "plain") {
		t.Errorf("an ordinary topic waits:\n%s", pending)
	}
	wantParts(t, run(t, "", "doctor").out, "The backup lacks the settings of 3 relay topics", "1 relay topic has routes from the backup")

	// The outdated routes pass nothing on.
	succeedLine(t, "both\n", "produce changed")
	awaitRelay(t, "changed", func(r diagnose.RelayTopic, _ relaystatus.Partition) bool {
		return r.Partitions[0].State == relaystatus.Paused && strings.Contains(r.Partitions[0].Error, "restore --pending")
	})
	succeedLine(t, "", "relay route add changed second=#")
	b.confirm("changed")
	expect(t, "both\n", "", "consume", "second", "--from-beginning", "--max-messages", "1")

	succeedLine(t, "meanwhile\n", "produce new -H relay.delay.ms=1")
	var all kadm.Offsets
	all.AddOffset("new", 0, -1, -1)
	deleted, err := kadm.NewClient(newKafkaClient(t)).DeleteRecords(t.Context(), all)
	if err = cmp.Or(err, deleted["new"][0].Err); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("deleting pending records: %v", err)
	}
	refused(t, exit.Failed, "first repeat gracchus relay create", "restore", "--confirm", "new", b.file)
	refused(t, exit.Exists, "is not a relay topic", "relay", "create", "plain", "--route", "out=#")
	refused(t, exit.Failed, "only an empty topic", "config", "alter", "topic", "plain", "--add-config", "gracchus.relay.enable=true,gracchus.relay.failed.topic=out")
	wantParts(t, succeedLine(t, "", "relay create new --route out=#").out, "relay topic new has its settings again")
	b.confirm("new")
	expect(t, "done\nmeanwhile\n", "", "consume", "out", "--from-beginning", "--max-messages", "2")
	awaitRelay(t, "new", func(_ diagnose.RelayTopic, total relaystatus.Partition) bool {
		return total.Waiting == 1 && total.Pending() == 1
	})
	expect(t, "done\nmeanwhile\n", "", "consume", "out", "--from-beginning", "--exit")

	// The decisions last, and a deletion is one, too.
	succeedLine(t, "", "topic delete unused converted")
	awaitFreeName(t, "unused")
	awaitFreeName(t, "converted")
	b.stop()
	b.start()
	if pending := b.pending(); strings.Contains(pending, "relay") {
		t.Errorf("relay topics still wait:\n%s", pending)
	}
}

func TestRestoreOfQueues(t *testing.T) {
	b := startStoredBroker(t)
	succeedLine(t, "", "group create-queue old --topic mails --max-deliveries 2")
	restore := b.backUp()
	const create = "group create-queue workers --topic jobs --dead-letters"
	succeedLine(t, "", create)
	succeedLine(t, "", "group create-queue idle --topic unused") // without records, the topic comes back with another id
	succeedLine(t, "", "group create-queue gone --topic other")
	succeedLine(t, "", "group delete gone")
	succeedLine(t, "job\n", "produce jobs")
	restore()

	pending := b.pending()
	wantParts(t, pending, "jobs restore-lost-queue queues without settings: workers", "mails restore-queues queues with settings from the backup: old",
		"unused restore-lost-queue queues without settings: idle")
	if strings.Contains(pending, "gone") {
		t.Errorf("a deleted queue waits:\n%s", pending)
	}
	wantParts(t, run(t, "", "doctor").out, "The queues of 2 restored topics deliver nothing", "The queues of 1 restored topic deliver nothing")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	printed, ended := make(chan string, 1), make(chan result, 1)
	go func() {
		out := writerFunc(func(p []byte) (int, error) { printed <- string(p); return len(p), nil })
		ended <- runInto(ctx, out, "consume", "jobs", "--queue", "workers", "--max-messages", "1")
	}()
	b.awaitLog(regexp.MustCompile("the queues of topic jobs wait for a decision"), printed)
	succeedLine(t, "", create)
	b.confirm("jobs")
	if got := <-ended; got.code != 0 || <-printed != "job\n" {
		t.Errorf("after the decision: %+v", got)
	}
	if pending := b.pending(); strings.Contains(pending, "jobs") || !strings.Contains(pending, "mails\trestore-queues") {
		t.Errorf("after the decision about jobs:\n%s", pending)
	}
}

// Brokers may start before gracchus restore --from-logs. The queue's topic then looks like a deleted one.
func TestQueueKeepsItsPlaceWhileItsTopicIsStray(t *testing.T) {
	b := startStoredBroker(t)
	succeedLine(t, "", "group create-queue old --topic mails") // the backup has the topics of the coordinators
	file := b.file + ".backup"
	succeed(t, "", "backup", file, b.file)
	const create = "group create-queue workers --topic jobs"
	succeedLine(t, "", create)
	succeedLine(t, "done\nopen\n", "produce jobs")
	expect(t, "done\n", "", "consume", "jobs", "--queue", "workers", "--max-messages", "1")
	b.stop()
	succeed(t, "", "restore", file, b.file, "--yes")
	b.settings["share.coordinator.cold.partition.snapshot.interval.ms"] = "50"
	b.start()
	b.awaitLog(regexp.MustCompile("the topics of share-partitions exist|removing the state of share-partitions"), nil)
	awaitOutput(t, "workers", "group", "list") // the group is loaded
	b.stop()
	succeed(t, "", "restore", "--from-logs", b.file, "--yes")
	b.start()
	wantParts(t, b.pending(), "jobs restore-lost-queue")
	succeedLine(t, "", create)
	b.confirm("jobs")
	expect(t, "open\n", "", "consume", "jobs", "--queue", "workers", "--max-messages", "1")
}

// awaitLog waits for a text in the broker's log. The test fails if early has a value first.
func (b *storedBroker) awaitLog(text *regexp.Regexp, early <-chan string) {
	b.t.Helper()
	poll.UntilNil(b.t, fmt.Sprintf("the log has %q", text), func() error {
		log := b.logged()
		if text.MatchString(log) {
			return nil
		}
		if len(early) > 0 {
			b.t.Fatalf("got %q before the log has %q", <-early, text)
		}
		return fmt.Errorf("the log is:\n%s", log)
	})
}

func TestBrokerLogsADeletedTarget(t *testing.T) {
	b := startStoredBroker(t)
	succeedLine(t, "", "relay create in --route out=#")
	succeedLine(t, "", "topic delete out")
	awaitFreeName(t, "out")
	succeedLine(t, "a\n", "produce in")
	expect(t, "a\n", "", "consume", "in.failed", "--from-beginning", "--max-messages", "1")
	wantParts(t, b.logged(), `msg="a target does not exist or refuses copies; they go to the failed topic"`, "target=out")
}

func TestLostQueueGetsWhatANewOneGets(t *testing.T) {
	b := startStoredBroker(t)
	restore := b.backUp()
	succeedLine(t, "", "group create-queue early --topic jobs")
	succeedLine(t, "", "group create-queue late --topic jobs")
	succeedLine(t, "done\nopen\n", "produce jobs")
	expect(t, "done\n", "", "consume", "jobs", "--queue", "early", "--max-messages", "1")
	restore()

	repeat := func(queue string) {
		t.Helper()
		if got := succeedLine(t, "", "group create-queue --topic jobs "+queue); strings.Contains(got.err, "aborted") {
			t.Errorf("queue %s: %s", queue, got.err)
		}
		wantParts(t, succeedLine(t, "", "group config "+queue).out, "share.isolation.level read_committed")
	}
	repeat("early")
	b.confirm("jobs")
	repeat("late")
	expect(t, "open\n", "", "consume", "jobs", "--queue", "early", "--max-messages", "1")
}

func TestConfirmOfQueuesWithoutSettings(t *testing.T) {
	b := startStoredBroker(t)
	restore := b.backUp()
	const create = "group create-queue mailers --topic mails --dead-letters"
	succeedLine(t, "", create)
	succeedLine(t, "", "group create-queue workers --topic jobs")
	restore()

	wantParts(t, b.pending(), "queues without settings: workers group create-queue, then --confirm")
	refused(t, exit.Failed, "its dead letter topic dlq.mailers", "restore", "--confirm", "jobs,mails", b.file)
	wantParts(t, succeed(t, "", "restore", "--confirm", "jobs", b.file).err, "warning: topic jobs has queues without settings: workers", "rejected records are dropped")
	succeedLine(t, "", create)
	wantParts(t, b.pending(), "mails restore-queues queues with new settings: mailers")
	if got := succeed(t, "", "restore", "--confirm", "mails", b.file); strings.Contains(got.err, "warning") {
		t.Errorf("a queue with settings: %s", got.err)
	}
}

func TestCommandsNameTheRestore(t *testing.T) {
	b := startStoredBroker(t)
	restore := b.backUp()
	const create = "relay create in --route jobs=#"
	succeedLine(t, "", create)
	succeedLine(t, "", "group create-queue workers --topic jobs")
	succeedLine(t, "job\n", "produce in")
	expect(t, "job\n", "", "consume", "jobs", "--from-beginning", "--max-messages", "1")
	restore()

	const cure = "repeat gracchus relay create in with all routes and settings, then run gracchus restore --confirm in"
	for _, line := range []string{"relay describe in", "relay route add in more=#", "produce in --delay 5s", "topic trim in --empty --execute"} {
		t.Run(line, func(t *testing.T) { refused(t, exit.Failed, cure, strings.Fields(line)...) })
	}
	t.Run("all relay topics", func(t *testing.T) {
		wantParts(t, succeedLine(t, "", "relay describe").err, "The backup lacks the settings of 1 relay topic")
	})
	t.Run("relay created again", func(t *testing.T) {
		succeedLine(t, "", create)
		wantParts(t, b.pending(), "in restore-recreated-relay it has its relay settings again --confirm")
		poll.Within(20*time.Second).UntilNil(t, "doctor sees the settings", func() error {
			if report := run(t, "", "doctor").out; !strings.Contains(report, "1 relay topic has its settings again") {
				return fmt.Errorf("it says:\n%s", report)
			}
			return nil
		})
	})
	t.Run("delete", func(t *testing.T) {
		wantParts(t, succeedLine(t, "", "topic delete in").err, "warning: relay topic in waits after a restore")
	})
	const waits = "the queues of topic jobs deliver nothing until you run gracchus restore --confirm jobs"
	t.Run("describe queue", func(t *testing.T) { wantParts(t, succeedLine(t, "", "group describe workers").err, waits) })
	t.Run("consume", func(t *testing.T) { refused(t, exit.Failed, waits, "consume", "jobs", "--queue", "workers", "--exit") })
	b.confirm("jobs")
	expectDrained(t, "job\n", "consume", "jobs", "--queue", "workers")
}
