package cli

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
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

// losePower gives a gap to each partition with unsynced records.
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
