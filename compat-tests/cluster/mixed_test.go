package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// ourBroker is the id of our broker in a mixed cluster. The others are Kafka's.
const ourBroker = 3

// mixedSession is the timeout of ZooKeeper sessions. With a shorter one, Kafka could lose its session
// during the start on a busy machine, and stop.
const mixedSession = 2 * harness.SessionTimeout

// mixedCodecs are all codecs for records.
var mixedCodecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

// TestMixed tests a cluster of two Kafka 3.9.2 and one broker of ours, once with each kind as the first
// controller. Topics have three replicas, and two must be in sync.
//
// The test creates topics, produces with every codec, deletes records, changes configurations, adds
// partitions, deletes topics, commits offsets and reads from the nearest replica. Then it stops and kills brokers under load, and starts
// them again. At the end every acknowledged record must be there once, in order, at its offset. All
// replicas must have the same bytes and the same leader epochs. The test logs how long Kafka's brokers
// take, but has no limits for them.
//
// CLUSTER_ENDS sets how often a broker ends [4]. CLUSTER_SEED repeats a run.
func TestMixed(t *testing.T) {
	count := harness.FromEnvironment(t, "CLUSTER_ENDS", 4)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	for _, tt := range []struct {
		name  string
		first []int // the brokers that start first; one of them becomes the controller
		ends  []end
	}{
		{"Kafka is controller", []int{1, 2}, []end{{ours, stopped}, {ours, bounced}, {ours, killed}, {kafkas, killed}}},
		{"ours is controller", []int{ourBroker}, []end{{kafkas, stopped}, {kafkas, killed}, {ours, bounced}, {ours, killed}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := startMixed(t, tt.first, mixedSession)
			m.codecs()
			m.trim()
			m.configure()
			m.expand()
			m.remove()
			m.commit()
			m.nearest()
			m.nearestCommitted()
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			for len(tt.ends) < count {
				tt.ends = append(tt.ends, end{anyBroker, random.IntN(bounced + 1)})
			}
			n := 0
			for some := range slices.Chunk(tt.ends[:count], roundFaults) {
				m.underLoad(fmt.Sprintf("loaded-%d", n), some, random)
				n++
			}
			m.checkTrimmed()
			for _, b := range m.cluster.Members {
				b.Terminate(60 * time.Second)
			}
		})
	}
}

// mixed is a cluster of Kafka's brokers and ours.
type mixed struct {
	t       *testing.T
	cluster *harness.Cluster
	client  *kgo.Client
	admin   *kadm.Client
}

func startMixed(t *testing.T, first []int, session time.Duration, properties ...string) *mixed {
	c := harness.StartCluster(t, harness.ClusterOptions{Kafka: []int{1, 2}, First: first, Session: session, Racks: true, Properties: append([]string{
		"min.insync.replicas=2", "auto.leader.rebalance.enable=false", "log.segment.bytes=1000000", "log.segment.delete.delay.ms=500",
		"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1000", "offsets.topic.num.partitions=6", "offsets.topic.replication.factor=3",
		"transaction.state.log.num.partitions=3",
	}, properties...)})
	m := &mixed{t: t, cluster: c, client: client(t, c.Addrs())}
	m.admin = kadm.NewClient(m.client)
	for _, b := range each(t, c) {
		upTo(time.Minute).Until(t, "every broker knows all three and the controller", func() bool {
			told := describe(t.Context(), b, "none")
			return told != nil && len(told.Brokers) == 3 && slices.Contains(first, int(told.ControllerID))
		})
	}
	return m
}

// codecs produces with every codec, with and without idempotence.
func (m *mixed) codecs() {
	m.t.Helper()
	const topic, partitions, records = "codecs", 3, 60
	create(m.t, m.client, topic, partitions, 3, map[string]*string{"retention.ms": text("-1")}) // because the records have old timestamps
	n := 0
	for _, codec := range mixedCodecs {
		for _, more := range [][]kgo.Opt{nil, {kgo.DisableIdempotentWrite()}} {
			c := client(m.t, m.cluster.Addrs(), append(more, kgo.ProducerBatchCompression(codec))...)
			var batch []*kgo.Record
			for range partitions * records {
				r := harness.MakeRecord(n)
				batch = append(batch, &kgo.Record{Topic: topic, Partition: int32(n % partitions), Key: r.Key, Value: r.Value, Timestamp: time.UnixMilli(r.Timestamp)})
				n++
			}
			if err := c.ProduceSync(within(m.t, time.Minute), batch...).FirstErr(); err != nil {
				m.t.Fatal(err)
			}
		}
	}
	all := readAll(m.t, m.cluster, topic)
	for p, records := range all {
		for i, r := range records {
			if want := harness.MakeRecord(i*partitions + p); string(r.Value) != string(want.Value) || string(r.Key) != string(want.Key) {
				m.t.Fatalf("%s-%d: record %d is %s = %s, want %s = %s", topic, p, i, r.Key, r.Value, want.Key, want.Value)
			}
		}
	}
	m.sameReplicas(topic)
}

