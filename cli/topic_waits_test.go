package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/topic"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// loseLastDisk stops two brokers. The last one returns alone, with an empty disk, and the topic orders waits.
func loseLastDisk(t *testing.T, c *simulator.Cluster) {
	t.Helper()
	c.StopBroker(2)
	c.StopBroker(1)
	c.Nodes[0].Disk = vfstest.NewMem()
	c.StartBroker(1)
	awaitOutput(t, `"waitsFor"`, "topic", "describe", "orders", "--json")
}

// An empty list would tell the user that there are no groups and no transactions.
func TestListsFailWhileCoordinatorsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2), simulator.Topic("orders", 1))
		producer := newKafkaClient(t, kgo.TransactionalID("shop"))
		if _, _, err := producer.ProducerID(t.Context()); err != nil {
			t.Fatal(err)
		}
		succeed(t, "a\n", "produce", "orders")
		succeedLine(t, "", "consume orders --group billing --from-beginning --max-messages 1")
		loseLastDisk(t, c)
		for command, topic := range map[string]string{"group": "__consumer_offsets", "txn": "__transaction_state"} {
			awaitOutput(t, `"waitsFor"`, "topic", "describe", topic, "--json")
			listed := run(t, "", command, "list", "--timeout", "2s")
			if listed.code == 0 || strings.Count(listed.err, "the cause may be orders-0, __consumer_offsets-0") != 1 {
				t.Errorf("%s list: %+v", command, listed)
			}
		}
	})
}

func TestPartitionThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(2), simulator.Topic("orders", 1), simulator.Topic("other", 1), simulator.Property("min.insync.replicas", "2"))
		succeed(t, "a\n", "produce", "orders")
		loseLastDisk(t, c)

		const what, giveUp = "for broker 2 without a limit", "gracchus topic elect TOPIC --unclean"
		described := succeed(t, "", "topic", "describe", "orders", "--unavailable-partitions")
		wantParts(t, described.out, "orders")
		wantParts(t, described.err, "orders-0: 1 partition waits "+what, giveUp)
		p := decode[[]topic.Described](t, "topic", "describe", "orders", "--json")[0].Partitions[0]
		if p.Wait == nil || p.Wait.Doubt != "missing" || !strings.Contains(p.Wait.Do, giveUp) || len(p.EligibleLeaders) != 1 {
			t.Errorf("the partition is %+v", p)
		}

		report := run(t, "", "doctor", "--json").out
		wantParts(t, report, `"waiting-partitions"`, "2 partitions wait "+what, "orders-0", giveUp)
		if strings.Contains(report, "decommission") {
			t.Errorf("doctor advises to remove the awaited broker: %s", report)
		}
		for _, args := range [][]string{{"produce", "orders", "--timeout", "1s"}, {"consume", "orders", "--timeout", "1s"}} {
			wantParts(t, run(t, "b\n", args...).err, "the cause may be orders-0, other-0: 2 partitions wait "+what, giveUp)
		}
		refused(t, exit.Failed, "must stay while it waits", "cluster", "decommission", "2", "--execute")

		elected := succeed(t, "", "topic", "elect", "other", "--unclean", "--yes")
		wantParts(t, elected.out+elected.err, "1 partition got", "other-0", "gives up the records", "gracchus doctor reports")
		awaitOutput(t, "missing-log", "cluster", "losses", "other", "--json") // of one topic, while the other waits
		elected = succeed(t, "", "topic", "elect", "--unclean", "--yes")
		wantParts(t, elected.out+elected.err, "1 partition got", "orders-0")
		awaitOutput(t, "missing-log", "cluster", "losses", "orders", "--json")
		c.StartBroker(2) // min.insync.replicas needs it to commit the gap
		succeed(t, "after the gap\n", "produce", "orders")
		if end := decode[[]topic.Described](t, "topic", "describe", "orders", "--json")[0].Partitions[0].EndOffset; *end < 100_000 {
			t.Errorf("the log ends at %d, so it has no gap", *end)
		}
	})
}
