package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// TestTakeOverGroups lets Kafka 3.9.2 and Gracchus coordinate the same groups in turn, with the
// same __consumer_offsets. Each broker must find the groups as the previous one described them:
// states, members, generations, and committed offsets. It then changes them and compacts the
// topic. One group is a streams group in the turns of Gracchus, and a classic group in those of Kafka.
//
// TAKEOVER_GROUPS_ROUNDS is the number of rounds. With more than two, every third round ends
// with kill -9, and Kafka begins with the record versions of its releases before 2.3.
func TestTakeOverGroups(t *testing.T) {
	t.Parallel() // the test waits most of the time
	rounds := harness.FromEnvironment(t, "TAKEOVER_GROUPS_ROUNDS", 2)
	zookeeper := harness.ZooKeeper(t)
	g := &groupsLedger{
		stable: &bareGroup{name: "stable", protocolType: "consumer", topic: groupsTopic, partitions: groupsPartitions},
		other:  &bareGroup{name: "other", protocolType: "connect", topic: groupsTopic, partitions: groupsPartitions},
		o: harness.Options{ZooKeeper: zookeeper, Dirs: []string{filepath.Join(t.TempDir(), "data")}, Properties: []string{
			sessionTimeout(rounds <= 2), "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=1",
			"offsets.topic.segment.bytes=8192", "offsets.retention.check.interval.ms=300",
			"log.cleaner.backoff.ms=100", "log.cleaner.min.cleanable.ratio=0", "log.cleaner.delete.retention.ms=0",
			"log.cleaner.dedupe.buffer.size=1100000", "log.segment.delete.delay.ms=1000",
		}},
	}
	g.o.Properties = append(g.o.Properties, streamsapp.BareProperties...)
	if rounds > 2 {
		g.old = true
		for _, version := range []string{"0.10.0", "2.0", "2.1-IV0"} {
			old := g.o
			old.Properties = append(slices.Clip(old.Properties), "inter.broker.protocol.version="+version, "log.message.format.version="+version)
			g.turn(t, "Kafka as of "+version, harness.StartKafka, old, true)
		}
		g.old = false
		g.turn(t, "Kafka", harness.StartKafka, g.o, true)
	}
	for round := 1; round <= rounds; round++ {
		g.turn(t, fmt.Sprintf("round %d, Gracchus", round), ours(), g.o, round%3 > 0)
		g.turn(t, fmt.Sprintf("round %d, Kafka", round), harness.StartKafka, g.o, round%3 > 0)
	}
	g.turn(t, "Gracchus at last", ours(), g.o, true)
}

const (
	groupsTopic      = "take-groups"
	groupsPartitions = 12
)

// groupsLedger has the expected state of the groups.
type groupsLedger struct {
	o             harness.Options
	turns         int
	old           bool // without the features of Kafka 0.11 and later
	described     []string
	stable, other *bareGroup
	written       int // number of records in the topic, equal in each partition
	open          *bareProducer
}

// turn starts a broker, checks the groups, and changes them.
func (g *groupsLedger) turn(t *testing.T, name string, start func(harness.TB, harness.Options) *harness.Broker, o harness.Options, clean bool) {
	t.Helper()
	passed := t.Run(name, func(t *testing.T) {
		waitForSession(t, g.o.ZooKeeper)
		b := start(t, o)
		g.turns++
		if g.turns == 1 {
			createTopic(t, b, groupsTopic, groupsPartitions, nil)
		} else {
			waitForLeaders(t, b, groupsTopic)
			waitForGroups(t, b)
			compareLines(t, "groups", without(expiring, without(changing, describeGroups(t, b))), g.described)
			g.stable.check(t, b)
			g.other.check(t, b)
		}
		g.change(t, b)
		g.described = without(changing, describeGroups(t, b))
		if g.old { // old record versions have no leader epochs
			for i, line := range g.described {
				g.described[i] = regexp.MustCompile(`, epoch \d+,`).ReplaceAllString(line, ", epoch -1,")
			}
		}
		commit(t, b, fmt.Sprintf("%s%d", expiring, g.turns), groupsTopic, 2, int64(g.turns), 1500)
		if clean {
			b.StopCleanly(t)
		} else {
			b.Kill()
		}
	})
	if !passed {
		t.FailNow()
	}
}

// expiring is the name prefix of groups that expire while no broker runs, or soon after.
const expiring = "expires-soon-"

// changing is the group that changes its type. It is in partition 1, which each turn compacts.
const changing = "streams-app"

func without(prefix string, lines []string) []string {
	return slices.DeleteFunc(lines, func(l string) bool { return strings.HasPrefix(l, prefix) })
}

