package integration

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// afterChecks is a time in which the coordinators check their groups at least twice.
const afterChecks = 25 * time.Second

// checkGroups returns what doctor says about the consumer groups, in short, and what it has not checked.
func (c *cluster) checkGroups(client *kgo.Client) (found []string) {
	c.t.Helper()
	q, err := admin.NewTopicQuery(c.t.Context(), client)
	must(c.t, err)
	groups, err := admin.ListGroupsAt(c.t.Context(), client, admin.BrokerIDs(q.Metadata))
	must(c.t, err)
	findings := admin.CheckGroupOffsets(c.t.Context(), q, groups)
	rest := regexp.MustCompile(`( to retention| that retention| at which).*`)
	for _, p := range findings.Losses {
		found = append(found, rest.ReplaceAllString(p.What, ""))
	}
	for _, fact := range findings.UnknownFacts {
		found = append(found, "unknown: "+fact.What)
	}
	return found
}

func (c *cluster) expectFindings(want ...string) {
	c.t.Helper()
	if got := c.checkGroups(c.client); !slices.Equal(got, want) {
		c.t.Errorf("got %q, want %q", got, want)
	}
}

// expectLosses compares the losses that the coordinators know, as "group topic deleted skipped".
func (c *cluster) expectLosses(want ...string) {
	c.t.Helper()
	var got []string
	for _, n := range c.Nodes {
		if b := n.Broker(); b != nil {
			for _, l := range b.Parts().GroupLosses.Losses() {
				got = append(got, fmt.Sprint(l.Group, " ", l.Topic, " ", l.Deleted, l.Skipped))
			}
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		c.t.Errorf("the brokers have %q, want %q", got, want)
	}
}

func (c *cluster) trim(topic string, offset int64) {
	c.t.Helper()
	deleted, err := c.kadm.DeleteRecords(c.t.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: offset}}})
	must(c.t, err)
	must(c.t, deleted.Error())
}

// consume joins a group, reads records, commits and leaves.
func (c *cluster) consume(group, topic string, records int, opts ...kgo.Opt) {
	c.t.Helper()
	consumer := c.connect("root", append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	defer consumer.Close()
	for records > 0 {
		fetched := consumer.PollRecords(c.t.Context(), records)
		must(c.t, fetched.Err())
		records -= fetched.NumRecords()
	}
	must(c.t, consumer.CommitUncommittedOffsets(c.t.Context()))
}

// produceInTransactions writes one record in each of several overlapping transactions, so that the log ends with their markers.
func (c *cluster) produceInTransactions(topic string, transactions int) {
	c.t.Helper()
	var producers []*kgo.Client
	for i := range transactions {
		p := c.connect("root", kgo.TransactionalID(fmt.Sprint(topic, i)))
		defer p.Close()
		must(c.t, p.BeginTransaction())
		must(c.t, p.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic}).FirstErr())
		producers = append(producers, p)
	}
	for _, p := range producers {
		must(c.t, p.EndTransaction(c.t.Context(), kgo.TryCommit))
	}
	time.Sleep(time.Second) // of the simulated clock, for the markers
}

func TestRetentionOvertakesGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Property("log.retention.check.interval.ms", "5000"))
		for _, topic := range []string{"orders", "payments"} {
			simulator.CreateTopic(t, c.client, topic, 1, map[string]string{"retention.ms": "120000"})
		}
		simulator.CreateTopic(t, c.client, "state", 1, map[string]string{"retention.ms": "120000", "cleanup.policy": "compact"})
		simulator.CreateTopic(t, c.client, "large", 1, map[string]string{"retention.bytes": "150"})
		c.produceInTransactions("payments", 3)
		c.produce("orders", 0, 10)
		simulator.Produce(t, c.client, "large", 1, strings.Repeat("x", 50), "y")
		must(t, c.client.ProduceSync(t.Context(), &kgo.Record{Topic: "state", Key: []byte("k")}, &kgo.Record{Topic: "state", Key: []byte("k")}).FirstErr())
		c.setOffsets(consumerGroup("behind"), "orders", 2)
		c.setOffsets(consumerGroup("behind"), "state", 0)
		c.setOffsets(consumerGroup("by-one"), "orders", 9)
		c.setOffsets(consumerGroup("done"), "orders", 10)
		c.setOffsets(consumerGroup("done"), "payments", 3) // before three markers
		c.setOffsets(consumerGroup("heavy"), "large", 0)
		c.expectFindings("Group heavy has up to 2 unread records in topic large with more than half the size")
		must(t, admin.DeleteGroup(t.Context(), c.kadm, "heavy"))

		time.Sleep(70 * time.Second)
		c.expectFindings("2 groups have up to 8 unread records each in topic orders with more than half the age")
		c.expectLosses()

		time.Sleep(2 * time.Minute)
		expect(t, "6", admin.ListLogs(t.Context(), c.kadm, "payments").Start("payments", 0))
		c.expectFindings("2 groups have lost up to 8 unread records each of topic orders")
		c.expectLosses("behind orders 8 0", "by-one orders 1 0")
		expect(t, "1", strings.Count(c.Log.String(), "group=behind topic=orders records=8"))

		// One group jumps, and an administrator resets the other one. The jump over the markers is no loss.
		c.produce("orders", 0, 1)
		c.produce("payments", 0, 1)
		c.consume("behind", "orders", 1)
		c.consume("done", "payments", 1)
		c.setOffsets(consumerGroup("by-one"), "orders", 11)
		c.setOffsets(consumerGroup("done"), "orders", 11)
		time.Sleep(afterChecks)
		c.expectFindings("Group behind has skipped up to 8 unread records of topic orders")
		simulator.Scrape(t, c.Nodes[0].Broker()).Expect(t, `gracchus_consumergroup_skipped_records{consumergroup="behind",topic="orders"} 8`)

		hidden := admin.Reports[report.SkipList](t.Context(), c.connect("guest"), []int32{1}, report.Query{Kind: report.Skips})[0]
		expect(t, "[] <nil>", hidden.Report.Skips, hidden.Err)

		simulator.DeleteTopic(t, c.client, "orders")
		synctest.Wait() // the name is taken until the controller has deleted the znodes
		simulator.CreateTopic(t, c.client, "orders", 1, nil)
		c.setOffsets(consumerGroup("behind"), "orders", 0)
		time.Sleep(afterChecks)
		c.expectFindings()
	})
}

