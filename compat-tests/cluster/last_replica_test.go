package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestLastReplica lets a replica that has lost records win the election, while a broker with all records is outside the ISR.
// All records must be there in the end.
func TestLastReplica(t *testing.T) {
	t.Parallel()
	t.Run("the last one returns with an empty disk", func(t *testing.T) {
		t.Parallel()
		w := startLastReplica(t, harness.ClusterOptions{})
		w.fill(1000, 2, 1, 2, 3)
		w.emptyDiskReturnsFirst()
	})
	for _, loss := range []tailLoss{afterReboot, belowCheckpoint} {
		for _, c := range []struct {
			name    string
			session time.Duration // after a reboot, a broker that was not evicted waits for the end of its session
			run     func(*lastReplicaWorld, tailLoss)
		}{
			{"the last one crashes", harness.SessionTimeout, (*lastReplicaWorld).lastOneCrashes},
			{"an evicted follower outlasts its leader", steadySession, (*lastReplicaWorld).evictedFollowerOutlastsLeader},
			{"only an evicted broker has all", 2 * harness.SessionTimeout, (*lastReplicaWorld).onlyEvictedBrokerHasAll},
		} {
			t.Run(c.name+" "+loss.name, func(t *testing.T) {
				t.Parallel()
				w := startLastReplica(t, harness.ClusterOptions{
					First: []int{3}, Session: c.session, Properties: []string{"replica.high.watermark.checkpoint.interval.ms=100"},
				})
				c.run(w, loss)
			})
		}
	}
}

// tailLoss is a way in which a broker can know that it may have lost the end of a log.
type tailLoss struct {
	name   string
	reboot bool // otherwise the stored high watermark shows the loss
}

var (
	afterReboot     = tailLoss{name: "with a reboot", reboot: true}
	belowCheckpoint = tailLoss{name: "with a checkpoint"}
)

func (w *lastReplicaWorld) emptyDiskReturnsFirst() {
	w.stop(3, 2, 1)
	wipe(w.t, w.cluster.Member(1).Options.Dirs...)
	w.start(1)
	w.awaitElection(1)
	w.start(2, 3)
	w.check()
}

func (w *lastReplicaWorld) lastOneCrashes(loss tailLoss) {
	w.fill(1000, 2, 1, 2, 3)
	w.stop(3, 2)
	w.loseHalf(loss, 1)
	w.start(1)
	w.awaitElection(1)
	w.start(2, 3)
	w.check()
}

// evictedFollowerOutlastsLeader uses that an eviction leaves two replicas in the ISR. The leader's restart then removes the leader.
func (w *lastReplicaWorld) evictedFollowerOutlastsLeader(loss tailLoss) {
	w.fill(90, 1, 1, 2)
	awaitMembers(w.t, w.cluster, 3)
	w.loseHalf(loss, 2)
	awaitEviction(w.t, w.cluster, 0)
	w.cluster.Member(1).Kill()
	w.start(1)
	w.start(2)
	w.check()
}

func (w *lastReplicaWorld) onlyEvictedBrokerHasAll(loss tailLoss) {
	w.fill(70, 2, 1, 2, 3)
	awaitMembers(w.t, w.cluster, 3)
	w.cluster.Member(3).Kill()
	awaitEviction(w.t, w.cluster, 0)
	w.await(1, "broker 3 has left the ISR", func(p kmsg.MetadataResponseTopicPartition) bool { return !slices.Contains(p.ISR, 3) })
	w.loseHalf(loss, 1, 2)
	w.start(1, 2)
	w.awaitElection(1, 2)
	w.start(3)
	w.check()
}

const lastReplicaTopic = "precious"

// lastReplicaWorld is a cluster with one partition.
type lastReplicaWorld struct {
	t       *testing.T
	cluster *harness.Cluster
	brokers []*kgo.Client
	records int // the number of acknowledged ones
}

func startLastReplica(t *testing.T, o harness.ClusterOptions) *lastReplicaWorld {
	c := harness.StartCluster(t, o)
	return &lastReplicaWorld{t: t, cluster: c, brokers: each(t, c)}
}

// fill creates the partition, and writes records in ten batches. The value of each record is its offset.
func (w *lastReplicaWorld) fill(records, minISR int, replicas ...int32) {
	w.t.Helper()
	producer := client(w.t, w.cluster.Addrs(), kgo.DisableIdempotentWrite())
	defer producer.Close()
	createAssigned(w.t, producer, lastReplicaTopic, [][]int32{replicas}, fmt.Sprint("min.insync.replicas=", minISR))
	w.awaitInSync()
	for range 10 {
		var batch []*kgo.Record
		for range records / 10 {
			batch = append(batch, &kgo.Record{Topic: lastReplicaTopic, Value: fmt.Append(nil, w.records)})
			w.records++
		}
		require(w.t, "produce", producer.ProduceSync(within(w.t, time.Minute), batch...).FirstErr())
	}
}

