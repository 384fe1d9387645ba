package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestDiskHangs makes the writes of one of two disks hang. More producers wait for this disk
// than there are processors. Partitions on the other disk, groups, and topics must continue to
// work. When the disk continues, the waiting records must be acknowledged, and the waiting
// deletions must complete.
func TestDiskHangs(t *testing.T) {
	disk := harness.StartDisk(t, 256)
	hanging := filepath.Join(disk.Dir, "data")
	b := harness.StartGracchus(t, harness.Options{Dirs: []string{filepath.Join(t.TempDir(), "data"), hanging}, Properties: []string{
		"offsets.topic.num.partitions=1", "log.segment.bytes=1048576", "log.segment.delete.delay.ms=100",
	}})
	// The broker places new logs on the two directories in turn. "even" goes to the first
	// directory and "odd" to the second one. The groups' topic comes third, so it also goes to
	// the first one.
	for _, topic := range []string{"even", "odd"} {
		createTopic(t, b, topic, 1, nil)
		produceOne(t, franz(t, b), topic, 0)
	}
	groups := franz(t, b, kgo.ConsumerGroup("group"), kgo.ConsumeTopics("even", "odd"))
	for seen := 0; seen < 2; {
		seen += groups.PollFetches(within(t, time.Minute)).NumRecords()
	}
	partitions := 2*runtime.NumCPU() + 4
	createTopic(t, b, "t", int32(partitions), nil)
	var on, off []int32 // partitions on the hanging disk, and partitions on the other one
	for i := range int32(partitions) {
		produceOne(t, franz(t, b), "t", i)
		if _, err := os.Stat(filepath.Join(hanging, fmt.Sprint("t-", i))); err == nil {
			on = append(on, i)
		} else {
			off = append(off, i)
		}
	}
	if _, err := os.Stat(filepath.Join(hanging, "__consumer_offsets-0")); err == nil || len(on) <= runtime.NumCPU() || len(off) == 0 {
		t.Fatalf("the partitions lie otherwise than expected: %v on the disk, %v not", on, off)
	}

	createTopic(t, b, "doomed", 3, nil) // has partitions on both disks

	disk.Hang()
	acknowledged := make(chan error, len(on))
	for _, partition := range on {
		client := franz(t, b, kgo.ProduceRequestTimeout(time.Minute))
		client.Produce(within(t, 2*time.Minute), &kgo.Record{Topic: "t", Partition: partition, Value: []byte("waits")}, func(_ *kgo.Record, err error) { acknowledged <- err })
	}
	client := franz(t, b)
	begun := time.Now()
	value := make([]byte, 100_000) // large values cause garbage collections
	for i := 0; time.Since(begun) < 3*time.Second || i < 100; i++ {
		if err := client.ProduceSync(within(t, 20*time.Second), &kgo.Record{Topic: "t", Partition: off[i%len(off)], Value: value}).FirstErr(); err != nil {
			t.Fatalf("another disk hangs, and record %d is not acknowledged: %v", i, err)
		}
	}
	if err := groups.CommitRecords(within(t, 20*time.Second), &kgo.Record{Topic: "even", Partition: 0, Offset: 0}); err != nil {
		t.Errorf("commit: %v", err)
	}
	createTopic(t, b, "new", 3, nil)
	if _, err := kadm.NewClient(client).DescribeAllLogDirs(within(t, 20*time.Second), nil); err != nil {
		t.Errorf("describe log directories: %v", err)
	}
	b.WaitFor("log directory hangs.*"+hanging, 20*time.Second)
	if deleted, err := kadm.NewClient(client).DeleteTopics(within(t, 20*time.Second), "doomed"); err != nil || deleted.Error() != nil {
		t.Errorf("deletion of a topic: %v", errors.Join(err, deleted.Error()))
	}
	if n := len(acknowledged); n > 0 {
		t.Errorf("%d records were acknowledged that cannot be in their files, the first with %v", n, <-acknowledged)
	}

	disk.GoOn()
	for range on {
		if err := <-acknowledged; err != nil {
			t.Errorf("a record that waited for the disk: %v", err)
		}
	}
	poller.Until(t, "the files of the deleted topic are gone", func() bool {
		left, err := filepath.Glob(filepath.Join(hanging, "doomed*"))
		return err == nil && len(left) == 0
	})
	b.WaitFor("slow writes to a log directory.*"+hanging, 20*time.Second)
	b.StopCleanly(t)
}

func produceOne(t *testing.T, client *kgo.Client, topic string, partition int32) {
	t.Helper()
	if err := client.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: topic, Partition: partition, Value: []byte("first")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}
