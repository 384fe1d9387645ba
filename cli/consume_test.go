package cli

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/records"
	"github.com/gracchus-mq/gracchus/cli/topic"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

const shortQuiet = 200 * time.Millisecond

func shortenQuiet(t *testing.T) {
	records.Quiet = shortQuiet
	t.Cleanup(func() { records.Quiet = records.QuietForUsers })
}

func TestNewGroupWithExitBeginsWithOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		shortenQuiet(t)
		expect(t, "", "a\nb\n", "produce", "orders")
		expect(t, "a\nb\n", "", "consume", "orders", "--group", "new", "--exit")
		expect(t, "", "c\n", "produce", "orders")
		expect(t, "c\n", "", "consume", "orders", "--group", "new", "--exit")
	})
}

// produceZstd writes each record as a zstd batch of its own. The batches may be larger than the topic allows
// before they are compressed.
func produceZstd(t *testing.T, records ...*kgo.Record) {
	t.Helper()
	cfg, err := client.Load(os.Getenv(connect.ServersVariable), "")
	if err != nil {
		t.Fatal(err)
	}
	cl, err := cfg.Connect(t.Context(), kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(64<<20), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for _, r := range records {
		if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBatchLimitOfConsume(t *testing.T) {
	if testing.Short() {
		t.Skip("it reads large batches")
	}
	race.Skip(t, "the race detector makes its large batches slow")
	useRealBroker(t)
	shortenQuiet(t)
	expect(t, "", "before\n", "produce", "zeros")
	produceZstd(t, &kgo.Record{Topic: "zeros", Value: make([]byte, 33<<20)})
	for _, flags := range [][]string{nil, {"--group", "g"}} {
		got := run(t, "", append([]string{"consume", "zeros", "--exit"}, flags...)...)
		if got.code != exit.Failed || got.out != "before\n" || !strings.Contains(got.err, "offset 1") || !strings.Contains(got.err, "--max-batch-bytes") {
			t.Errorf("%q: exit code %d, %d bytes, %s", flags, got.code, len(got.out), got.err)
		}
	}
	wantAll := func(flags ...string) {
		t.Helper()
		if got := run(t, "", append([]string{"consume", "zeros", "--exit"}, flags...)...); got.code != 0 || len(got.out) != len("before\n\n")+33<<20 {
			t.Errorf("%q: exit code %d, %d bytes, %s", flags, got.code, len(got.out), got.err)
		}
	}
	wantAll("--max-batch-bytes", "40000000")
	expect(t, "changed the configuration of topic zeros\n", "", "config", "alter", "topic", "zeros", "--add-config", "max.message.bytes=40000000")
	awaitOutput(t, "40000000", "config", "describe", "topic", "zeros")
	wantAll()

	produceZstd(t, &kgo.Record{Topic: "headers", Headers: make([]kgo.RecordHeader, 600_000)})
	refused(t, exit.Failed, "600000 headers", "consume", "headers", "--exit")
}

// heapWatcher is an output that measures the live heap at its first write and after every 32 MiB.
type heapWatcher struct {
	written, next int
	peak          int64
}

func (w *heapWatcher) Write(p []byte) (int, error) {
	if w.written >= w.next {
		w.peak, w.next = max(w.peak, pools.LiveHeap()), w.written+32<<20
	}
	w.written += len(p)
	return len(p), nil
}

// One response has many small batches that decompress to much, or one with a record that JSON makes six times
// as long.
func TestMemoryOfConsume(t *testing.T) {
	if testing.Short() {
		t.Skip("it reads large batches")
	}
	race.Skip(t, "the race detector makes it slow")
	useRealBroker(t)
	const size, batches = 4 << 20, 32
	var records []*kgo.Record
	for range batches {
		records = append(records, &kgo.Record{Topic: "many", Value: make([]byte, size)})
	}
	produceZstd(t, records...)
	produceZstd(t, &kgo.Record{Topic: "one", Value: make([]byte, 7<<20)}, &kgo.Record{Topic: "one", Value: make([]byte, 7<<20)})
	all := fmt.Sprint(batches)
	for _, c := range []struct {
		args       []string
		bytes, mib int
	}{
		{[]string{"many", "--exit"}, size * batches, 48},
		{[]string{"many", "--exit", "--last", all}, size * batches, 80},
		{[]string{"many", "--group", "g", "--from-beginning", "--max-messages", all}, size * batches, 48},
		{[]string{"one", "--exit", "--format", "json"}, 2 * 6 * 7 << 20, 40},
	} {
		var out heapWatcher
		command := Command()
		command.SetArgs(append([]string{"consume"}, c.args...))
		command.SetOut(&out)
		before := pools.LiveHeap()
		err := command.ExecuteContext(t.Context())
		if used := (int(out.peak) - int(before)) >> 20; err != nil || out.written < c.bytes || used > c.mib {
			t.Errorf("%q: %v; printed %d bytes with %d MiB of memory, want at most %d", c.args, err, out.written, used, c.mib)
		}
	}
}

// Members take over partitions from each other, and the group gets each record once.
func TestGroupMembersHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 2 partitions and 1 replica\n", "", "topic", "create", "orders", "--partitions", "2")
		// Not an io.Pipe, whose second writer would wait for a mutex, and so stop the clock.
		lines := make(chan string, 100)
		output := writerFunc(func(p []byte) (int, error) {
			for line := range strings.Lines(string(p)) {
				lines <- strings.TrimSuffix(line, "\n")
			}
			return len(p), nil
		})
		join := func() (leave func()) {
			ctx, cancel := context.WithCancel(t.Context())
			command := Command()
			command.SetArgs([]string{"consume", "orders", "--group", "g", "--from-beginning"})
			command.SetOut(output)
			var warnings bytes.Buffer
			command.SetErr(&warnings)
			ended := make(chan error, 1)
			go func() { ended <- command.ExecuteContext(ctx) }()
			return func() {
				cancel()
				if err := <-ended; err != nil || warnings.Len() > 0 {
					t.Errorf("a member ended with %v %s", err, &warnings)
				}
			}
		}
		exchange := func(round string) {
			t.Helper()
			for _, partition := range []string{"0", "1"} {
				expect(t, "", round+partition, "produce", "orders", "--partition", partition)
			}
			poll.Until(t, "two lines in round "+round, func() bool { return len(lines) >= 2 })
			got := []string{<-lines, <-lines}
			if slices.Sort(got); !slices.Equal(got, []string{round + "0", round + "1"}) {
				t.Fatalf("in round %s the members printed %q", round, got)
			}
		}
		leaveFirst := join()
		exchange("a")
		leaveSecond := join()
		poll.Every(50*time.Millisecond).Until(t, "each member has a partition", func() bool {
			g := decode[[]group.Described](t, "group", "describe", "g", "--json")[0]
			return len(g.Members) == 2 && g.Members[0].Partitions == 1 && g.Members[1].Partitions == 1
		})
		exchange("b")
		leaveFirst()
		exchange("c")
		leaveSecond()
		if g := decode[[]group.Described](t, "group", "describe", "g", "--json")[0]; g.Lag != 0 || len(g.Partitions) != 2 {
			t.Errorf("the members did not commit all: %+v", g)
		}
	})
}