// sameReplicas compares the records and leader epochs of all replicas, up to the present end of the
// topic.
func (m *mixed) sameReplicas(topic string) {
	m.t.Helper()
	starts, err := m.admin.ListStartOffsets(within(m.t, time.Minute), topic)
	if err != nil {
		m.t.Fatal(err)
	}
	for p, end := range ends(m.t, m.client, topic) {
		start, _ := starts.Lookup(topic, p)
		checkPartition(m.t, m.cluster, topic, int(p), start.Offset, end)
		var epochs [3]string
		read := func() bool {
			for i, b := range m.cluster.Members {
				content, err := os.ReadFile(filepath.Join(replicaDir(b, topic, int(p)), "leader-epoch-checkpoint"))
				if err != nil {
					m.t.Fatal(err)
				}
				epochs[i] = string(content)
			}
			return epochs[0] == epochs[1] && epochs[1] == epochs[2]
		}
		// Brokers write these files in the background.
		if !upTo(5 * time.Second).Reaches(read) {
			m.t.Errorf("%s-%d: the replicas have different leader-epoch-checkpoints: %q", topic, p, epochs)
		}
	}
}

const (
	trimmed, trimmedPartitions = "trimmed", 3
	trimmedTo                  = 20
)

// trim deletes records. The response comes when all replicas have deleted them.
func (m *mixed) trim() {
	m.t.Helper()
	create(m.t, m.client, trimmed, trimmedPartitions, 3, nil)
	produce(m.t, m.client, trimmed, trimmedPartitions, 2*trimmedTo)
	to := kadm.Offsets{}
	for p := range int32(trimmedPartitions) {
		to.AddOffset(trimmed, p, trimmedTo, -1)
	}
	deleted, err := m.admin.DeleteRecords(within(m.t, 10*time.Second), to)
	if err == nil {
		err = deleted.Error()
	}
	if err != nil {
		m.t.Fatalf("delete records: %v", err)
	}
	deleted.Each(func(d kadm.DeleteRecordsResponse) {
		if d.LowWatermark != trimmedTo {
			m.t.Errorf("partition %d starts at %d, want %d", d.Partition, d.LowWatermark, trimmedTo)
		}
	})
}

// checkTrimmed checks that the records are still deleted, with other leaders.
func (m *mixed) checkTrimmed() {
	m.t.Helper()
	starts, err := m.admin.ListStartOffsets(within(m.t, time.Minute), trimmed)
	if err != nil {
		m.t.Fatal(err)
	}
	starts.Each(func(o kadm.ListedOffset) {
		if o.Err != nil || o.Offset != trimmedTo {
			m.t.Errorf("%s-%d starts at %d, error %v; want %d", trimmed, o.Partition, o.Offset, o.Err, trimmedTo)
		}
	})
	produce(m.t, m.client, trimmed, trimmedPartitions, 1) // so that all replicas get the leader epoch
	m.sameReplicas(trimmed)
}

// configure changes two limits of a topic. Every leader must refuse batches that are too large, and all
// replicas must delete old segments.
func (m *mixed) configure() {
	m.t.Helper()
	const topic, partitions = "configured", 3
	create(m.t, m.client, topic, partitions, 3, map[string]*string{"segment.bytes": text("20000")})
	c := client(m.t, m.cluster.Addrs(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	send := func(p int32, size int) error {
		return c.ProduceSync(within(m.t, time.Minute), &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, size)}).FirstErr()
	}
	for p := range int32(partitions) {
		for range 10 {
			if err := send(p, 9000); err != nil {
				m.t.Fatal(err)
			}
		}
	}
	m.set(topic, "max.message.bytes", "1000")
	m.set(topic, "retention.bytes", "1")
	for p := range int32(partitions) {
		upTo(time.Minute).Until(m.t, "the leader refuses large batches", func() bool {
			return errors.Is(send(p, 2000), kerr.MessageTooLarge)
		})
	}
	for p := range partitions {
		for _, b := range m.cluster.Members {
			upTo(20*time.Second).Until(m.t, fmt.Sprintf("broker %d keeps only the newest segment of partition %d", b.ID, p), func() bool {
				segments, err := filepath.Glob(filepath.Join(replicaDir(b, topic, p), "*.log"))
				return err == nil && len(segments) == 1 && filepath.Base(segments[0]) != "00000000000000000000.log"
			})
		}
	}
	m.sameReplicas(topic)
}

