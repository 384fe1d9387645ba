package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

const (
	movingBrokers = 4

	// moveRate limits the transfers of each broker, in bytes per second. Without it, hardly a fault would hit
	// a transfer.
	moveRate = "1500000"

	// moveLimit is the time limit of each step. It is long, because this test is not about speed: TestFaults
	// checks how soon other brokers lead.
	moveLimit = time.Minute
)

// TestMoves moves partitions all the time, between four brokers and between the two log directories of
// each, and elects preferred leaders. Meanwhile random faults of brokers and ZooKeeper happen, and
// producers write with acks=all. Some moves are replaced or cancelled. After each fault all moves must
// end, and then all replicas must be in sync. At the end the test checks the logs as TestFaults does. It
// also checks that each replica is in one log directory, and that no other broker has kept one.
//
// CLUSTER_FAULTS is the number of faults (default 2). CLUSTER_SEED repeats a run.
func TestMoves(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 2)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := &world{t: t, zookeeper: harness.StartEnsemble(t, 1), random: rand.New(rand.NewPCG(uint64(seed), 0))}
	dir := t.TempDir()
	dirs := func(id int) []string {
		return []string{filepath.Join(dir, fmt.Sprint(id), "a"), filepath.Join(dir, fmt.Sprint(id), "b")}
	}
	w.cluster = harness.StartCluster(t, harness.ClusterOptions{Brokers: movingBrokers, Dirs: dirs, Own: w.zookeeper, Properties: []string{
		"replica.lag.time.max.ms=3000", "log.segment.bytes=1000000", "log.segment.delete.delay.ms=100",
		"replication.quota.window.num=2", "alter.log.dirs.replication.quota.window.num=2", // so that a transfer cannot use the rate of the time before
	}})
	w.client = client(t, w.cluster.Addrs())
	for _, throttle := range []string{"replica.alter.log.dirs.io.max.bytes.per.second", "follower.replication.throttled.rate"} {
		alterBrokers(t, w.client, movingBrokers, throttle, text(moveRate))
	}
	for done := 0; done < faults; done += roundFaults {
		w.topic = fmt.Sprintf("moves-%d", done)
		w.roundOfMoves(done, min(done+roundFaults, faults), faults, dirs)
	}
	for _, m := range w.cluster.Members {
		m.Terminate(30 * time.Second)
	}
}

// roundOfMoves creates a topic and moves its partitions during the faults from number from up to number
// to. dirs returns a broker's log directories.
func (w *world) roundOfMoves(from, to, of int, dirs func(broker int) []string) {
	t := w.t
	t.Helper()
	create(t, w.client, w.topic, faultPartitions, 3, map[string]*string{"min.insync.replicas": text("2"), "follower.replication.throttled.replicas": text("*")})
	busy := startProducers(t, w.cluster, w.topic, time.Millisecond, slices.Repeat([]kgo.CompressionCodec{kgo.NoCompression()}, faultProducers)...)
	for n := from; n < to; n++ {
		f := w.pick()
		t.Logf("fault %d of %d, after %d records: %s", n+1, of, load.Acknowledged(busy.producers), f.name)
		stop := w.keepMoving(dirs)
		busy.rate.atFullSpeed(func() { time.Sleep(time.Duration(w.random.IntN(int(2 * time.Second)))) }) // the moves change leaders
		led := w.suffer(f, busy, moveLimit)
		moved := stop()
		took := timeUntil(t, moveLimit, "all moves have ended and all replicas are in sync", func() bool {
			return w.moves() == 0 && w.diskMoves() == 0 && busy.watch.settled()
		})
		t.Logf("  after its end leaders everywhere in %v; %s; the last move ended after %v", led.Round(time.Millisecond), moved, took.Round(time.Millisecond))
		busy.awaitProgress()
	}
	read := busy.end()
	for _, p := range w.describe().Topics[0].Partitions {
		w.checkMoved(p, int64(len(read[p.Partition])), dirs)
	}
}

// accepted counts the requests of keepMoving that brokers have accepted, by partition.
type accepted struct{ started, cancelled, disks, elected int }

func (a accepted) String() string {
	return fmt.Sprintf("%d moves between brokers, %d cancelled, %d between disks, %d leaders elected", a.started, a.cancelled, a.disks, a.elected)
}

// keepMoving moves random partitions, and elects preferred leaders, until stop is called. Requests may
// fail during faults.
func (w *world) keepMoving(dirs func(broker int) []string) (stop func() accepted) {
	random := rand.New(rand.NewPCG(w.random.Uint64(), 0))
	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan struct{})
	var a accepted
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			switch random.IntN(5) {
			case 0:
				a.elected += w.elect(ctx)
			case 1, 2:
				a.disks += w.moveBetweenDisks(ctx, random, dirs)
			default:
				started, cancelled := w.moveBetweenBrokers(ctx, random)
				a.started, a.cancelled = a.started+started, a.cancelled+cancelled
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Duration(random.IntN(500)) * time.Millisecond):
			}
		}
	}()
	return func() accepted {
		cancel()
		<-done
		return a
	}
}

// moveRequest is the time limit of a request of keepMoving.
const moveRequest = 5 * time.Second