// stop stops brokers cleanly, one after the other.
func (w *lastReplicaWorld) stop(ids ...int) {
	w.t.Helper()
	for _, id := range ids {
		w.cluster.Member(id).Terminate(time.Minute)
	}
}

// start starts brokers together.
func (w *lastReplicaWorld) start(ids ...int) {
	w.t.Helper()
	for _, id := range ids {
		w.cluster.Member(id).Launch()
	}
	for _, id := range ids {
		w.cluster.Member(id).Await()
	}
}

// loseHalf kills brokers, and removes the second half of their logs.
func (w *lastReplicaWorld) loseHalf(loss tailLoss, ids ...int) {
	w.t.Helper()
	if !loss.reboot {
		for _, id := range ids {
			w.awaitCheckpoint(w.cluster.Member(id))
		}
	}
	for _, id := range ids {
		w.cluster.Member(id).Kill()
	}
	for _, id := range ids {
		m := w.cluster.Member(id)
		shorten(w.t, replicaDir(m, lastReplicaTopic, 0), 0.5)
		if loss.reboot {
			simulateReboot(w.t, m)
			require(w.t, "remove the checkpoint", os.RemoveAll(highWatermarksFile(m))) // only the reboot may raise the doubt
		}
	}
}

func highWatermarksFile(m *harness.Member) string {
	return filepath.Join(m.Options.Dirs[0], "replication-offset-checkpoint")
}

func (w *lastReplicaWorld) awaitCheckpoint(m *harness.Member) {
	w.t.Helper()
	upTo(time.Minute).Until(w.t, fmt.Sprintf("broker %d has stored the high watermark", m.ID), func() bool {
		stored, err := harness.ReadCheckpoint(highWatermarksFile(m))
		return err == nil && strings.Contains(string(stored), fmt.Sprintf("\n%s 0 %d\n", lastReplicaTopic, w.records))
	})
}

// await waits until a broker says something about the partition.
func (w *lastReplicaWorld) await(broker int, what string, is func(kmsg.MetadataResponseTopicPartition) bool) {
	w.t.Helper()
	upTo(2*time.Minute).Until(w.t, what, func() bool {
		m := describe(w.t.Context(), w.brokers[broker-1], lastReplicaTopic)
		return m != nil && slices.ContainsFunc(m.Topics[0].Partitions, is)
	})
}

// awaitElection waits until one of these brokers is the leader, and has decided whether it waits for the absent ones or serves clients.
func (w *lastReplicaWorld) awaitElection(ids ...int) {
	w.t.Helper()
	waits := func(id int) bool {
		return strings.Contains(w.cluster.Member(id).Output(), "a partition waits for other replicas")
	}
	admin := kadm.NewClient(w.brokers[ids[0]-1])
	upTo(2*time.Minute).Until(w.t, "a damaged replica is elected", func() bool {
		if slices.ContainsFunc(ids, waits) {
			return true
		}
		listed, err := admin.ListEndOffsets(within(w.t, 200*time.Millisecond), lastReplicaTopic)
		if err != nil || len(listed) == 0 {
			return false
		}
		return listed.Error() == nil || errors.Is(listed.Error(), kerr.OffsetNotAvailable) // it leads, but has no high watermark yet
	})
}

func (w *lastReplicaWorld) awaitInSync() {
	w.t.Helper()
	for _, m := range w.cluster.Members {
		w.await(m.ID, "all replicas are in sync", func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader > 0 && len(p.ISR) == len(p.Replicas)
		})
	}
}

// check writes one more record, so that the partition must serve clients again. Then it reads all records.
func (w *lastReplicaWorld) check() {
	w.t.Helper()
	w.awaitInSync()
	produce(w.t, client(w.t, w.cluster.Addrs(), kgo.DisableIdempotentWrite()), lastReplicaTopic, 1, 1)
	kept := 0
	for _, r := range readTopic(w.t, w.cluster, lastReplicaTopic, kgo.ReadUncommitted()) {
		if string(r.Value) == fmt.Sprint(r.Offset) {
			kept++
		}
	}
	if kept != w.records {
		w.t.Fatalf("only %d of %d records are left", kept, w.records)
	}
	w.t.Logf("all %d records are left", kept)
}
