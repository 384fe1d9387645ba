package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// TestGroupsHandBack hands a broker with live consumer groups, a live share group, and live and empty streams groups to a guest,
// after a clean stop and after kill -9, and takes it back. The guest is Kafka 3.9.2, which has none of these kinds.
// The guest logs no error and has all offsets, also after it has expired old ones. Classic members continue there.
// After the return, members of the new protocols continue, and the queue has the state that it had.
func TestGroupsHandBack(t *testing.T) {
	t.Parallel()
	properties := slices.Concat(ourTurn, streamsapp.BareProperties)
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Session: steadySession, Properties: memberProperties(1, append(properties,
		"offsets.retention.check.interval.ms=200", "group.consumer.session.timeout.ms=3000", "group.share.session.timeout.ms=3000",
		// Only the topics' own settings keep their records.
		"log.retention.ms=1", "log.retention.check.interval.ms=200",
	)...)})
	h := &handBack{memberWorld: newMemberWorld(t, c, c.Addrs(), "franz"), broker: c.Member(1), busy: map[string]int64{}}
	h.create("busy", 2, "retention.ms=-1")
	h.create("idle", 1, "retention.ms=-1")
	h.create(streamedTopic, 1, "retention.ms=-1")
	produce(t, h.client, "idle", 1, oldOffset)
	produce(t, h.client, streamedTopic, 1, streamedEnd)
	h.round("stop", func() { h.broker.Terminate(time.Minute) })
	h.round("kill", func() { h.broker.Kill(); h.broker.ExpireSession() })
}

// Offsets that are oldCommit old need a refresh in our turn, and expire in the guest's turn without one.
const oldCommit = 7 * time.Hour

// oldOffset is the offset of these commits, and the end of the topic idle.
const oldOffset = 3

var (
	ourTurn = []string{"offsets.retention.minutes=1440", "log.initial.task.delay.ms=0"}
	// Without a delay, Kafka's first retention check sometimes fails with "cannot be resumed since it is not paused".
	guestTurn = []string{"offsets.retention.minutes=60", "log.initial.task.delay.ms=1000"}
)

// handBack is the broker of TestGroupsHandBack. The group busy reads the topic busy in all turns. Each round has
// a group that reads the topic idle, a queue, and streams groups.
type handBack struct {
	*memberWorld
	broker *harness.Member
	busy   map[string]int64 // the end offsets of the topic busy
}

func (h *handBack) round(name string, end func()) {
	t, franz := h.t, h.programs[0]
	idle, abandoned, queue := "idle-"+name, "abandoned-"+name, "queue-"+name
	idleEnds := map[string]int64{"idle-0": oldOffset}
	for _, group := range []string{idle, abandoned} {
		h.commitLongAgo(group, "idle")
	}
	apps := h.startApps(name)
	franz.start(role{group: idle, topic: "idle", mode: "uniform"})
	h.continueBusy("uniform")
	h.awaitStable(idle, 1)
	h.awaitRefresh(idle)
	worker := h.fillQueue(queue)

	end()
	franz.kill()
	franz.launch()
	h.start(true)
	h.await("the guest has expired the offsets of "+abandoned, func() bool { return isEmpty(h.committed(abandoned)) })
	h.awaitCommitted(h.busy, "busy")
	h.await("the guest has the offsets of "+idle, func() bool { return maps.Equal(h.committed(idle), idleEnds) })
	h.continueBusy("cooperative")
	h.continueAppsAsGuest(apps)
	produce(t, h.client, queue, 1, 2)
	expectNoErrors(t, h.broker)
	if name == "stop" { // in the other round, the classic member is in the group when we return
		stopMembers(t, h.members()...)
	} else {
		h.journal.group("busy").mayLose = true
	}
	h.broker.Terminate(time.Minute)

	h.start(false)
	h.awaitFeatures(true)
	h.continueBusy("range")
	h.await("the offsets of "+idle+" are back", func() bool { return maps.Equal(h.committed(idle), idleEnds) })
	h.finishQueue(queue)
	h.continueApps(apps)
	stopMembers(t, h.members()...)
	worker.Close()
	expectNoErrors(t, h.broker)
	if read := h.journal.group(idle).next; len(read) > 0 {
		t.Errorf("%s has read %v again", idle, read)
	}
}

