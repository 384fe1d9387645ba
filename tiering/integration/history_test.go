package integration

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// The logs of these tests have a history before they become tiered.

// whileStopped stops the first broker, which has the only replica, and starts it again after a change of its files.
func (c *tieredCase) whileStopped(change func(dir string)) {
	c.leader.Terminate()
	c.await("the broker has stopped", func() bool { return async.IsClosed(c.leader.Ended()) })
	change("/a/" + simulator.MainPartition(0).String())
	c.leader.Restart()
	c.awaitLeader(1)
}

// consumeFrom returns the values by offset that a consumer gets from an offset on. It stops at the record with the offset last.
func (c *tieredCase) consumeFrom(offset, last int64) map[int64]string {
	consumer := c.client()
	defer consumer.Close()
	defer time.AfterFunc(tierLimit, consumer.Close).Stop()
	consumer.AddConsumePartitions(map[string]map[int32]kgo.Offset{simulator.MainTopic: {0: kgo.NewOffset().At(offset)}})
	got := map[int64]string{}
	for found := false; !found; _, found = got[last] {
		fetches := consumer.PollFetches(c.T.Context())
		c.check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got[r.Offset] = string(r.Value) })
	}
	return got
}

// lead lets the first of these replicas lead.
func (c *tieredCase) lead(replicas ...int32) {
	c.reassign(simulator.MainTopic, replicas...)
	_, err := c.admin.ElectLeaders(c.T.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{simulator.MainTopic: {0: {}}})
	c.check(err)
	c.awaitLeader(replicas[0])
}

// tiersCompletely replicates the log of broker 1 to broker 2, and lets one of them upload it. Then both disks must be empty,
// and each broker and a new replica must serve all records, from every third offset.
func (c *tieredCase) tiersCompletely(uploader int32) {
	start, end := c.leader.MainLog(0).StartOffset(), c.leader.MainLog(0).EndOffset()
	want := c.consumeFrom(start, end-1)
	c.reassign(simulator.MainTopic, 1, 2)
	c.lead(uploader, 3-uploader)
	c.alter(simulator.MainTopic, "remote.storage.enable=true", "local.retention.bytes=0")
	for _, b := range c.Nodes[:2] {
		c.becomes(fmt.Sprint(b.Name(), " has offsets from ", end), func() string {
			return fmt.Sprint(b.Name(), " has offsets from ", b.MainLog(0).LocalStartOffset())
		})
	}
	for _, replicas := range [][]int32{{1, 2}, {2, 1}, {3, 2}} {
		c.lead(replicas...)
		rest := maps.Clone(want)
		for offset := start; offset < end; offset += 3 {
			maps.DeleteFunc(rest, func(at int64, _ string) bool { return at < offset })
			if got := c.consumeFrom(offset, end-1); !maps.Equal(got, rest) {
				c.T.Fatalf("from offset %d on, %s serves %v, want %v", offset, c.leader.Name(), got, rest)
			}
		}
		if s := c.status(); len(s.Failures) > 0 || s.BehindSegments > 0 || s.Start != start {
			c.T.Errorf("%s reports %+v", c.leader.Name(), s)
		}
	}
	starts := map[string]bool{}
	for _, key := range c.objects() {
		if name := filepath.Base(key); strings.HasSuffix(name, ".log") {
			if starts[name[:20]] || len(c.store.Object(key)) == 0 {
				c.T.Errorf("%s is empty, or a second upload", key)
			}
			starts[name[:20]] = true
		}
	}
}

func TestTieredAfterCompaction(t *testing.T) {
	if testing.Short() {
		t.Skip("it is a long simulation")
	}
	for name, start := range map[string]int64{"whole": 0, "trimmed": 17} {
		for uploader := range int32(2) {
			t.Run(fmt.Sprintf("%s, broker %d uploads", name, uploader+1), func(t *testing.T) {
				runBeforeTiered(t, 3, func(c *tieredCase) {
					simulator.CreateTopicOnBrokers(c.T, c.kafka, simulator.MainTopic, "1", 1)
					c.alter(simulator.MainTopic, "segment.bytes=750")
					for _, n := range []int{15, 20, 10, 20} { // each has its own leader epoch
						c.write("kept", n)
						c.whileStopped(func(string) {})
					}
					c.deleteRecords(simulator.MainTopic, start)
					c.whileStopped(func(dir string) { // what Kafka's cleaner leaves of segments without a live key
						for _, base := range []int{0, 10, 30, 40, 50} {
							for _, suffix := range []string{"log", "index", "timeindex"} {
								c.check(vfs.WriteFile(c.leader.Disk, fmt.Sprintf("%s/%020d.%s", dir, base, suffix), nil, true))
							}
						}
					})
					c.tiersCompletely(uploader + 1)
				})
			})
		}
	}
}

// Records in the formats before Kafka 0.11 have no leader epochs.
func TestTieredOldFormats(t *testing.T) {
	simulator.SkipLong(t)
	for i, name := range []string{"format1-stamped-0", "format1-0"} {
		t.Run(name, func(t *testing.T) {
			runBeforeTiered(t, 3, func(c *tieredCase) {
				simulator.CreateTopicOnBrokers(c.T, c.kafka, simulator.MainTopic, "1", 1)
				c.alter(simulator.MainTopic, "retention.ms=-1")
				c.whileStopped(func(dir string) {
					files, _ := filepath.Glob("../../storage/testdata/kafka-0.10.2.2/" + name + "/*")
					for _, file := range files {
						data, err := os.ReadFile(file)
						c.check(err, vfs.WriteFile(c.leader.Disk, dir+"/"+filepath.Base(file), data, true))
					}
				})
				if c.write("new", 5); c.leader.MainLog(0).EndOffset() < 126 {
					c.T.Fatal("the log lacks the old records")
				}
				c.tiersCompletely(int32(i) + 1)
			})
		})
	}
}

// Another broker deletes each remote segment at once, so the same segment is due again and again.
func TestTieredRepeatedUploadsBecomeRare(t *testing.T) {
	simulator.SkipLong(t)
	runTiered(t, 1, func(c *tieredCase) {
		c.alter(simulator.MainTopic, "local.retention.bytes=-2")
		c.write("kept", 15)
		c.segmentsBecome(uploaded)
		added, isDeleted := map[remote.SegmentID]*remote.Segment{}, map[remote.SegmentID]bool{}
		for range 120 {
			for batch := range simulator.BatchesOf(simulator.LogOf(c.leader.Disk, protocol.TopicPartition{Topic: metadataTopic})) {
				for raw, readErr := range batch.Records(1 << 20) {
					r, err := remote.Decode(raw.Value)
					if c.check(readErr, err); r.State == remote.CopyStarted {
						added[r.ID] = &r.Segment
					} else if !isDeleted[r.ID] {
						isDeleted[r.ID] = true
						simulator.Produce(c.T, c.kafka, metadataTopic, 1, string(remote.Updated(added[r.ID], remote.DeleteStarted, 2, 0).Encode()))
					}
				}
			}
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Minute)
		c.expectUploadAfter(mergeDeletionStarts(c.segments()), 4, 10, deleted)
	})
}