// startConsumer runs consume until the end of the test, and returns its output.
func startConsumer(t *testing.T, args ...string) *bufio.Scanner {
	printed, output := io.Pipe()
	command := Command()
	command.SetArgs(append([]string{"consume"}, args...))
	command.SetOut(output)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		output.CloseWithError(command.ExecuteContext(t.Context()))
	}()
	t.Cleanup(func() {
		printed.Close()
		<-ended
	})
	return bufio.NewScanner(printed)
}

func wantLine(t *testing.T, lines *bufio.Scanner, want string) {
	t.Helper()
	if !lines.Scan() || lines.Text() != want {
		t.Fatalf("got %q, %v; want %q", lines.Text(), lines.Err(), want)
	}
}

// Without --exit a new group waits for new records.
func TestNewGroupWaitsAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "", "old\n", "produce", "orders")
		lines := startConsumer(t, "orders", "--group", "g")
		var hasRead atomic.Bool
		go func() {
			lines.Scan()
			hasRead.Store(true)
		}()
		poll.Every(50*time.Millisecond).Until(t, "the group reads a record", func() bool {
			expect(t, "", "new\n", "produce", "orders")
			return hasRead.Load()
		})
		if lines.Text() != "new" {
			t.Errorf("the first record is %q, %v", lines.Text(), lines.Err())
		}
	})
}

func TestMemberCommitsWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "", "a\n", "produce", "orders")
		lines := startConsumer(t, "orders", "--group", "g", "--from-beginning")
		wantLine(t, lines, "a")
		poll.Every(time.Second).Until(t, "the member has committed", func() bool {
			return strings.Contains(run(t, "", "group", "describe", "g", "--json").out, `"offset": 1,`)
		})
	})
}

func TestCommittedOffsetAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		shortenQuiet(t)
		expect(t, "", "a\n", "produce", "orders")
		cl, err := newClient(kgo.SeedBrokers(firstBroker))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 99, -1)
		for _, group := range []string{"ends", "waits"} {
			if err := admin.AwaitCoordinator(t.Context(), func() error { return kadm.NewClient(cl).CommitAllOffsets(t.Context(), group, offsets) }); err != nil {
				t.Fatal(err)
			}
		}
		expect(t, "a\n", "", "consume", "orders", "--group", "ends", "--exit")
		expect(t, "", "", "consume", "orders", "--group", "ends", "--exit")
		expect(t, "a\n", "", "consume", "orders", "--group", "waits", "--from-beginning", "--max-messages", "1")
	})
}

// A partition without a leader holds up no other one, and is read when it is back.
func TestGroupWithOfflinePartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))
		t.Setenv(connect.ServersVariable, strings.Join(c.Addresses(), ","))
		expect(t, "created topic orders with 3 partitions and 1 replica\n", "", "topic", "create", "orders", "--partitions", "3", "--replication-factor", "1")
		awaitTopic(t, c, "orders", 3)
		for _, partition := range []string{"0", "1", "2"} {
			expect(t, "", partition, "produce", "orders", "--partition", partition)
		}
		offline := decode[[]topic.Described](t, "topic", "describe", "orders", "--json")[0].Partitions[0].Replicas[0]
		refused(t, exit.NotFound, "there is no group g", "group", "describe", "g") // creates the offsets topic, which needs all brokers
		c.StopBroker(int(offline))
		lines := startConsumer(t, "orders", "--group", "g", "--from-beginning")
		for range 2 {
			if !lines.Scan() || lines.Text() != "1" && lines.Text() != "2" {
				t.Fatalf("got %q, %v", lines.Text(), lines.Err())
			}
		}
		c.StartBroker(int(offline))
		wantLine(t, lines, "0")
	})
}