func isEmpty(offsets map[string]int64) bool { return offsets != nil && len(offsets) == 0 }

// start starts the guest or our broker, when the previous broker's session has ended.
func (h *handBack) start(guest bool) {
	conn, registration := dialRegistration(h.t, h.broker)
	defer conn.Close()
	h.await("no broker is registered", func() bool {
		there, _, err := conn.Exists(registration)
		return err == nil && !there
	})
	h.broker.Replace()
	h.broker.Set(map[bool][]string{false: ourTurn, true: guestTurn}[guest]...)
	h.broker.Start()
	h.client = client(h.t, h.addrs) // the old one knows the versions of the other broker
	h.admin = kadm.NewClient(h.client)
}

// dialRegistration connects to a broker's ZooKeeper, and returns the path at which the broker registers.
func dialRegistration(t *testing.T, m *harness.Member) (conn *zk.Conn, path string) {
	t.Helper()
	servers, root, _ := strings.Cut(m.Options.ZooKeeper, "/")
	conn, _, err := zk.Connect([]string{servers}, steadySession, zk.WithLogger(quietZooKeeper{}))
	if err != nil {
		t.Fatal(err)
	}
	return conn, fmt.Sprint("/", root, "/brokers/ids/", m.ID)
}

// commitLongAgo commits oldOffset with an old timestamp. Only version 1 of the request has one.
func (h *handBack) commitLongAgo(group, topic string) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 1)
	old := client(h.t, h.addrs, kgo.MaxVersions(versions))
	defer old.Close()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = group, []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
		{Offset: oldOffset, Timestamp: time.Now().Add(-oldCommit).UnixMilli()},
	}}}
	h.await(group+" has an old offset", func() bool {
		resp, err := req.RequestWith(h.soon(), old)
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// awaitRefresh waits until the coordinator has written a group's old offset again.
func (h *handBack) awaitRefresh(group string) {
	h.await("the offset of "+group+" is refreshed", func() bool {
		return slices.ContainsFunc(readTopic(h.t, h.cluster, offsetsTopic, kgo.ReadUncommitted()), func(r *kgo.Record) bool {
			var key kmsg.OffsetCommitKey
			var value kmsg.OffsetCommitValue
			return key.ReadFrom(r.Key) == nil && key.Version == 1 && key.Group == group && value.ReadFrom(r.Value) == nil &&
				time.Since(time.UnixMilli(value.CommitTimestamp)) < oldCommit
		})
	})
}

// continueBusy starts a member of the group busy. The group must read exactly the records that this call adds.
func (h *handBack) continueBusy(mode string) {
	h.t.Helper()
	read := func() (n int) {
		for _, m := range h.journal.group("busy").members {
			n += m.records
		}
		return n
	}
	before := read()
	h.programs[0].start(role{group: "busy", topic: "busy", mode: mode})
	h.awaitShared("busy", 2)
	if mode != "cooperative" {
		h.awaitStable("busy", 2)
	}
	produce(h.t, h.client, "busy", 2, 5)
	h.busy["busy-0"] += 5
	h.busy["busy-1"] += 5
	h.awaitCommitted(h.busy, "busy")
	if n := read() - before; n != 10 {
		h.t.Errorf("the group has read %d records with a %s member, want 10", n, mode)
	}
}

// fillQueue creates a topic and a share group with a record in each state. The worker stays in the group, and holds
// offset 5.
func (h *handBack) fillQueue(name string) *kgo.Client {
	t := h.t
	h.create(name, 1, "retention.ms=-1")
	h.create("dlq."+name, 1, "retention.ms=-1", "errors.deadletterqueue.group.enable=true")
	h.configure(name, "share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq."+name)
	produce(t, h.client, name, 1, 7)
	acknowledged := make(chan error, 100)
	worker := client(t, h.addrs, kgo.ShareGroup(name), kgo.ConsumeTopics(name), kgo.ShareMaxRecords(7), kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { acknowledged <- results.Error() }))
	records := worker.PollFetches(within(t, time.Minute)).Records()
	if len(records) != 7 {
		t.Fatalf("the worker got %d records, want 7", len(records))
	}
	for i, status := range []kgo.AckStatus{0: kgo.AckAccept, 1: kgo.AckRelease, 2: kgo.AckAccept, 3: kgo.AckReject, 4: kgo.AckRelease, 6: kgo.AckAccept} {
		records[i].Ack(status) // 0 does nothing
	}
	if err := worker.FlushAcks(within(t, time.Minute)); err != nil || <-acknowledged != nil {
		t.Fatalf("the acknowledgements failed: %v", err)
	}
	h.awaitLag(name, name, 3)
	return worker
}

// finishQueue checks that a new worker gets the released records, the one that was held, and the new ones.
func (h *handBack) finishQueue(name string) {
	h.awaitSettings(name, "errors.deadletterqueue.topic.name=dlq."+name)
	h.awaitLag(name, name, 5)
	worker := h.programs[0].start(role{group: name, topic: name, mode: "share"})
	h.awaitLag(name, name, 0)
	stopMembers(h.t, worker)
	counts := map[int64]int64{}
	for at, r := range h.journal.group(name).queue.records {
		counts[at.offset] = r.finished.count
	}
	counts[5] = min(counts[5], 1) // a clean stop may store its first delivery
	if want := map[int64]int64{1: 2, 4: 2, 5: 1, 7: 1, 8: 1}; !maps.Equal(counts, want) {
		h.t.Errorf("after the return, the offsets and their delivery counts are %v, want %v", counts, want)
	}
	if letters := readTopic(h.t, h.cluster, "dlq."+name, kgo.ReadUncommitted()); len(letters) != 1 || headerOf(letters[0], "__dlq.errors.offset") != "3" {
		h.t.Errorf("the dead letters are %v, want one for offset 3", letters)
	}
}

// TestGroupsBesideKafka lets Kafka 3.9.2 join a cluster with consumer groups and a share group under load, and
// leave again. While Kafka only follows, the groups go on, and no new one can be created. Then Kafka leads its
// part of all topics, and has the offsets of the group that it coordinates. After it has left, all groups finish
// their records.
func TestGroupsBesideKafka(t *testing.T) {
	t.Parallel()
	const topic, queue = "mixed", "queue"
	c := harness.StartCluster(t, harness.ClusterOptions{First: []int{1}, Session: steadySession, Properties: memberProperties(3,
		"auto.leader.rebalance.enable=false", "replica.fetch.backoff.ms=100",
	)})
	w := newMemberWorld(t, c, c.Addrs(), "franz")
	w.create(topic, queuePartitions)
	w.configure(queue, "share.auto.offset.reset=earliest")
	f := w.startFeed(topic, queuePartitions, "accept")
	defer w.describeFailure(f, queue)
	groups := []string{"a", "b", "c"} // each broker coordinates one
	for range 2 {
		w.programs[0].start(role{group: queue, topic: topic, mode: "share"})
	}
	for _, group := range groups {
		w.programs[0].start(role{group: group, topic: topic, mode: "uniform"})
		w.awaitStable(group, queuePartitions)
	}
	goOn := func() {
		t.Helper()
		w.awaitReading(f, groups...)
		w.awaitFinishing(f, queue)
	}
	goOn()
	guest := c.Member(3)
	moved := groups[slices.IndexFunc(groups, func(group string) bool { return w.coordinatorAt(group) == guest.ID })]
	others := slices.DeleteFunc(slices.Clone(groups), func(group string) bool { return group == moved })

	guest.Terminate(time.Minute)
	// Kafka must not start before the member has found its new coordinator: it would get the next heartbeat, and refuse it.
	w.awaitNextCommit(moved)
	guest.Replace()
	guest.Start()
	w.awaitFeatures(false)
	w.awaitInSync()
	goOn()
	w.expectNewGroups(kerr.UnsupportedVersion)

	// Users must restart the members of the group that moves with the classic protocol.
	old := w.members()[slices.IndexFunc(w.members(), func(m *member) bool { return m.group == moved })]
	stopMembers(t, old)
	offsets := maps.Clone(w.journal.group(moved).next)
	w.await("Kafka coordinates "+moved, func() bool {
		w.admin.ElectLeaders(w.soon(), kadm.ElectPreferredReplica, nil)
		return w.coordinatorAt(moved) == guest.ID
	})
	w.awaitCommitted(offsets, moved)
	classic := w.programs[0].start(role{group: moved, topic: topic, mode: "eager"})
	w.awaitReading(f, moved)
	w.awaitReading(f, others...)

	guest.Terminate(time.Minute)
	w.awaitTakeOver(guest.ID)
	guest.Replace()
	guest.Start()
	w.awaitFeatures(true)
	w.expectNewGroups(nil)
	w.programs[0].start(old.role)
	w.awaitStable(moved, queuePartitions)
	stopMembers(t, classic)
	goOn()
	f.end(t)
	w.awaitCommitted(f.produced(), groups...)
	w.awaitNoLag(topic, queuePartitions, queue)
	stopMembers(t, w.members()...)
	w.journal.group(queue).queue.checkLetters(f.sent, nil)
	w.journal.read(t)
}

// awaitNextCommit waits until a consumer group has committed new offsets.
func (w *memberWorld) awaitNextCommit(group string) {
	w.t.Helper()
	var before map[string]int64
	w.await(group+" commits new offsets", func() bool {
		w.client.ForceMetadataRefresh() // so that the client forgets a coordinator that has stopped
		now := w.committed(group)
		if before == nil {
			before = now
		}
		return now != nil && !maps.Equal(now, before)
	})
}

// coordinatorAt returns the id of a group's coordinator, as broker 1 knows it.
func (w *memberWorld) coordinatorAt(group string) (id int) {
	req := &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}
	w.await(group+" has a coordinator", func() bool {
		if resp, err := req.RequestWith(w.soon(), w.client.SeedBrokers()[0]); err == nil {
			id = int(resp.Coordinators[0].NodeID)
		}
		return id > 0
	})
	return id
}