func (g *groupsLedger) change(t *testing.T, b *harness.Broker) {
	t.Helper()
	g.consume(t, b)
	g.changeType(t, b)

	// Members join, including static ones, and the first one leaves. The next broker must have
	// the last generation.
	newcomer := &bareMember{name: fmt.Sprintf("member-%d", g.turns)}
	if g.turns%2 == 0 && !g.old {
		newcomer.instance = fmt.Sprintf("instance %d", g.turns)
	}
	g.stable.add(t, b, newcomer)
	if g.turns >= 3 {
		g.stable.leave(t, b, g.stable.members[0])
	}
	if g.turns == 1 {
		g.other.add(t, b, &bareMember{name: "worker"})
	} else {
		g.other.rebalance(t, b, g.other.members[0])
	}
	commit(t, b, g.other.name+"-simple", groupsTopic, 3, int64(g.turns), -1)

	// These commits set their own retention time. The offsets expire later, or at once.
	commit(t, b, fmt.Sprintf("expires-%d", g.turns), groupsTopic, 2, int64(g.turns), 3_600_000)
	commit(t, b, fmt.Sprintf("expired-%d", g.turns), groupsTopic, 2, int64(g.turns), 1)

	// Delete groups, offsets, and topics.
	admin := kadm.NewClient(franz(t, b))
	ctx := within(t, 30*time.Second)
	doomed := fmt.Sprintf("take-groups-%d", g.turns)
	createTopic(t, b, doomed, 2, nil)
	half, gone := fmt.Sprintf("half-%d", g.turns), fmt.Sprintf("deleted-%d", g.turns)
	member := &bareMember{name: "leaves"}
	had := &bareGroup{name: gone, protocolType: "consumer", topic: groupsTopic, partitions: groupsPartitions}
	had.add(t, b, member)
	had.leave(t, b, member)
	for _, group := range []string{half, gone, fmt.Sprintf("of-a-topic-%d", g.turns)} {
		commit(t, b, group, doomed, 2, 7, -1)
	}
	commit(t, b, half, groupsTopic, 3, 8, -1)
	var offsets kadm.TopicsSet
	offsets.Add(groupsTopic, 1)
	if deleted, err := admin.DeleteOffsets(ctx, half, offsets); err != nil || deleted.Error() != nil {
		t.Fatalf("deletion of offsets: errors %v and %v", err, deleted.Error())
	}
	if deleted, err := admin.DeleteGroups(ctx, gone); err != nil || deleted.Error() != nil {
		t.Fatalf("deletion of a group: errors %v and %v", err, deleted.Error())
	}
	if deleted, err := admin.DeleteTopics(ctx, doomed); err != nil || deleted.Error() != nil {
		t.Fatalf("deletion of a topic: errors %v and %v", err, deleted.Error())
	}
	poller.Until(t, "the deleted and expired groups are gone", func() bool {
		listed, err := admin.ListGroups(within(t, 10*time.Second))
		return err == nil && !slices.ContainsFunc(listed.Groups(), func(name string) bool {
			return strings.HasPrefix(name, expiring) || strings.HasPrefix(name, "of-a-topic") || strings.HasPrefix(name, "expired-") || strings.HasPrefix(name, "deleted-")
		})
	})

	if !g.old {
		g.transactions(t, b)
	}
	g.compact(t, b)
}

// consume adds records to the topic. A consumer must continue at the group's committed offsets,
// even if another broker has stored them. It must read exactly the new records.
func (g *groupsLedger) consume(t *testing.T, b *harness.Broker) {
	t.Helper()
	const some = 10 * groupsPartitions
	var records []*kgo.Record
	for i := range some {
		records = append(records, &kgo.Record{Topic: groupsTopic, Partition: int32(i % groupsPartitions), Value: []byte("a record")})
	}
	if err := franz(t, b, kgo.DisableIdempotentWrite()).ProduceSync(within(t, 30*time.Second), records...).FirstErr(); err != nil {
		t.Fatalf("produce: %v", err)
	}
	var from [groupsPartitions]int64
	for p := range from {
		from[p] = int64(g.written / groupsPartitions)
	}
	g.written += some
	consumer := franz(t, b, kgo.ConsumerGroup("continues"), kgo.ConsumeTopics(groupsTopic), kgo.DisableAutoCommit(),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx := within(t, 30*time.Second)
	for n := 0; n < some; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d of %d records: %v", n, some, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset != from[r.Partition] {
				t.Fatalf("the group continues in partition %d at offset %d, want %d", r.Partition, r.Offset, from[r.Partition])
			}
			from[r.Partition]++
			n++
		})
	}
	if err := consumer.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatalf("commit: %v", err)
	}
	consumer.Close()
}

