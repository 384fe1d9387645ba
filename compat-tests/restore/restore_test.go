package restore

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// refusalTime is how long a producer tries where it must fail. A slow machine can only hide a fault.
const refusalTime = 300 * time.Millisecond

func firstPartition(topic string) kadm.TopicsSet { return kadm.TopicsSet{topic: {0: {}}} }

func TestMovedPartition(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.create("orders", forever, []int32{1})
	c.produce("orders")
	file := c.backup()
	c.move("orders", 0, 2)
	c.awaitDeleted(1, "orders-0")
	c.produce("orders")
	c.restore(1, file)

	// Broker 1 cannot know where the records are. It does not begin the partition again, also not after a restart.
	c.start(1)
	c.stop()
	c.start(1)
	if c.tryProduce(refusalTime, firstPartition("orders")) == nil {
		t.Fatal("the partition has come back empty")
	}
	c.awaitAdvice("Start all brokers")
	c.start(2)
	c.awaitAdvice("gracchus restore --from-logs")

	// To confirm the topic gives up no record.
	c.run(1, "restore", "--confirm", "orders")
	if c.tryProduce(refusalTime, firstPartition("orders")) == nil {
		t.Fatal("the partition has come back empty, although broker 2 has its records")
	}
	c.rebuild(2)
	c.checkRecords(false)
	c.awaitNoAdvice()
}

// The old replica has a part of the records, and leads before the new one starts.
func TestMovedPartitionWithOldReplica(t *testing.T) {
	t.Parallel()
	for _, writes := range []bool{false, true} {
		t.Run(fmt.Sprint("the old replica gets new records: ", writes), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			c.create("orders", forever, []int32{1})
			c.produce("orders")
			file := c.backup()
			c.move("orders", 0, 2, 1)
			c.stop(1)
			c.move("orders", 0, 2)
			c.produce("orders")
			c.restore(1, file)
			c.start(1)
			c.await("the old replica leads", c.unsettled)
			if writes {
				c.produce("orders")
			}
			c.start(2)
			c.awaitAdvice("gracchus restore --from-logs")
			c.rebuild(2)
			if writes { // now two logs have different records at the same offsets
				c.awaitAdvice("gracchus restore --from-logs")
				if out := c.rebuild(2); !strings.Contains(out, "orders.recovered-") {
					t.Errorf("the plan does not name the new topic:\n%s", out)
				}
			}
			c.checkRecords(writes)
			c.awaitNoAdvice()
		})
	}
}

func TestNewerTopics(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	for _, topic := range []string{"again", "expanded", "deleted"} {
		c.create(topic, forever, []int32{1}, []int32{1})
		c.produce(topic)
	}
	file := c.backup()
	c.delete("deleted")
	c.delete("again")
	c.create("again", forever, []int32{1})
	c.create("younger", forever, []int32{1})
	c.create("unwanted", forever, []int32{1})
	c.expand("expanded", 3)
	for _, topic := range []string{"again", "younger", "unwanted", "expanded"} {
		c.produce(topic)
	}
	c.restore(1, file)
	c.start(1)
	if c.tryProduce(refusalTime, firstPartition("younger")) == nil || c.topics().Has("younger") {
		t.Fatal("a returning producer has created the topic again")
	}
	c.await("new partitions are refused", func(admin *kadm.Client) error {
		_, created := admin.CreateTopic(c.context(), 1, 1, nil, "younger")
		expanded, err := admin.UpdatePartitions(c.context(), 3, "expanded")
		if !errors.Is(created, kerr.PolicyViolation) || !errors.Is(expanded.Error(), kerr.PolicyViolation) {
			return fmt.Errorf("CreateTopics: %v; CreatePartitions: %v, %v", created, expanded.Error(), err)
		}
		return nil
	})
	c.awaitAdvice("gracchus restore --from-logs")
	if got, want := c.pending()["restore-stray-logs"], []string{"again", "expanded", "unwanted", "younger"}; !slices.Equal(got, want) {
		t.Errorf("the pending topics are %v, want %v", got, want)
	}

	// Only --discard with the right name and --yes deletes logs.
	for _, args := range [][]string{{"--discard", "unwanted"}, {"--discard", "unwanted,typo", "--yes"}, {"--confirm", "unwanted"}, {"--discard", "", "--yes"}} {
		if out, code := c.command(1, append([]string{"restore"}, args...)...); code == 0 {
			t.Errorf("restore %v succeeds:\n%s", args, out)
		}
	}
	if !slices.Contains(c.pending()["restore-stray-logs"], "unwanted") {
		t.Fatal("a refused command has given up the logs")
	}
	c.run(1, "restore", "--discard", "unwanted", "--yes")
	maps.DeleteFunc(c.ledger, func(_, topic string) bool { return topic == "unwanted" })
	c.awaitDeleted(1, "unwanted-0")

	c.rebuild(1)
	c.checkRecords(false)
	for _, topic := range []string{"again", "deleted", "younger"} {
		c.produce(topic)
	}
	c.checkRecords(false)
	c.awaitNoAdvice()
}