// set changes the configuration of a topic.
func (m *mixed) set(topic, key, value string) {
	m.t.Helper()
	altered, err := m.admin.AlterTopicConfigs(within(m.t, time.Minute), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}}, topic)
	if err != nil || altered[0].Err != nil {
		m.t.Fatalf("setting %s=%s: error %v, response %+v", key, value, err, altered)
	}
}

// expand adds partitions to a topic.
func (m *mixed) expand() {
	m.t.Helper()
	const topic, before, after = "expanded", 2, 6
	create(m.t, m.client, topic, before, 3, nil)
	produce(m.t, m.client, topic, before, 10)
	if _, err := m.admin.UpdatePartitions(within(m.t, time.Minute), after, topic); err != nil {
		m.t.Fatal(err)
	}
	for _, b := range each(m.t, m.cluster) {
		upTo(time.Minute).Until(m.t, "every broker knows the new partitions", func() bool {
			told := describe(m.t.Context(), b, topic)
			return told != nil && len(told.Topics[0].Partitions) == after
		})
	}
	produce(m.t, client(m.t, m.cluster.Addrs()), topic, after, 10)
	m.sameReplicas(topic)
}

// remove deletes a topic and creates another one with the same name. The new topic must not have the old
// records.
func (m *mixed) remove() {
	m.t.Helper()
	const topic, partitions = "removed", 3
	for _, n := range []int{10, 5} {
		// The name stays taken until the controller has removed the znodes of the old topic, and create ignores that.
		upTo(time.Minute).Until(m.t, "the topic exists", func() bool {
			create(m.t, m.client, topic, partitions, 3, nil)
			topics, err := m.admin.ListTopics(within(m.t, time.Minute))
			return err == nil && topics.Has(topic)
		})
		c := client(m.t, m.cluster.Addrs())
		produce(m.t, c, topic, partitions, n)
		m.sameReplicas(topic)
		for p, end := range ends(m.t, c, topic) {
			if end != int64(n) {
				m.t.Errorf("%s-%d ends at %d, want %d", topic, p, end, n)
			}
		}
		if gone, err := m.admin.DeleteTopic(within(m.t, time.Minute), topic); err != nil || gone.Err != nil {
			m.t.Fatalf("deletion of the topic: errors %v and %v", err, gone.Err)
		}
		upTo(20*time.Second).Until(m.t, "no broker has the topic any more", func() bool {
			for _, b := range m.cluster.Members {
				left, err := filepath.Glob(filepath.Join(b.Options.Dirs[0], topic+"*"))
				if err != nil {
					m.t.Fatal(err)
				}
				if len(left) > 0 {
					return false
				}
			}
			topics, err := m.admin.ListTopics(within(m.t, time.Minute))
			return err == nil && !topics.Has(topic)
		})
	}
}

// commit commits offsets of many groups and reads them back. Before it returns offsets, our broker asks
// the in-sync replicas, here Kafka's brokers, whether it is still the coordinator.
func (m *mixed) commit() {
	m.t.Helper()
	const topic, groups = "committed", 30
	create(m.t, m.client, topic, 1, 3, nil)
	for _, b := range each(m.t, m.cluster) {
		upTo(time.Minute).Until(m.t, "every broker knows the topic", func() bool {
			told := describe(m.t.Context(), b, topic)
			return told != nil && told.Topics[0].ErrorCode == 0 && len(told.Topics[0].Partitions) == 1
		})
	}
	names := make([]string, groups)
	for i := range names {
		names[i] = fmt.Sprint("group-", i)
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, int64(i), -1)
		if err := m.admin.CommitAllOffsets(within(m.t, time.Minute), names[i], offsets); err != nil {
			m.t.Fatalf("commit of %s: %v", names[i], err)
		}
	}
	by := map[int32]int{}
	coordinators := m.admin.FindGroupCoordinators(within(m.t, time.Minute), names...)
	for i, name := range names {
		at := coordinators[name]
		by[at.NodeID]++
		found, err := m.admin.FetchOffsets(within(m.t, time.Minute), name)
		if err == nil {
			err = found.Error()
		}
		if o, _ := found.Lookup(topic, 0); err != nil || at.Err != nil || o.At != int64(i) {
			m.t.Errorf("%s, coordinated by broker %d (error %v), has committed offset %d, error %v; want %d", name, at.NodeID, at.Err, o.At, err, i)
		}
	}
	if len(by) != 3 {
		m.t.Errorf("groups by coordinator %v, want some for each broker", by)
	}
	described, err := m.admin.ListTopics(within(m.t, time.Minute), offsetsTopic)
	if err != nil {
		m.t.Fatal(err)
	}
	for _, p := range described[offsetsTopic].Partitions {
		if len(p.ISR) != 3 {
			m.t.Errorf("%s-%d has the ISR %v, want three brokers", offsetsTopic, p.Partition, p.ISR)
		}
	}
}

