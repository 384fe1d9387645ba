package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

const smallReserve = 2 << 20

// fullCase is a tieredCase whose disks fill. The regular check of retention is too rare to help.
type fullCase struct {
	*tieredCase
	ids  []int32     // of all brokers
	once *kgo.Client // it waits only for the leader, and does not retry
}

func runFull(t *testing.T, brokers int, run func(fullCase), properties ...string) {
	runTiered(t, brokers, func(tc *tieredCase) {
		c := fullCase{tieredCase: tc, ids: []int32{1, 2, 3}[:brokers]}
		c.once = c.clientWith(kgo.RecordRetries(0), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
		defer c.once.Close()
		run(c)
	}, append([]string{
		fmt.Sprint("gracchus.log.reserve.bytes=", smallReserve), "log.retention.check.interval.ms=3600000",
		"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		fmt.Sprint("offsets.topic.replication.factor=", brokers), fmt.Sprint("share.coordinator.state.topic.replication.factor=", brokers),
		fmt.Sprint("transaction.state.log.replication.factor=", brokers), fmt.Sprint("transaction.state.log.min.isr=", min(brokers, 2)),
		fmt.Sprint("share.coordinator.state.topic.min.isr=", min(brokers, 2)),
	}, properties...)...)
}

func forOneAndThree(t *testing.T, run func(fullCase), properties ...string) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) { runFull(t, brokers, run, properties...) })
	}
}