// expectNewGroups checks the response of our coordinators to the first member of a new group of each kind.
func (w *memberWorld) expectNewGroups(want error) {
	w.t.Helper()
	consumer, share := kmsg.NewPtrConsumerGroupHeartbeatRequest(), kmsg.NewPtrShareGroupHeartbeatRequest()
	consumer.Group, consumer.MemberID, consumer.RebalanceTimeoutMillis = "new-consumers", "first", 60_000
	consumer.SubscribedTopicNames, consumer.Topics = []string{"none"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	share.GroupID, share.MemberID, share.SubscribedTopicNames = "new-workers", "first", []string{"none"}
	for group, req := range map[string]kmsg.Request{consumer.Group: consumer, share.GroupID: share} {
		var got error
		w.await(fmt.Sprint("the coordinator of ", group, " responds"), func() bool {
			resp, err := w.client.SeedBrokers()[w.coordinatorAt(group)-1].Request(w.soon(), req)
			switch resp := resp.(type) {
			case *kmsg.ConsumerGroupHeartbeatResponse:
				got = kerr.ErrorForCode(resp.ErrorCode)
			case *kmsg.ShareGroupHeartbeatResponse:
				got = kerr.ErrorForCode(resp.ErrorCode)
			}
			return err == nil && !kerr.IsRetriable(got)
		})
		if !errors.Is(got, want) {
			w.t.Errorf("the first member of %s got the error %v, want %v", group, got, want)
		}
	}
}