// end describes how one broker ends.
type end struct{ whose, how int }

const ( // which broker
	ours      = iota
	kafkas    // one of Kafka's that is not the controller
	anyBroker // any broker, also the controller
)

const ( // how
	stopped = iota // SIGTERM
	killed         // SIGKILL
	bounced        // SIGKILL; our broker starts again before its session ends, while Kafka's has to wait for that
)

// controller returns the id of the controller that broker 1 reports.
func (m *mixed) controller() (id int) {
	m.t.Helper()
	upTo(time.Minute).Until(m.t, "broker 1 knows a controller", func() bool {
		id = controllerOf(m.t, m.client)
		return id > 0
	})
	return id
}

// broker chooses the broker that is to end.
func (m *mixed) broker(whose int, random *rand.Rand) *harness.Member {
	switch whose {
	case ours:
		return m.cluster.Member(ourBroker)
	case kafkas:
		if m.controller() == 1 {
			return m.cluster.Member(2)
		}
		return m.cluster.Member(1)
	}
	return m.cluster.Member(1 + random.IntN(3))
}

// underLoad ends brokers while producers are busy. Each broker leads partitions when it ends, starts
// again, and gets its leaderships back.
func (m *mixed) underLoad(topic string, all []end, random *rand.Rand) {
	t, c := m.t, m.cluster
	t.Helper()
	create(t, m.client, topic, faultPartitions, 3, nil)
	busy := startProducers(t, c, topic, 2*time.Millisecond, mixedCodecs...)
	watch := busy.watch
	for _, e := range all {
		b := m.broker(e.whose, random)
		t.Logf("ending broker %d; the controller is %d", b.ID, m.controller())
		if !watch.ledBy(b.ID) {
			t.Errorf("broker %d leads no partition", b.ID)
		}
		backAtOnce := e.how == bounced && b.ID == ourBroker
		busy.rate.atFullSpeed(func() {
			began := time.Now()
			if e.how == stopped {
				b.Terminate(30 * time.Second)
				t.Logf("  it stopped in %v", time.Since(began).Round(time.Millisecond))
				if said := "handed over all leaderships to other brokers"; b.ID == ourBroker && !strings.Contains(b.Output(), said) {
					t.Errorf("our broker did not log %q:\n%s", said, b.Tail(20))
				}
			} else {
				b.Kill()
			}
			if backAtOnce {
				b.Start()
				return
			}
			led := timeUntil(t, time.Minute, "every partition has another leader", func() bool { return watch.allLed(b.ID) })
			t.Logf("  all partitions had another leader after %v", led.Round(time.Millisecond))
		})
		if !backAtOnce {
			busy.awaitProgress()
			upTo(time.Minute).Until(t, "the broker is no longer registered", func() bool { return watch.unregistered(b.ID) })
			b.Start()
		}
		synced := timeUntil(t, time.Minute, "all replicas are in sync again", watch.allInSync)
		busy.rate.atFullSpeed(func() {
			moved := timeUntil(t, time.Minute, "the preferred replicas lead", func() bool {
				return m.electPreferred() && watch.preferredLead()
			})
			t.Logf("  after the restart it was in sync after %v, and led again %v later", synced.Round(time.Millisecond), moved.Round(time.Millisecond))
		})
		busy.awaitProgress()
	}
	busy.end()
	m.sameReplicas(topic)
}

// electPreferred makes the preferred replicas leaders of all partitions. It returns false if some of them
// are not in sync yet.
func (m *mixed) electPreferred() bool {
	m.t.Helper()
	elected, err := m.admin.ElectLeaders(within(m.t, time.Minute), kadm.ElectPreferredReplica, nil)
	if err != nil {
		m.t.Fatalf("elect leaders: %v", err)
	}
	all := true
	for topic, partitions := range elected {
		for p, r := range partitions {
			switch {
			case errors.Is(r.Err, kerr.PreferredLeaderNotAvailable):
				all = false
			case r.Err != nil && !errors.Is(r.Err, kerr.ElectionNotNeeded):
				m.t.Errorf("election of a leader for %s-%d: error %v %s", topic, p, r.Err, r.ErrMessage)
			}
		}
	}
	return all
}