// changeType joins a group with the type that the broker has. The group must have the offset of the previous turn. A streams member
// stays, so Kafka finds its records. The next streams member must have all tasks, although the session of the earlier one has not ended.
func (g *groupsLedger) changeType(t *testing.T, b *harness.Broker) {
	t.Helper()
	client := franz(t, b)
	expectOffset := func() {
		t.Helper()
		committed, err := kadm.NewClient(client).FetchOffsets(within(t, time.Minute), changing)
		o, _ := committed.Lookup(groupsTopic, 0)
		if err != nil || o.At != int64(g.turns-1) {
			t.Fatalf("%s has the offset %d, error %v; want %d", changing, o.At, err, g.turns-1)
		}
	}
	if hasStreamsGroups(t, client) {
		member := streamsapp.NewBareMember(changing, groupsTopic, fmt.Sprint("turn-", g.turns))
		tasks := streamsapp.Settle(t, client, member)
		if len(tasks.Active) != 2*groupsPartitions {
			t.Errorf("%s has the tasks %v, want %d", changing, tasks.Active, 2*groupsPartitions)
		}
		expectOffset()
		member.Commit(t, client, int64(g.turns))
		return
	}
	member := &bareMember{name: "classic"}
	classic := &bareGroup{name: changing, protocolType: "consumer", topic: groupsTopic, partitions: groupsPartitions}
	classic.add(t, b, member)
	expectOffset()
	classic.leave(t, b, member)
	commit(t, b, changing, groupsTopic, 1, int64(g.turns), -1)
}

func hasStreamsGroups(t *testing.T, client *kgo.Client) bool {
	t.Helper()
	req := &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
	resp, err := req.RequestWith(within(t, time.Minute), client)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(kmsg.StreamsGroupHeartbeat) })
}

// compact commits offsets until __consumer_offsets has more segments. It waits until all
// segments of a partition except the last one are compacted.
func (g *groupsLedger) compact(t *testing.T, b *harness.Broker) {
	t.Helper()
	const topic, times, atOnce = "__consumer_offsets", 25, groupsPartitions
	for i := range times {
		for _, group := range churned {
			commit(t, b, group, groupsTopic, atOnce, int64(i), -1)
		}
	}
	for p := range churned {
		dir := filepath.Join(b.Options.Dirs[0], fmt.Sprintf("%s-%d", topic, p))
		poller.Until(t, fmt.Sprintf("%s-%d is compacted to its end", topic, p), func() bool {
			checkpoint, err := harness.ReadCheckpoint(filepath.Join(b.Options.Dirs[0], "cleaner-offset-checkpoint"))
			if err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
			return slices.Contains(strings.Split(string(checkpoint), "\n"), fmt.Sprintf("%s %d %d", topic, p, lastSegment(t, dir)))
		})
	}
	left := slices.DeleteFunc(everything(t, b, topic), func(record string) bool { return !strings.Contains(record, churned[0]) })
	if len(left) < atOnce || len(left) > times*atOnce/2 {
		t.Errorf("%s-0 has %d records of %s after the compaction, want %d to %d", topic, len(left), churned[0], atOnce, times*atOnce/2)
	}
}

// churned are groups in partitions 0 and 1 of the three partitions. Partition 2 has an open
// transaction, which blocks compaction.
var churned = []string{"churned-0", "churned-1"}

const inOpenTransaction = "open-0"

// waitForLeaders waits until a restarted broker leads a topic.
func waitForLeaders(t *testing.T, b *harness.Broker, topic string) {
	t.Helper()
	admin := kadm.NewClient(franz(t, b, kgo.MetadataMinAge(100*time.Millisecond)))
	poller.Until(t, topic+" has leaders", func() bool {
		topics, err := admin.ListTopics(within(t, 10*time.Second), topic)
		return err == nil && topics.Has(topic) && len(topics[topic].Partitions) > 0 && !slices.ContainsFunc(topics[topic].Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader != 1 })
	})
}

// waitForGroups waits until a restarted broker coordinates the groups of all three partitions.
// Kafka reports leaders from ZooKeeper before it has loaded the groups. Until then it lists no
// groups and returns no error.
func waitForGroups(t *testing.T, b *harness.Broker) {
	t.Helper()
	broker := franz(t, b).SeedBrokers()[0]
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{"a", "b", "c"} // their hashes select one group for each partition
	poller.Until(t, "the groups have their coordinator", func() bool {
		resp, err := broker.Request(within(t, 10*time.Second), req)
		return err == nil && !slices.ContainsFunc(resp.(*kmsg.DescribeGroupsResponse).Groups, func(g kmsg.DescribeGroupsResponseGroup) bool {
			return g.ErrorCode != 0 && g.ErrorCode != kerr.GroupIDNotFound.Code // since version 6
		})
	})
}

// transactions commits one transaction, aborts one, and leaves one open. The next turn ends it.
func (g *groupsLedger) transactions(t *testing.T, b *harness.Broker) {
	t.Helper()
	client := bareClient(t, b)
	defer client.Close()
	if g.open != nil {
		g.open.end(t, client, true)
	}
	begin := func(id, group string, offset int) *bareProducer {
		p := newBareProducer(t, client, id, 15*time.Minute)
		p.commitOffset(t, client, group, groupsTopic, int64(offset))
		return p
	}
	begin("committed", fmt.Sprintf("in-transaction-%d", g.turns), g.turns).end(t, client, true)
	begin("aborted", fmt.Sprintf("in-transaction-%d", g.turns), -1).end(t, client, false)
	g.open = begin("open", inOpenTransaction, g.turns)
}