func (c fullCase) clientWith(opts ...kgo.Opt) *kgo.Client {
	usual := []kgo.Opt{
		kgo.SeedBrokers(simulator.MemberAddress(1)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	return c.Client(append(usual, opts...)...)
}

// topic creates a topic on all brokers, which broker 1 leads. It needs two in-sync replicas if there are that many.
func (c fullCase) topic(name string, settings ...string) {
	simulator.CreateTopicOnBrokers(c.T, c.kafka, name, fmt.Sprint(min(len(c.ids), 2)), c.ids...)
	time.Sleep(time.Second) // until all brokers know it
	c.alter(name, append(settings, "retention.ms=-1")...)
}

func (c fullCase) send(topic string, size int) error {
	return c.once.ProduceSync(c.T.Context(), &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr()
}

// sendMany writes records of 100 kB, and lets the followers replicate them.
func (c fullCase) sendMany(topic string, n int) {
	for range n {
		c.check(c.send(topic, 100_000))
	}
	time.Sleep(time.Second)
}

// fillDisks takes all free space of these brokers, and lets them notice it.
func (c fullCase) fillDisks(ids ...int32) {
	for _, id := range ids {
		name := fmt.Sprint("filler", id)
		simulator.CreateTopicOnBrokers(c.T, c.kafka, name, "1", id)
		time.Sleep(time.Second)
		c.check(c.send(name, 1))
		disk := c.Nodes[id-1].Disk
		disk.SetCapacity(disk.Used())
		c.refuses(name)
	}
}

func (c fullCase) refuses(topic string) {
	c.T.Helper()
	if err := c.send(topic, 10_000); !errors.Is(err, kerr.KafkaStorageError) {
		c.T.Fatalf("produce to %s on a full disk: %v", topic, err)
	}
}

func (c fullCase) logOn(id int32, topic string) *commitlog.Log {
	log, _ := c.Nodes[id-1].Broker().Parts().Store.Log(protocol.TopicPartition{Topic: topic})
	return log
}

// awaitRoom waits until all brokers have a new record.
func (c fullCase) awaitRoom(topic string) {
	c.await("the leader has room", func() bool { return c.send(topic, 1) == nil })
	for _, id := range c.ids {
		c.await(fmt.Sprint("broker ", id, " has room"), func() bool { return c.logOn(id, topic).HighWatermark() == c.logOn(1, topic).EndOffset() })
	}
}

func (c fullCase) reserveOf(id int32) int64 {
	info, err := c.Nodes[id-1].Disk.Stat("/a/gracchus-reserve")
	c.check(err)
	return info.Size()
}

func TestFullDisksEmptyWhenTheStoreIsBack(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes many megabytes")
	}
	forOneAndThree(t, func(c fullCase) {
		c.store.SetFault(buckettest.Away)
		c.topic("archive", "remote.storage.enable=true", "segment.bytes=400000", "local.retention.bytes=1")
		c.sendMany("archive", 32)
		c.fillDisks(c.ids...)
		time.Sleep(time.Minute)
		c.refuses("archive")
		c.refuses(metadataTopic)
		c.store.Inject(nil)
		c.awaitRoom("archive")

		consumer := c.clientWith(kgo.ConsumeTopics("archive"))
		defer consumer.Close()
		ctx, cancel := context.WithTimeout(c.T.Context(), tierLimit)
		defer cancel()
		for read := 0; read < 33; {
			fetches := consumer.PollFetches(ctx)
			c.check(fetches.Err())
			read += fetches.NumRecords()
		}
	})
}

// The leader of the tiered topic stays down. So both topics need the two others, which have started on full disks.
func TestFullDisksEmptyAfterKills(t *testing.T) {
	if testing.Short() {
		t.Skip("it is a long simulation")
	}
	runFull(t, 3, func(c fullCase) {
		c.store.SetFault(buckettest.Away)
		c.topic("archive", "remote.storage.enable=true", "segment.bytes=400000", "local.retention.bytes=1")
		c.sendMany("archive", 32)
		c.fillDisks(c.ids...)
		for _, b := range c.Nodes {
			b.Kill()
			b.Disk.SetCapacity(b.Disk.Used())
		}
		c.Nodes[1].Start()
		c.Nodes[2].Start()
		time.Sleep(time.Minute)
		c.store.Inject(nil)
		for _, id := range c.ids[1:] {
			c.await("the uploaded segments leave the disk", func() bool { return c.logOn(id, "archive").LocalStartOffset() == 30 })
		}
		c.Nodes[0].Start()
		c.await("broker 1 runs", func() bool { return c.Nodes[0].Broker() != nil })
		c.awaitRoom("archive")
	})
}

func TestUploadsNeedLittleRoomWithoutAReserve(t *testing.T) {
	runFull(t, 1, func(c fullCase) {
		c.topic("archive", "segment.bytes=400000")
		c.sendMany("archive", 16)
		c.fillDisks(1)
		c.alter("archive", "remote.storage.enable=true", "local.retention.bytes=1")
		c.await("the log says what waits", func() bool { return c.logged.Contains("groups and uploads wait for room") })
		c.leader.Disk.SetCapacity(c.leader.Disk.Used() + 64<<10)
		c.awaitRoom("archive")
	}, "gracchus.log.reserve.bytes=0")
}

// The leader has taken a record that no follower has room for. Until they have it, nothing of its segment can be uploaded.
func TestFullFollowersCompleteTheOnlySegment(t *testing.T) {
	runFull(t, 3, func(c fullCase) {
		c.topic("archive", "remote.storage.enable=true")
		c.sendMany("archive", 32)
		c.fillDisks(2, 3)
		c.sendMany("archive", 3)
		c.fillDisks(1)
		c.alter("archive", "local.retention.ms=1000")
		c.awaitRoom("archive")
	})
}

// The leader has room, and its only segment has more uncommitted records than the followers' reserves could take.
func TestFullFollowersFreeTheCommittedPartOfASegment(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes many megabytes")
	}
	runFull(t, 3, func(c fullCase) {
		c.topic("archive", "remote.storage.enable=true")
		c.sendMany("archive", 80)
		c.fillDisks(2, 3)
		c.sendMany("archive", 30)
		c.alter("archive", "local.retention.ms=1000")
		c.awaitRoom("archive")

		// A follower leads, and has the first records only in the store.
		c.Nodes[0].Kill()
		consumer := c.clientWith(kgo.SeedBrokers(simulator.MemberAddress(2)), kgo.ConsumeTopics("archive"))
		defer consumer.Close()
		ctx, cancel := context.WithTimeout(c.T.Context(), tierLimit)
		defer cancel()
		for next := int64(0); next < 111; {
			fetches := consumer.PollFetches(ctx)
			c.check(fetches.Err())
			for r := range fetches.RecordsAll() {
				if r.Offset != next {
					c.T.Fatalf("got offset %d, want %d", r.Offset, next)
				}
				next++
			}
		}
	})
}

func TestRemoteSegmentsAreDeletedOnFullDisks(t *testing.T) {
	forOneAndThree(t, func(c fullCase) {
		c.write("old", 35)
		c.await("three uploads", func() bool { return len(c.objects()) == 9 })
		c.fillDisks(c.ids...)
		c.deleteRecords(simulator.MainTopic, 10)
		c.await("two uploads", func() bool { return len(c.objects()) == 6 })
		simulator.DeleteTopic(c.T, c.kafka, simulator.MainTopic)
		c.emptied()
	})
}

// The leader goes on without the full follower. That one must still learn of the new log start.
func TestFullFollowerDeletesRecords(t *testing.T) {
	simulator.SkipLong(t)
	runFull(t, 3, func(c fullCase) {
		c.topic("events", "segment.bytes=400000")
		c.sendMany("events", 32)
		c.fillDisks(3)
		c.sendMany("events", 3)
		time.Sleep(time.Minute)
		if left := c.reserveOf(3); left < smallReserve-256<<10 || c.logOn(3, "events").EndOffset() != 32 {
			c.T.Errorf("the follower has replicated the records of a producer, and its reserve has %d bytes", left)
		}
		c.deleteRecords("events", 30)
		c.awaitRoom("events")
	})
}

// In a new leader epoch, ListOffsets gives no end until the followers have all older records. Full ones never get there.
func TestTrimWhileFullFollowersAreBehind(t *testing.T) {
	simulator.SkipLong(t)
	runFull(t, 3, func(c fullCase) {
		c.topic("events", "segment.bytes=400000")
		c.sendMany("events", 64)
		c.fillDisks(2, 3)
		c.sendMany("events", 3)
		// The crash of a follower begins a new leader epoch. That of the controller may not, if it is back before its successor acts.
		follower := c.Nodes[1]
		if _, isController := follower.Broker().Parts().Controller.Active(); isController {
			follower = c.Nodes[2]
		}
		follower.Kill()
		follower.Start()
		c.await("the end is not available", func() bool {
			_, err := admin.ListOffsets(c.T.Context(), c.kafka.Broker(1), map[string][]int32{"events": {0}}, admin.Latest, admin.ReadUncommitted)
			return errors.Is(err, kerr.OffsetNotAvailable)
		})
		for _, test := range []struct {
			trim admin.Trim
			want int64
		}{{admin.Trim{}, 64}, {admin.Trim{At: new(time.Now())}, 64}, {admin.Trim{Offset: new(int64(60))}, 60}} {
			test.trim.Topic = "events"
			plan, err := test.trim.Plan(c.T.Context(), c.kafka)
			if err != nil || plan[0].NewStartOffset != test.want {
				c.T.Fatalf("the plan of %+v is %+v, error %v; want the start offset %d", test.trim, plan, err, test.want)
			}
		}
		c.deleteRecords("events", 60)
		c.awaitRoom("events")
	})
}

func (c fullCase) beginTransaction(id, topic string) *kgo.Client {
	producer := c.clientWith(kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute))
	c.check(producer.BeginTransaction(), producer.ProduceSync(c.T.Context(), &kgo.Record{Topic: topic}).FirstErr())
	return producer
}

