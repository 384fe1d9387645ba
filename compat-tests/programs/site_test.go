// Package programs shows that real programs go on after a gap in the offsets. Kafka's last offset is always a record or a marker,
// and they rely on that. Only "scripts/torture programs" runs these tests, because their downloads are large.
package programs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// input is the topic that the tests write. It has one partition.
const input = "input"

// volatile gives each log a gap after a power failure.
const volatile = "gracchus.durable=false"

// site is one broker, which keeps its address when it restarts.
type site struct {
	t      *testing.T
	broker *harness.Member
	limit  time.Duration // of each wait
}

func startSite(t *testing.T, properties ...string) *site {
	if os.Getenv("COMPAT_PROGRAMS") != "true" {
		t.Skip(`this test needs "scripts/torture programs"`)
	}
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Embedded: true, Session: 18 * time.Second, Properties: properties})
	s := &site{t: t, broker: c.Member(1), limit: time.Duration(harness.FromEnvironment(t, "PROGRAMS_SECONDS", 180)) * time.Second}
	_, err := kadm.NewClient(s.client()).CreateTopic(s.context(), 1, 1, nil, input)
	s.require("create the topic", err)
	return s
}

func (s *site) require(what string, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", what, err)
	}
}

func (s *site) context() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), s.limit)
	s.t.Cleanup(cancel)
	return ctx
}

// client returns a new client, which knows nothing of an earlier process of the broker.
func (s *site) client() *kgo.Client {
	s.t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(s.broker.Addr), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.require("create a client", err)
	s.t.Cleanup(c.Close)
	return c
}

// numbered returns values of equal size.
func numbered(prefix string, count int) (values []string) {
	for i := range count {
		values = append(values, fmt.Sprintf("%s-%03d", prefix, i))
	}
	return values
}

// write writes each value to the input, in a batch of its own. All have the same key.
func (s *site) write(values ...string) {
	s.t.Helper()
	producer := s.client()
	for _, value := range values {
		record := &kgo.Record{Topic: input, Key: []byte("key"), Value: []byte(value)}
		s.require("write a record", producer.ProduceSync(s.context(), record).FirstErr())
	}
}

// end returns the end offset of a topic's first partition.
func (s *site) end(topic string) (end int64) {
	s.t.Helper()
	admin := kadm.NewClient(s.client())
	poll.Within(s.limit).UntilNil(s.t, "the broker tells the end of "+topic, func() error {
		ends, err := admin.ListEndOffsets(s.context(), topic)
		if err != nil {
			return err
		}
		end = ends[topic][0].Offset
		return ends.Error()
	})
	return end
}

// requireGap fails unless a topic has grown by more offsets than any test writes records. So no test passes for lack of a gap.
func (s *site) requireGap(topic string, earlierEnd int64) {
	s.t.Helper()
	end := s.end(topic)
	if end-earlierEnd < 1000 {
		s.t.Fatalf("%s has grown from offset %d to %d, so it has no gap", topic, earlierEnd, end)
	}
	s.t.Logf("%s has grown from offset %d to %d", topic, earlierEnd, end)
}

// cutPower fakes a power failure. All records survive it, but the broker cannot know that.
func (s *site) cutPower() {
	s.t.Helper()
	s.broker.Kill()
	s.fakeReboot()
	s.broker.Start()
}

// loseSyncedRecords cuts off half of the input after a power failure. The broker has to guess how many offsets were in use.
func (s *site) loseSyncedRecords() {
	s.t.Helper()
	s.broker.Terminate(s.limit) // now the checkpoint covers the records, and the journal has none
	s.broker.Start()
	s.broker.Kill()
	s.fakeReboot()
	segment := filepath.Join(s.broker.Options.Dirs[0], input+"-0", "00000000000000000000.log")
	info, err := os.Stat(segment)
	s.require("get the size of the segment", err)
	s.require("shorten the segment", os.Truncate(segment, info.Size()/2))
	s.broker.Start()
}

// fakeReboot gives the lock file another inode. The old file stays, so that no later one gets its inode.
func (s *site) fakeReboot() {
	s.t.Helper()
	lock := filepath.Join(s.broker.Options.Dirs[0], ".lock")
	s.require("move the lock file", os.Rename(lock, filepath.Join(s.t.TempDir(), "lock")))
	s.require("create a lock file", os.WriteFile(lock, nil, 0o600))
}

// start starts a program in a folder, in which it keeps its local state.
func (s *site) start(name, folder string, cmd *exec.Cmd) *harness.Process {
	s.t.Helper()
	cmd.Dir = folder
	return harness.StartProcess(s.t, name, cmd)
}

// stop stops a program cleanly.
func (s *site) stop(program *harness.Process) {
	s.t.Helper()
	s.require("stop the program", program.Signal(syscall.SIGTERM, s.limit))
}

// number waits for the first line that consists of a label and a number.
func (s *site) number(program *harness.Process, label string) int {
	s.t.Helper()
	n, err := strconv.Atoi(program.WaitFor(`^`+label+` (-?\d+)$`, s.limit)[1])
	s.require("read the number", err)
	return n
}

// expect checks the first number with a label.
func (s *site) expect(program *harness.Process, label string, want int) {
	s.t.Helper()
	if got := s.number(program, label); got != want {
		s.t.Fatalf("the program says %q, want %d", fmt.Sprint(label, " ", got), want)
	}
}

// python returns the command for a script in testdata. The interpreter is a tool of scripts/fetch.
func (s *site) python(interpreter, script string, args ...string) *exec.Cmd {
	s.t.Helper()
	return exec.Command(harness.Fetch(s.t, interpreter), append([]string{"-u", testdata(script), s.broker.Addr}, args...)...)
}

func testdata(name string) string {
	return filepath.Join(harness.Repository(), "compat-tests", "programs", "testdata", name)
}
