package compat

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file writes the archives of format_cluster_test.go. The brokers write all files. It only harms them, as disks do.

const (
	keptRecords   = formatRecords / 2 // of a log that loses its end
	damagedRecord = 10
	scrubRate     = "gracchus.log.scrub.max.bytes.per.second"
)

func recordClusterFormat(t *testing.T, format int, killed bool) {
	c := newStoredCluster(t, t.TempDir(), killed)
	c.start(1, 2, 3, 4)
	c.recordHoles()
	c.recordUncleanElections()
	c.recordAbsentReplicas()
	c.recordPowerFailure()
	c.recordDamage()
	c.start(2)
	for _, topic := range []string{"rebooted", "outdated", "missing"} {
		c.awaitWait(topic)
	}
	c.recordRules()
	c.run("gracchus fault refuse --request Produce --topic faulty --error INVALID_RECORD --count 2")
	c.hitFault()
	c.recordScrubRequest()
	c.write("cut", formatRecords, 2*formatRecords)
	c.write("busy", 0, formatRecords)
	c.run(`echo second | gracchus produce orders.in
		gracchus consume orders --from-beginning --max-messages 2`)
	if killed {
		c.brokers[2].Kill()
		c.awaitAlone() // otherwise the archive would name a port that belongs to somebody else when it is opened
		c.brokers[1].Kill()
	} else {
		c.stop(2, 1)
	}
	packFormat(t, c.dir, clusterFormats, format, killed)
}

// create makes a topic with one partition on these brokers.
func (c *storedCluster) create(topic string, settings map[string]string, replicas ...int32) {
	c.t.Helper()
	wanted := kmsg.CreateTopicsRequestTopic{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}
	for name, value := range settings {
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{wanted}, TimeoutMillis: 30_000}
	resp, err := req.RequestWith(c.t.Context(), c.client())
	if err != nil {
		c.t.Fatal(err)
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		c.t.Fatalf("create %s: %v", topic, err)
	}
}

func (c *storedCluster) awaitAlone() {
	admin := kadm.NewClient(c.client())
	poller.Until(c.t, "only broker 1 is registered", func() bool {
		brokers, err := admin.ListBrokers(c.t.Context())
		return err == nil && len(brokers) == 1
	})
}

// keepDisk copies the log directory of a stopped broker. setBack puts that copy in its place.
func (c *storedCluster) keepDisk(id int) (setBack func()) {
	dir := c.path(id, "")
	kept := filepath.Join(c.t.TempDir(), "kept")
	c.run(fmt.Sprintf("cp -a %s %s", dir, kept))
	return func() { c.run(fmt.Sprintf("rm -r %[1]s; mv %[2]s %[1]s", dir, kept)) }
}

// recordHoles lets broker 1 replicate a log that is compacted already.
func (c *storedCluster) recordHoles() {
	c.create("holes", map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}, 2)
	client := c.client()
	first := time.UnixMilli(harness.FirstTimestamp)
	for i, key := range "axbxcxdxex" {
		mustProduce(c.t, client, &kgo.Record{Topic: "holes", Key: []byte{byte(key)}, Value: fmt.Append(nil, i), Timestamp: first})
	}
	// Its time begins a new segment.
	mustProduce(c.t, client, &kgo.Record{Topic: "holes", Key: []byte("last"), Value: []byte("last"), Timestamp: first.AddDate(0, 1, 0)})
	c.run(`until [ "$(gracchus consume holes --from-beginning --exit | wc -l)" = 7 ]; do sleep 0.1; done`)
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("holes", 0, []int32{1})
	if _, err := kadm.NewClient(client).AlterPartitionAssignments(c.t.Context(), move); err != nil {
		c.t.Fatal(err)
	}
	c.awaitInSync("holes", 1)
}

// recordUncleanElections lets the brokers 2 and 3 win one each. Broker 2 then sets its own records aside. The third replica stays away,
// so the partition's state keeps the marks of both elections. Its broker 4 has an old log directory, and has not noticed that yet.
func (c *storedCluster) recordUncleanElections() {
	c.create("unclean", nil, 3, 2, 4)
	c.write("unclean", 0, keptRecords)
	c.stop(4)
	setBack := c.keepDisk(4)
	c.start(4)
	c.stop(4, 2)
	setBack()
	c.write("unclean", keptRecords, formatRecords)
	c.stop(3)

	c.start(2)
	c.electUncleanly(2)
	c.run("echo given-up | gracchus produce unclean")
	c.stop(2)

	c.start(3)
	c.electUncleanly(3)
	c.start(2)
	c.awaitInSync("unclean", 2, 3)
	c.write("unclean", formatRecords, 2*formatRecords)
}

func (c *storedCluster) electUncleanly(winner int32) {
	c.run("until gracchus topic elect unclean --unclean --yes; do sleep 0.1; done")
	c.awaitInSync("unclean", winner)
}

// recordAbsentReplicas stops broker 3 as an eligible leader replica, and sets broker 2 back. Then only broker 3 has the end of the
// topic "outdated", and the topic "missing".
func (c *storedCluster) recordAbsentReplicas() {
	twoInSync := map[string]string{"min.insync.replicas": "2"}
	c.create("deleted", nil, 1, 3)
	c.create("rebooted", twoInSync, 1, 3)
	c.write("rebooted", 0, formatRecords)
	c.create("outdated", twoInSync, 2, 3)
	c.write("outdated", 0, keptRecords)
	c.stop(2)
	setBack := c.keepDisk(2)
	c.start(2)
	c.awaitInSync("outdated", 2, 3)
	c.awaitInSync("unclean", 2, 3)
	c.write("outdated", keptRecords, formatRecords)
	c.create("missing", twoInSync, 2, 3)
	c.write("missing", 0, formatRecords)
	c.stop(3, 2)
	setBack()
}