func TestTransactionsEndOnFullDisks(t *testing.T) {
	forOneAndThree(t, func(c fullCase) {
		c.topic("events")
		committing, abandoned := c.beginTransaction("committing", "events"), c.beginTransaction("abandoned", "events")
		defer committing.Close()
		defer abandoned.Close()
		c.fillDisks(c.ids...)
		ctx, cancel := context.WithTimeout(c.T.Context(), 5*time.Second) // less than a follower waits before it counts as stalled
		defer cancel()
		c.check(committing.EndTransaction(ctx, kgo.TryCommit))
		time.Sleep(time.Second)
		if committed := c.logOn(1, "events").HighWatermark(); committed != 3 {
			c.T.Errorf("%d offsets are committed, want two records and a marker", committed)
		}

		// New transactions get nothing of the reserve, and do not hold up the end of the other one.
		state := c.logOn(1, protocol.TransactionStateTopic)
		end, late := state.EndOffset(), c.clientWith(kgo.TransactionalID("late"))
		defer late.Close()
		go late.ProducerID(c.T.Context())
		time.Sleep(10 * time.Second)
		if state.EndOffset() != end {
			c.T.Errorf("a new transactional producer has written %d records to a full disk", state.EndOffset()-end)
		}
		c.await("the abandoned transaction has ended", func() bool { return c.logOn(1, "events").LastStableOffset() == 4 })
	})
}

