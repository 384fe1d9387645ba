package cli

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/topic"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// gapEnd is the end of a gap that takes several batches and segments, as after an unclean election.
const gapEnd = 5_000_000_000

// useTopicWithGap creates the topic t. It has the records a and b, a gap, and an hour later the records c and d.
func useTopicWithGap(t *testing.T, configs ...string) *commitlog.Log {
	t.Helper()
	c := useBroker(t, "log.retention.check.interval.ms=10000")
	args := []string{"topic", "create", "t", "--partitions", "1"}
	for _, config := range configs {
		args = append(args, "--config", config)
	}
	succeed(t, "", args...)
	succeed(t, "a\nb\n", "produce", "t", "--key", "old")
	log := logOf(t, c, "t")
	epoch, _ := log.Metadata.LatestEpoch()
	if err := log.AppendGap(gapEnd, epoch); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Hour)
	succeed(t, "c\nd\n", "produce", "t", "--key", "new")
	return log
}

func logOf(t *testing.T, c *simulator.Cluster, topic string) *commitlog.Log {
	t.Helper()
	log, found := c.Nodes[0].Broker().Parts().Store.Log(protocol.TopicPartition{Topic: topic})
	if !found {
		t.Fatalf("the broker has no log of %s", topic)
	}
	return log
}

func expectValues(t *testing.T, want string, flags ...string) {
	t.Helper()
	got := succeed(t, "", append([]string{"consume", "t", "--exit"}, flags...)...)
	if got.out != want {
		t.Errorf("consume %q prints %q, want %q", flags, got.out, want)
	}
}

func TestCommandsReadAcrossAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useTopicWithGap(t)
		expectValues(t, "a\nb\nc\nd\n", "--from-beginning")
		expectValues(t, "b\nc\nd\n", "--last", "3")
		expectValues(t, "c\nd\n", "--since", "30m")
		expectValues(t, "c\nd\n", "--partition", "0", "--offset", "100")
		succeed(t, "", "topic", "trim", "t", "--partition", "0", "--to-offset", fmt.Sprint(gapEnd/2), "--execute")
		expectValues(t, "c\nd\n", "--from-beginning")
	})
}

func TestCompactionKeepsTheOffsetsAfterAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := useTopicWithGap(t, "cleanup.policy=compact", "segment.ms=60000", "min.cleanable.dirty.ratio=0")
		time.Sleep(2 * time.Minute)
		succeed(t, "e\n", "produce", "t", "--key", "last")
		time.Sleep(2 * time.Minute)
		expectValues(t, "b\nd\ne\n", "--from-beginning")
		if end := log.EndOffset(); end != gapEnd+3 {
			t.Errorf("the log ends at %d, want %d", end, gapEnd+3)
		}
	})
}

func TestRetentionPassesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := useTopicWithGap(t, "retention.ms=1800000")
		expectValues(t, "c\nd\n", "--from-beginning")
		time.Sleep(time.Hour)
		if start := log.StartOffset(); start != gapEnd+2 {
			t.Errorf("the log starts at %d, want %d", start, gapEnd+2)
		}
	})
}

// losePower gives a gap to each partition that is not durable.
func losePower(t *testing.T, c *simulator.Cluster) {
	t.Helper()
	c.Nodes[0].PowerOff(rand.New(rand.NewPCG(1, 1)))
	c.Nodes[0].Start()
	time.Sleep(time.Minute)
}

func TestResetOffsetsAcrossAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t, "gracchus.durable=false")
		succeed(t, "", "topic", "create", "t", "--partitions", "1")
		succeed(t, "a\nb\n", "produce", "t")
		if err := logOf(t, c, "t").Flusher.Sync(2); err != nil {
			t.Fatal(err)
		}
		losePower(t, c)
		succeed(t, "c\nd\n", "produce", "t")
		afterGap := logOf(t, c, "t").EndOffset() - 2
		if afterGap == 2 {
			t.Fatal("the log has no gap")
		}
		for _, step := range []struct {
			flag        string
			offset, lag int64
		}{
			{"--to-earliest", 0, 4},
			{"--shift-by=3", afterGap + 1, 1},
			{"--shift-by=-2", 1, 3},
			{"--to-offset=100", 100, 2},
			{"--shift-by=1", afterGap + 1, 1},
			{"--by-duration=30s", afterGap, 2},
			{"--shift-by=-100", 0, 4},
		} {
			got := succeed(t, "", "group", "reset-offsets", "g", "--topic", "t", step.flag, "--execute", "--json")
			want := fmt.Sprintf(`"newOffset":%d,"newLag":%d}`, step.offset, step.lag)
			if !strings.Contains(strings.Join(strings.Fields(got.out), ""), want) {
				t.Errorf("%s prints %s, want %s", step.flag, got.out, want)
			}
		}
	})
}

func TestConsumeCountsBackAcrossAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t, "gracchus.durable=false")
		succeed(t, "", "topic", "create", "t", "--partitions", "1")
		succeed(t, "a\nb\n", "produce", "t")
		if err := logOf(t, c, "t").Flusher.Sync(2); err != nil {
			t.Fatal(err)
		}
		losePower(t, c)
		expectValues(t, "a\nb\n", "--offset", "-10")
		succeed(t, "c\nd\n", "produce", "t")
		expectValues(t, "d\n", "--offset", "-1")
		expectValues(t, "b\nc\nd\n", "--offset", "-3")
	})
}

func TestGapIsNoDeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t, "gracchus.durable=false")
		succeed(t, "", "topic", "create", "t", "--partitions", "1")
		succeed(t, "a\n", "produce", "t")
		losePower(t, c)
		succeed(t, "b\n", "produce", "t")
		log := logOf(t, c, "t")
		gaps, err := log.Gaps(0)
		if err != nil || len(gaps) != 1 {
			t.Fatalf("the gaps are %v, %v; want one", gaps, err)
		}
		got := admin.CountLetters(t.Context(), c.Client(), map[string]string{"q": "t"})["q"]
		if want := (admin.Counted{Letters: gaps[0].From + 1}); got != want {
			t.Errorf("the count is %+v, want %+v", got, want)
		}
	})
}

// The group and the queue have read the lost record c, so their offsets lie in the gap.
func TestLogDoesNotEndInAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t)
		succeed(t, "", "topic", "create", "t", "--partitions", "1", "--config", "gracchus.durable=false")
		if err := simulator.NewTxnClient(c, "till", "").Init(); err != nil { // so a settlement follows the gap
			t.Fatal(err)
		}
		succeed(t, "a\nb\n", "produce", "t")
		const end = 2
		if err := logOf(t, c, "t").Flusher.Sync(end); err != nil {
			t.Fatal(err)
		}
		succeed(t, "c\n", "produce", "t")
		succeed(t, "", "group", "reset-offsets", "readers", "--topic", "t", "--to-latest", "--execute")
		succeed(t, "", "group", "create-queue", "workers", "--topic", "t")
		succeed(t, "", "consume", "t", "--queue", "workers", "--max-messages", "3")
		c.Nodes[0].PowerOff(rand.New(vfstest.KeepsNothing{}))
		c.Nodes[0].Start()
		time.Sleep(time.Minute)

		for _, offset := range []int64{end, end + 1} {
			began := time.Now()
			got := fetchAt(t, c, offset, time.Second)
			if len(got.RecordBatches) > 0 || time.Since(began) < time.Second {
				t.Errorf("a fetch at %d gets %d bytes after %v", offset, len(got.RecordBatches), time.Since(began))
			}
			if got.ErrorCode != 0 || got.HighWatermark != end || got.LastStableOffset != end {
				t.Errorf("a fetch at %d gets %+v, want the end %d", offset, got, end)
			}
		}
		if listed := decode[[]topic.Described](t, "topic", "describe", "t", "--json")[0].Partitions[0].EndOffset; *listed != end {
			t.Errorf("the listed end is %d, want %d", *listed, end)
		}
		if report := run(t, "", "doctor", "--json").out; strings.Contains(report, "offset-beyond-end") {
			t.Errorf("doctor reports %s", report)
		}
		if got := succeed(t, "", "consume", "t", "--group", "readers", "--exit").out; got != "" {
			t.Errorf("the group reads %q again", got)
		}
		back := succeed(t, "", "group", "reset-offsets", "readers", "--topic", "t", "--shift-by=-1", "--json").out
		wantParts(t, back, `"newOffset": 1,`)

		succeed(t, "d\n", "produce", "t")
		if got := succeed(t, "", "consume", "t", "--group", "readers", "--max-messages", "1").out; got != "d\n" {
			t.Errorf("the group goes on with %q, want d", got)
		}
	})
}

func fetchAt(t *testing.T, c *simulator.Cluster, offset int64, wait time.Duration) kmsg.FetchResponseTopicPartition {
	t.Helper()
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset = offset
	p.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes = 1
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	wire := c.NewWire()
	defer wire.Close()
	const lastWithNames = 12
	resp, err := wire.Ask(1, req, lastWithNames, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

// The group has read all that there was.
func TestGapCausesNoWarningAboutRetention(t *testing.T) {
	for name, afterGap := range map[string]func(*testing.T){
		"a young record follows it": func(t *testing.T) { succeed(t, "b\n", "produce", "t") },
		"retention deletes it": func(t *testing.T) {
			succeed(t, "", "config", "alter", "topic", "t", "--add-config", "retention.ms=1000")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := useBroker(t, "log.retention.check.interval.ms=10000")
				succeed(t, "", "topic", "create", "t", "--partitions", "1", "--config", "gracchus.durable=false")
				if err := simulator.NewTxnClient(c, "till", "").Init(); err != nil { // so a settlement follows the gap
					t.Fatal(err)
				}
				succeed(t, "a\n", "produce", "t")
				succeed(t, "", "group", "reset-offsets", "readers", "--topic", "t", "--to-latest", "--execute")
				losePower(t, c)
				afterGap(t)
				time.Sleep(time.Minute)
				report := run(t, "", "doctor", "--json").out
				for _, check := range []string{"group-near-retention", "group-lost-records"} {
					if strings.Contains(report, check) {
						t.Errorf("doctor reports %s", check)
					}
				}
			})
		})
	}
}