// recordPowerFailure leaves gaps in the topics of broker 1. It runs alone, so it also gets all internal topics.
func (c *storedCluster) recordPowerFailure() {
	c.awaitAlone()
	c.create("cut", nil, 1)
	c.write("cut", 0, formatRecords)
	ctx := within(c.t, time.Minute)
	var offsets kadm.Offsets
	offsets.AddOffset("cut", 0, formatCommit, -1)
	if err := kadm.NewClient(c.client()).CommitAllOffsets(ctx, "readers", offsets); err != nil {
		c.t.Fatal(err)
	}
	c.run(`gracchus relay create orders.in --route 'orders=#'
		echo first | gracchus produce orders.in
		gracchus consume orders --from-beginning --max-messages 1`)

	// The gap in the transaction log makes the first id outdated, and spares the durable one. That one must abort for the other gap.
	c.create("transactional", nil, 1)
	c.create("flushed", map[string]string{"flush.messages": "1"}, 1)
	writer := c.client(kgo.TransactionalID("writer"))
	transact(ctx, c.t, writer, kgo.TryCommit)
	transact(ctx, c.t, writer, kgo.TryAbort)
	durable := c.client(kgo.TransactionalID("durable"), kgo.TransactionTimeout(15*time.Minute))
	if err := durable.BeginTransaction(); err != nil {
		c.t.Fatal(err)
	}
	for _, topic := range []string{"flushed", "transactional"} {
		mustProduce(c.t, durable, &kgo.Record{Topic: topic, Value: []byte("open")})
	}

	losePower(c.t, c.brokers[1], "cut")
	c.start(1)
	for _, topic := range []string{"cut", "transactional"} {
		poller.Until(c.t, "the gap of "+topic+" is settled", func() bool { return c.hasBatch(1, topic, isSyncPoint) })
	}
}

// losePower kills a broker, and takes all but keptRecords from the log of a topic. A new lock file looks like a reboot to the broker.
func losePower(t *testing.T, b *harness.Broker, topic string) {
	t.Helper()
	b.Kill()
	dir := b.Options.Dirs[0]
	segment := firstSegment(dir, topic)
	if err := os.Truncate(segment, int64(positionOf(t, segment, keptRecords))); err != nil {
		t.Fatal(err)
	}
	runCommands(t, b, fmt.Sprintf("cd %s; touch new; mv new .lock", dir))
}

// positionOf returns where the batch with a base offset begins in a segment.
func positionOf(t *testing.T, segment string, offset int64) (position int) {
	t.Helper()
	for _, b := range storedBatches(t, segment) {
		if b.FirstOffset == offset {
			return position
		}
		position += batchPrefixBytes + int(b.Length)
	}
	t.Fatalf("%s has no batch at the offset %d", segment, offset)
	return 0
}

// recordDamage damages a record in two topics, and gives up one of them. The clean stop also writes all checkpoints, and puts the
// gaps into producer snapshots.
func (c *storedCluster) recordDamage() {
	for _, topic := range []string{"damaged", "skipped", "protected", "unchecked", "trimmed"} {
		c.create(topic, nil, 1)
		c.write(topic, 0, formatRecords)
	}
	c.run(fmt.Sprint("gracchus topic trim trimmed --execute --to-offset ", keptRecords))
	c.create("busy", nil, 1)
	c.create("faulty", nil, 1)
	c.stop(1)
	for _, topic := range []string{"damaged", "skipped"} {
		segment := firstSegment(c.path(1, ""), topic)
		data := storedFile(c.t, segment)
		data[positionOf(c.t, segment, damagedRecord+1)-1] ^= 1
		if err := os.WriteFile(segment, data, 0o644); err != nil {
			c.t.Fatal(err)
		}
	}
	c.start(1)
	for _, topic := range []string{"damaged", "skipped"} {
		awaitOutput(c.t, c.brokers[1], "cluster scrub --wait --json "+topic, "unrepairable")
	}
	c.skipDamage("skipped")
}

// recordRules protects a topic whose deletion waits for broker 3.
func (c *storedCluster) recordRules() {
	c.run("gracchus topic delete deleted --yes")
	c.run(`gracchus config alter broker --default --add-config 'gracchus.topic.name.pattern=[a-z.-]+' \
		--add-config 'gracchus.topic.rule.keep.topics=protected|deleted,gracchus.topic.rule.keep.protect=true' \
		--add-config 'gracchus.topic.rule.small.topics=small-.*,gracchus.topic.rule.small.partitions.max=2'`)
}

// recordScrubRequest leaves a request that has not ended. A large topic keeps the scrubber busy until it is switched off.
func (c *storedCluster) recordScrubRequest() {
	c.create("large", nil, 1)
	client := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 4 {
		mustProduce(c.t, client, &kgo.Record{Topic: "large", Value: make([]byte, 600_000)})
	}
	c.run(fmt.Sprintf(`gracchus config alter broker --default --add-config %[1]s=65536
		gracchus cluster scrub large
		gracchus cluster scrub unchecked
		gracchus config alter broker --default --add-config %[1]s=0`, scrubRate))
	poller.Until(c.t, "the request is stored", func() bool {
		return bytes.Contains(c.content(1, "gracchus-scrub.json"), []byte("unchecked"))
	})
}