// moveBetweenBrokers gives about half of the partitions two or three random replicas, or cancels their
// moves.
func (w *world) moveBetweenBrokers(ctx context.Context, random *rand.Rand) (started, cancelled int) {
	ctx, end := context.WithTimeout(ctx, moveRequest)
	defer end()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: w.topic}
	for p := range int32(faultPartitions) {
		move := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p}
		if random.IntN(5) > 0 {
			for _, i := range random.Perm(movingBrokers)[:2+random.IntN(2)] {
				move.Replicas = append(move.Replicas, int32(i+1))
			}
		}
		if random.IntN(2) == 0 {
			topic.Partitions = append(topic.Partitions, move)
		}
	}
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, w.client)
	if err != nil || len(resp.Topics) == 0 {
		return 0, 0
	}
	for _, p := range resp.Topics[0].Partitions {
		at := slices.IndexFunc(topic.Partitions, func(m kmsg.AlterPartitionAssignmentsRequestTopicPartition) bool { return m.Partition == p.Partition })
		switch {
		case p.ErrorCode != 0:
		case topic.Partitions[at].Replicas == nil:
			cancelled++
		default:
			started++
		}
	}
	return started, cancelled
}

// moveBetweenDisks asks a random broker to have about half of the partitions in random log directories. If
// a partition moves and this is its old directory, the request cancels the move.
func (w *world) moveBetweenDisks(ctx context.Context, random *rand.Rand, dirs func(broker int) []string) (started int) {
	ctx, end := context.WithTimeout(ctx, moveRequest)
	defer end()
	broker := 1 + random.IntN(movingBrokers)
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	for _, dir := range dirs(broker) {
		req.Dirs = append(req.Dirs, kmsg.AlterReplicaLogDirsRequestDir{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: w.topic}}})
	}
	for p := range int32(faultPartitions) {
		to := &req.Dirs[random.IntN(len(req.Dirs))].Topics[0]
		if random.IntN(2) == 0 {
			to.Partitions = append(to.Partitions, p)
		}
	}
	resp, err := w.client.Broker(broker).Request(ctx, req)
	if err != nil {
		return 0
	}
	for _, t := range resp.(*kmsg.AlterReplicaLogDirsResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				started++
			}
		}
	}
	return started
}

// elect elects the preferred leaders of all partitions.
func (w *world) elect(ctx context.Context) (elected int) {
	ctx, end := context.WithTimeout(ctx, moveRequest)
	defer end()
	var all kadm.TopicsSet
	for p := range int32(faultPartitions) {
		all.Add(w.topic, p)
	}
	results, err := kadm.NewClient(w.client).ElectLeaders(ctx, kadm.ElectPreferredReplica, all)
	if err != nil {
		return 0
	}
	for _, r := range results[w.topic] {
		if r.Err == nil {
			elected++
		}
	}
	return elected
}

// moves returns the number of moves between brokers in progress, or −1 if the controller does not answer.
func (w *world) moves() (n int) {
	ctx, cancel := context.WithTimeout(w.t.Context(), moveRequest)
	defer cancel()
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, w.client)
	if err != nil || resp.ErrorCode != 0 {
		return -1
	}
	for _, t := range resp.Topics {
		n += len(t.Partitions)
	}
	return n
}

// diskMoves returns the number of moves between log directories in progress, or −1 if a broker does not
// answer.
func (w *world) diskMoves() (n int) {
	ctx, cancel := context.WithTimeout(w.t.Context(), moveRequest)
	defer cancel()
	for _, m := range w.cluster.Members {
		dirs, err := kadm.NewClient(w.client).DescribeBrokerLogDirs(ctx, int32(m.ID), nil)
		if err != nil || dirs.Error() != nil {
			return -1
		}
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if p.IsFuture {
				n++
			}
		})
	}
	return n
}

// settled reports whether all brokers see all replicas in sync, however many there are.
func (w *watch) settled() bool {
	return w.everywhere(0, func(p *kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && len(p.ISR) == len(p.Replicas)
	})
}

// checkMoved compares the replicas of a partition. It also checks that each of them is in one log directory
// and that no other broker has one.
func (w *world) checkMoved(p kmsg.MetadataResponseTopicPartition, end int64, dirs func(broker int) []string) {
	var first []byte
	for _, m := range w.cluster.Members {
		found := logsOf(fmt.Sprintf("%s-%d", w.topic, p.Partition), dirs(m.ID))
		if !slices.Contains(p.Replicas, int32(m.ID)) {
			if len(found) > 0 {
				w.t.Errorf("broker %d has partition %d, which is on the brokers %v: %v", m.ID, p.Partition, p.Replicas, found)
			}
			continue
		}
		if len(found) != 1 {
			w.t.Errorf("broker %d has partition %d in %v, want one directory", m.ID, p.Partition, found)
			continue
		}
		batches, err := batchesBetween(found[0], 0, end)
		if err != nil {
			w.t.Errorf("partition %d on broker %d: %v", p.Partition, m.ID, err)
			continue
		}
		if first == nil {
			first = batches
		} else if at, same := differ(first, batches); !same {
			w.t.Errorf("partition %d: the replicas differ from offset %d on", p.Partition, at)
		}
	}
}

// logsOf returns the logs of a partition in some log directories: those in use, and those that moves have
// left.
func logsOf(partition string, dirs []string) (found []string) {
	for _, dir := range dirs {
		if live := filepath.Join(dir, partition); exists(live) {
			found = append(found, live)
		}
		future, _ := filepath.Glob(filepath.Join(dir, partition+".*-future"))
		found = append(found, future...)
	}
	return found
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