// The broker with the records starts so late that a producer has created their topic again.
func TestTopicCreatedAgainAfterRestore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	file := c.backup()
	for _, topic := range []string{"kept", "deleted"} {
		c.create(topic, forever, []int32{2})
		c.produce(topic)
	}
	old := maps.Clone(c.ledger)
	c.restore(1, file)
	c.start(1)
	c.create("kept", forever, []int32{1})
	c.produce("kept")
	c.create("deleted", forever, []int32{1}, []int32{1})
	c.start(2)
	c.awaitAdvice("gracchus restore --from-logs")

	// The new topic gets a replica where the old records are, and is deleted.
	c.await("the move begins", func(admin *kadm.Client) error {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("deleted", 0, []int32{1, 2})
		_, err := admin.AlterPartitionAssignments(c.context(), req)
		return err
	})
	c.delete("deleted")
	c.stop(2) // the deletion may wait for its replica, which the controller believes to be offline
	c.start(2)
	c.running[1].WaitFor(`msg="deleted a topic" topic=deleted`, patience)
	maps.Copy(c.ledger, old)

	c.rebuild(2, 1)
	c.checkRecords(true)
	if names := c.topics().Names(); len(names) != 3 || names[0] != "deleted" || !strings.HasPrefix(names[2], "kept.recovered-") {
		t.Errorf("the topics are %v", names)
	}
	c.awaitNoAdvice()
}

func TestOutdatedSettings(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.create("raised", oneHour, []int32{1})
	c.create("witness", oneHour, []int32{1})
	c.create("compacted", map[string]string{"cleanup.policy": "compact", "max.message.bytes": "1", "segment.bytes": "200", "min.cleanable.dirty.ratio": "0"}, []int32{1})
	file := c.backup()
	c.configure("compacted", map[string]string{"cleanup.policy": "delete"})
	for _, topic := range []string{"witness", "raised", "compacted", "compacted", "compacted"} {
		c.configure(topic, forever)
		c.produce(topic)
	}
	c.restore(1, file)
	c.start(1)
	c.checkRecords(false)
	c.awaitAdvice("gracchus restore --confirm")
	if out := c.run(1, "restore", "--pending"); !strings.Contains(out, "retention.ms=3600000") || !strings.Contains(out, "cleanup.policy=compact") {
		t.Errorf("the settings are not shown:\n%s", out)
	}
	c.stop()
	c.start(1)

	// Once retention has emptied the confirmed topic, it has also seen the others.
	c.run(1, "restore", "--confirm", "witness")
	c.await("retention works in the confirmed topic", func(admin *kadm.Client) error {
		starts, err := admin.ListStartOffsets(c.context(), "witness")
		if start, _ := starts.Lookup("witness", 0); err == nil && start.Offset <= 0 {
			err = errors.New("it has all records")
		}
		return err
	})
	maps.DeleteFunc(c.ledger, func(_, topic string) bool { return topic == "witness" })
	c.checkRecords(false)

	c.configure("raised", forever)
	c.configure("compacted", map[string]string{"cleanup.policy": "delete", "retention.ms": "-1"})
	c.run(1, "restore", "--confirm", "raised,compacted")
	c.awaitNoAdvice()
	c.checkRecords(false)
}

// The backup allows unclean elections. They must not choose the replica that happens to start first.
func TestOutdatedUncleanElection(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.create("orders", map[string]string{"retention.ms": "-1", "unclean.leader.election.enable": "true"}, []int32{1, 2})
	file := c.backup()
	c.configure("orders", map[string]string{"unclean.leader.election.enable": "false"})
	c.stop(1)
	c.produce("orders")
	c.restore(1, file)
	c.start(1)
	if c.tryProduce(refusalTime, firstPartition("orders")) == nil {
		t.Fatal("the replica without the records leads")
	}
	c.start(2)
	c.checkRecords(false)
	c.awaitAdvice("gracchus restore --confirm")

	// A topic that is deleted needs no decision, and leaves nothing to the next one of its name.
	c.delete("orders")
	c.create("orders", oneHour, []int32{1, 2})
	c.awaitNoAdvice()
}

func TestBackupOfAnotherCluster(t *testing.T) {
	t.Parallel()
	other := newCluster(t, 1)
	file := other.backup()
	c := newCluster(t, 2)
	c.create("orders", forever, []int32{1, 2})
	c.produce("orders")
	c.stop()
	for _, id := range []int32{1, 9} { // the machine of a broker, and one without log directories
		if out, code := c.command(id, "restore", file, "--yes"); code == 0 || !strings.Contains(out, "the backup") {
			t.Fatalf("on machine %d the restore ends with %d:\n%s", id, code, out)
		}
	}
	c.start(c.ids...)
	c.checkRecords(false)
	c.awaitNoAdvice()

	c.zookeeper += "-mistyped"
	if out, code := c.command(1, "restore", "--pending"); code == 0 || !strings.Contains(out, "there is no cluster") {
		t.Errorf("without a cluster, --pending ends with %d:\n%s", code, out)
	}
}