// The marker comes after a record that no follower has room for.
func TestFullFollowersReachTheMarker(t *testing.T) {
	runFull(t, 3, func(c fullCase) {
		c.topic("events")
		defer c.beginTransaction("abandoned", "events").Close()
		c.fillDisks(2, 3)
		c.sendMany("events", 1)
		c.await("the transaction has ended", func() bool { return c.logOn(1, "events").LastStableOffset() == 3 })
	})
}

// The queue and its dead letter topic have different leaders if there are several brokers.
func TestDeadLettersOnFullDisks(t *testing.T) {
	forOneAndThree(t, func(c fullCase) {
		simulator.CreateTopicOnBrokers(c.T, c.kafka, "jobs", "1", c.ids[len(c.ids)-1])
		c.topic("dlq.jobs", "errors.deadletterqueue.group.enable=true")
		settings := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers"}
		for name, value := range map[string]string{
			"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true",
		} {
			settings.Configs = append(settings.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
		}
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{settings}}).RequestWith(c.T.Context(), c.kafka)
		c.check(err)
		c.check(kerr.ErrorForCode(resp.Resources[0].ErrorCode), c.send("jobs", 20_000))
		c.fillDisks(c.ids...)

		worker := c.clientWith(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		defer worker.Close()
		ctx, cancel := context.WithTimeout(c.T.Context(), time.Minute)
		defer cancel()
		fetches := worker.PollFetches(ctx)
		c.check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
		c.check(worker.FlushAcks(ctx))
		c.await("the job is finished", func() bool {
			described, err := c.admin.DescribeShareGroupOffsets(c.T.Context(), "workers")
			return err == nil && described["workers"].Offsets["jobs"][0].StartOffset == 1
		})
		for _, b := range c.Nodes {
			if letters := simulator.LogOf(b.Disk, protocol.TopicPartition{Topic: "dlq.jobs"}); !bytes.Contains(letters, make([]byte, 20_000)) {
				c.T.Errorf("%s has %d bytes of letters", b.Name(), len(letters))
			}
		}
		c.refuses("dlq.jobs")
	})
}

// A relay topic on full disks passes its records on to a broker with room. A full target waits.
func TestRelayLeavesFullDisks(t *testing.T) {
	runFull(t, 3, func(c fullCase) {
		simulator.CreateTopicOnBrokers(c.T, c.kafka, "near", "1", 1)
		simulator.CreateTopicOnBrokers(c.T, c.kafka, "far", "1", 3)
		simulator.CreateTopicOnBrokers(c.T, c.kafka, "timers", "2", 1, 2)
		simulator.CreateTopicOnBrokers(c.T, c.kafka, "failed", "1", 3)
		time.Sleep(time.Second)
		c.alter("timers", "gracchus.relay.enable=true", "gracchus.relay.failed.topic=failed", "gracchus.relay.route.near=#", "gracchus.relay.route.far=#")
		timer := &kgo.Record{Topic: "timers", Headers: []kgo.RecordHeader{{Key: "relay.delay.ms", Value: []byte("30000")}}}
		c.check(c.kafka.ProduceSync(c.T.Context(), timer).FirstErr())
		c.fillDisks(1, 2)
		if n := c.logOn(3, "far").EndOffset(); n != 0 {
			c.T.Fatalf("the target has %d records too early", n)
		}
		c.await("the forwarded record arrives", func() bool { return c.logOn(3, "far").EndOffset() == 1 })
		time.Sleep(someRounds)
		if n := c.logOn(1, "near").EndOffset(); n != 0 {
			c.T.Errorf("a full target has taken %d forwarded records", n)
		}
	})
}
