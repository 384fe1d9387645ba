package cluster

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestLostTail lets the readers of all clients read 100 records. Then all replicas that can lead lose the last 40 of them, and
// 100 new ones are written. Each reader must get exactly the new ones. That holds whether the producer or the reader is back
// first, and whether the reader has restarted or has run through the outage.
func TestLostTail(t *testing.T) {
	t.Run("power failure of one broker", func(t *testing.T) {
		w := startLostTail(t, 1, []int32{1})
		w.write("old", 0, 100)
		w.check(w.cutPower)
	})
	t.Run("power failure of three brokers", func(t *testing.T) {
		w := startLostTail(t, 3, []int32{1, 2, 3})
		w.write("old", 0, 100)
		w.check(w.cutPower)
	})
	t.Run("unclean election", func(t *testing.T) {
		w := startLostTail(t, 3, []int32{2, 3}, "unclean.leader.election.enable=true")
		leader, follower := w.cluster.Member(2), w.cluster.Member(3)
		w.write("old", 0, 60)
		follower.Terminate(time.Minute)
		recallHugeOffsets(t, follower, producerFirst, readersFirst)
		w.write("old", 60, 100)
		w.check(func() {
			leader.Terminate(time.Minute)
			follower.Start()
		})
		if end := ends(t, client(t, w.cluster.Addrs()), readersFirst)[0]; end <= math.MaxUint32 {
			t.Errorf("the log ends at %d, but this case needs a gap that does not fit into 32 bits", end)
		}
	})
}

// The topics of TestLostTail. Their partition 0 has the records. A record in partition 1 shows that a reader is fetching.
const (
	producerFirst = "producer-first"
	readersFirst  = "readers-first"
)

type lostTail struct {
	t                    *testing.T
	cluster              *harness.Cluster
	readers              *readers
	restarted, surviving []*reader
}

func startLostTail(t *testing.T, brokers int, replicas []int32, settings ...string) *lostTail {
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: brokers, Embedded: brokers == 1, Session: steadySession, Properties: []string{
		"offsets.topic.num.partitions=3", fmt.Sprint("offsets.topic.replication.factor=", brokers),
		"share.coordinator.state.topic.num.partitions=3", fmt.Sprint("share.coordinator.state.topic.replication.factor=", brokers),
		"share.coordinator.state.topic.min.isr=1", "group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=500",
		"auto.leader.rebalance.enable=false", "transaction.state.log.num.partitions=1", fmt.Sprint("transaction.state.log.replication.factor=", brokers),
		"gracchus.durable=false",
	}})
	awaitBrokers(t, c)
	if brokers > 1 { // in a cluster with transactions, a further empty batch follows each gap
		_, _, err := client(t, c.Addrs(), kgo.TransactionalID("unused")).ProducerID(within(t, time.Minute))
		require(t, "create the log of transactions", err)
	}
	w := &lostTail{t: t, cluster: c, readers: startReaders(t, c.Addrs())}
	for _, topic := range []string{producerFirst, readersFirst} {
		createAssigned(t, w.readers.admin, topic, [][]int32{replicas, replicas}, settings...)
		for _, name := range slices.Sorted(maps.Keys(programOfClient)) {
			w.restarted = append(w.restarted, &reader{group: name + "-restarted-" + topic, client: name, topics: []string{topic}})
			w.surviving = append(w.surviving, &reader{group: name + "-surviving-" + topic, client: name, topics: []string{topic}})
		}
	}
	for _, r := range slices.Concat(w.restarted, w.surviving) {
		w.readers.add(r, 2)
	}
	return w
}

// awaitBrokers waits until each broker knows all of them.
func awaitBrokers(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, broker := range each(t, c) {
		upTo(time.Minute).Until(t, "the brokers know each other", func() bool {
			m := describe(t.Context(), broker, "none")
			return m != nil && len(m.Brokers) == len(c.Members) && m.ControllerID > 0
		})
	}
}

// numbered returns values of equal size.
func numbered(prefix string, from, to int) (values []string) {
	for i := from; i < to; i++ {
		values = append(values, fmt.Sprintf("%s-%03d", prefix, i))
	}
	return values
}

// writeEach writes each value in a batch of its own, which is also its key.
func writeEach(t *testing.T, c *harness.Cluster, topic string, partition int32, values ...string) {
	t.Helper()
	producer := client(t, c.Addrs(), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, value := range values {
		r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(value), Value: []byte(value)}
		require(t, "produce to "+topic, producer.ProduceSync(within(t, time.Minute), r).FirstErr())
	}
}

func (w *lostTail) write(prefix string, from, to int) {
	w.t.Helper()
	for _, topic := range []string{producerFirst, readersFirst} {
		writeEach(w.t, w.cluster, topic, 0, numbered(prefix, from, to)...)
	}
}

// cutPower leaves 60 records in each replica. The groups keep their offsets.
func (w *lostTail) cutPower() {
	killAll(w.cluster)
	for _, m := range w.cluster.Members {
		if len(w.cluster.Members) > 1 {
			m.ExpireSession() // after a reboot, the broker would wait for that
		}
		simulateReboot(w.t, m)
		truncateLog(w.t, replicaDir(m, producerFirst, 0), 60, 100)
		truncateLog(w.t, replicaDir(m, readersFirst, 0), 60, 100)
	}
	startAll(w.cluster)
}

// killAll kills the brokers so that none of them notices the end of another.
func killAll(c *harness.Cluster) {
	for _, m := range c.Members {
		m.Pause()
	}
	for _, m := range c.Members {
		m.Kill()
	}
}

func startAll(c *harness.Cluster) {
	for _, m := range c.Members {
		m.Launch()
	}
	for _, m := range c.Members {
		m.Await()
	}
}

// check lets the readers read the old records, causes the outage, and checks what they read after it.
func (w *lostTail) check(outage func()) {
	t, rs := w.t, w.readers
	rs.admin = client(t, w.cluster.Addrs()) // the old one may remember a coordinator that has stopped
	rs.start(rs.all...)
	rs.await("have the old records", rs.all, func(r *reader) bool { return r.has["old-099"] })
	rs.await("have committed them", rs.all, func(r *reader) bool { return rs.storedOffset(r) == 100 })
	rs.stop(w.restarted...)
	rs.pause()
	outage()

	fresh := numbered("new", 0, 100)
	writeEach(t, w.cluster, producerFirst, 0, fresh...)
	writeEach(t, w.cluster, producerFirst, 1, "witness")
	writeEach(t, w.cluster, readersFirst, 1, "witness")
	rs.resume()
	rs.start(w.restarted...)
	rs.await("are back", rs.all, func(r *reader) bool { return r.has["witness"] })
	writeEach(t, w.cluster, readersFirst, 0, fresh...)
	rs.await("have the last record", rs.all, func(r *reader) bool { return r.has["new-099"] })

	want := slices.Concat(numbered("old", 0, 100), fresh)
	for _, r := range rs.all {
		got := slices.DeleteFunc(r.got, func(value string) bool { return value == "witness" })
		if r.client == "kafka-go" {
			// After a failed commit it joins again, and repeats what it has read since the last one. Here these are only new records.
			got = slices.Concat(got[:100], slices.Compact(slices.Sorted(slices.Values(got[100:]))))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has got %d records after the first 100, want the 100 new ones: %.80s…", r.group, len(got)-100, fmt.Sprint(got[min(100, len(got)):]))
		}
	}
}