// All groups pass the deleted records between the same two checks, so their offsets do not tell them apart.
func TestSkipBetweenTwoChecks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Brokers(3), simulator.Property("group.initial.rebalance.delay.ms", "0"))
		// Each broker leads one topic, so a coordinator also has to ask other brokers.
		topics := []string{"t1", "t2", "t3"}
		for i, topic := range topics {
			simulator.CreateTopicOnBrokers(t, c.client, topic, "1", int32(i+1))
			c.produce(topic, 0, 10)
			c.setOffsets(consumerGroup("in-time"), topic, 2)
			c.setOffsets(consumerGroup("buffered"), topic, 2)
		}
		time.Sleep(afterChecks)
		for _, topic := range topics {
			c.setOffsets(consumerGroup("late"), topic, 2) // no check sees this offset
			c.consume("in-time", topic, 8)
			time.Sleep(10 * time.Millisecond)
			c.trim(topic, 7)
			c.consume("late", topic, 3)
			// This application has fetched the records in time, and commits them only now.
			var offsets kadm.Offsets
			offsets.AddOffset(topic, 0, 10, -1)
			must(t, kadm.NewClient(c.connect("root", kgo.ClientID("other"))).CommitAllOffsets(t.Context(), "buffered", offsets))
		}
		time.Sleep(afterChecks)
		c.expectLosses("late t1 0 5", "late t2 0 5", "late t3 0 5")
		expect(t, "3", len(c.checkGroups(c.client)))
	})
}

func TestLossesWithoutALeaderAreUnknown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Brokers(3))
		simulator.CreateTopicOnBrokers(t, c.client, "orders", "1", 3)
		c.produce("orders", 0, 10)
		c.setOffsets(consumerGroup("behind"), "orders", 2)
		c.trim("orders", 7)
		c.StopBroker(3)
		time.Sleep(afterChecks)
		c.expectFindings("unknown: some committed offsets")
		const unchecked = "gracchus_consumergroup_losses_unchecked"
		expect(t, "1", simulator.Scrape(t, c.Nodes[0].Broker()).Sum(unchecked)+simulator.Scrape(t, c.Nodes[1].Broker()).Sum(unchecked))

		// The leader has forgotten its deleted batches, but the offsets still show the loss.
		c.StartBroker(3)
		time.Sleep(afterChecks)
		c.expectFindings("Group behind has lost up to 5 unread records of topic orders")
		c.expectLosses("behind orders 5 0")

		// This consumer never fetches a deleted offset.
		c.consume("behind", "orders", 3, kgo.AdjustFetchOffsetsFn(atStart))
		time.Sleep(afterChecks)
		c.expectLosses("behind orders 0 5")
	})
}

func TestLocalRetentionIsNoLoss(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Property("gracchus.remote.url", "file:///remote"), simulator.Property("gracchus.remote.upload.ms", "1000"),
			simulator.Property("rlmm.config.remote.log.metadata.topic.num.partitions", "1"),
			simulator.Property("log.retention.check.interval.ms", "5000"))
		must(t, c.Nodes[0].Disk.MkdirAll("/remote", 0o755))
		simulator.CreateTopic(t, c.client, "tiered", 1, map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000"})
		c.produce("tiered", 0, 10)
		c.setOffsets(consumerGroup("behind"), "tiered", 2)
		time.Sleep(2 * time.Minute)
		local, err := admin.ListOffsets(t.Context(), c.client, map[string][]int32{"tiered": {0}}, admin.EarliestLocal, admin.ReadUncommitted)
		expect(t, "map[tiered:map[0:10]] <nil>", local, err)
		c.expectFindings()
		c.expectLosses()
	})
}

func atStart(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for _, partitions := range offsets {
		for partition := range partitions {
			partitions[partition] = kgo.NewOffset().AtStart()
		}
	}
	return offsets, nil
}

// Kafka Streams commits in a repartition topic, and then deletes the records that it has read.
func TestPurgeAfterTheFirstReadOfOffsets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Topic("repartition", 1))
		c.produce("repartition", 0, 10)
		c.setOffsets(consumerGroup("app"), "repartition", 2)
		groups, err := admin.ListGroups(t.Context(), c.client)
		must(t, err)
		lags, err := admin.LagsAt(t.Context(), c.client, groups, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
			c.setOffsets(consumerGroup("app"), "repartition", 7)
			c.trim("repartition", 7)
			return c.metadata(ctx)
		})
		must(t, err)
		problems, unknownFacts := admin.GroupLosses(t.Context(), c.client, groups[0], lags[0])
		expect(t, "[repartition-0 2/10] [] []", lagText(lags[0]), problems, unknownFacts)
	})
}
