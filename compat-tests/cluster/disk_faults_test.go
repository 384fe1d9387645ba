package cluster

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// diskRoundFaults is the number of faults of each cluster. It is limited because the test reads all records after each fault.
const diskRoundFaults = 10

// TestDiskFaults wipes or shortens the disk of one broker under load, also while the others are stopped, killed or cut
// off. The brokers return in any order. An acknowledged record or committed offset may be gone only if no disk had it
// after the damage. In the end, every replica must have all the others. No offset may be acknowledged twice.
//
// CLUSTER_FAULTS is the number of faults (default 3). CLUSTER_SEED repeats a run. Each round has its own cluster and
// its own random numbers, so -run can select one.
func TestDiskFaults(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 3)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	for done := 0; done < faults; done += diskRoundFaults {
		t.Run(fmt.Sprint("from ", done+1), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(uint64(seed), uint64(done)))
			w := startDiskWorld(t, 1+random.IntN(2))
			for n := done; n < min(done+diskRoundFaults, faults); n++ {
				w.logf("fault %d of %d", n+1, faults)
				w.suffer(planDiskFault(random))
			}
			w.checkDisks()
		})
	}
}

// diskWorld is a cluster of three brokers with two log directories each.
type diskWorld struct {
	t       *testing.T
	cluster *harness.Cluster
	brokers []*kgo.Client
	load    *diskLoad
}

// startDiskWorld takes min.insync.replicas of the committed offsets.
func startDiskWorld(t *testing.T, minISR int) *diskWorld {
	t.Logf("%s has min.insync.replicas=%d", offsetsTopic, minISR)
	root := t.TempDir()
	c := harness.StartCluster(t, harness.ClusterOptions{
		Dirs: func(id int) []string {
			return []string{filepath.Join(root, fmt.Sprint(id, "a")), filepath.Join(root, fmt.Sprint(id, "b"))}
		},
		Properties: []string{
			fmt.Sprint("min.insync.replicas=", minISR), fmt.Sprint("offsets.topic.num.partitions=", faultPartitions),
			"offsets.topic.replication.factor=3", "replica.lag.time.max.ms=3000",
		},
	})
	w := &diskWorld{t: t, cluster: c, brokers: each(t, c), load: startDiskLoad(t, c)}
	w.awaitHealthy()
	return w
}

// logf adds the time, which the logs of the brokers also have.
func (w *diskWorld) logf(format string, args ...any) {
	w.t.Helper()
	w.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (w *diskWorld) suffer(f diskFault) {
	running := slices.Clone(w.cluster.Members)
	for _, failure := range f.failures {
		m := w.cluster.Member(failure.broker)
		w.logf("  broker %d %s", m.ID, failure.how.name)
		failure.how.cause(w.t, m)
		running = slices.DeleteFunc(running, func(other *harness.Member) bool { return other == m })
		if failure.noticed && len(running) > 0 {
			w.awaitUnregistered(m, running)
		}
		time.Sleep(failure.pause)
	}
	destroyed := w.damage(f)
	for _, r := range f.returns {
		w.bringBack(r)
	}
	for _, m := range w.cluster.Members {
		m.Await()
	}
	w.awaitHealthy()
	excused, lost := w.load.book.audit(destroyed, w.load.read)
	if len(lost) > 0 {
		w.t.Errorf("%d acknowledged records are gone or changed, although a disk had them:%v", len(lost), lost)
	}
	w.logf("  %d acknowledged records are there, and %d were only on the damaged disk", len(w.load.book.acknowledged()), len(excused))
}

// damage damages the victim's disk. It returns the records that no disk has any more.
func (w *diskWorld) damage(f diskFault) (destroyed recordSet) {
	victim := w.cluster.Member(f.victim)
	victim.Kill() // it still runs if it was cut off
	before := recordsOnDisks(w.t, w.load.topics, victim)
	f.damage.cause(w.t, victim, replicaDirs(w.t, victim, w.load.topics...), rand.New(rand.NewPCG(f.seed, 0)))
	w.logf("  on broker %d, %s", victim.ID, f.damage.name)
	return before.without(recordsOnDisks(w.t, w.load.topics, w.cluster.Members...))
}

func (w *diskWorld) bringBack(r plannedReturn) {
	m := w.cluster.Member(r.broker)
	w.logf("  broker %d returns", m.ID)
	m.Heal()
	if m.Ended() {
		m.Launch()
	}
	if r.ready {
		m.Await()
	}
	time.Sleep(r.pause)
	if r.again != nil {
		w.logf("  broker %d %s, and returns", m.ID, r.again.name)
		r.again.cause(w.t, m)
		m.Start()
	}
}

// awaitUnregistered waits until one of the running brokers knows that a broker is gone.
func (w *diskWorld) awaitUnregistered(gone *harness.Member, running []*harness.Member) {
	w.t.Helper()
	upTo(2*time.Minute).Until(w.t, fmt.Sprintf("the registration of broker %d ends", gone.ID), func() bool {
		return slices.ContainsFunc(running, func(m *harness.Member) bool {
			told := describe(w.t.Context(), w.brokers[m.ID-1], committedTopic)
			return told != nil && !slices.ContainsFunc(told.Brokers, func(b kmsg.MetadataResponseBroker) bool { return int(b.NodeID) == gone.ID })
		})
	})
}

// awaitHealthy waits until each partition acknowledges writes, and all brokers see all replicas in sync.
func (w *diskWorld) awaitHealthy() {
	w.t.Helper()
	w.load.awaitProgress()
	slowPoller.UntilNil(w.t, "all replicas are in sync", func() error {
		for i, b := range w.brokers {
			told := describe(w.t.Context(), b, w.load.topics...)
			if told == nil {
				return fmt.Errorf("broker %d does not respond", i+1)
			}
			for _, topic := range told.Topics {
				for _, p := range topic.Partitions {
					if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
						return fmt.Errorf("broker %d says that %s-%d has leader %d and ISR %v", i+1, *topic.Topic, p.Partition, p.Leader, p.ISR)
					}
				}
			}
		}
		return nil
	})
}

// checkDisks ends the load, and waits until each replica has all acknowledged records.
func (w *diskWorld) checkDisks() {
	w.load.stop()
	for _, m := range w.cluster.Members {
		acked := w.load.book.acknowledged()
		for r := range acked {
			if !slices.Contains(w.load.replicas[r.log], int32(m.ID)) {
				delete(acked, r)
			}
		}
		slowPoller.UntilNil(w.t, fmt.Sprintf("broker %d has all records on its disk", m.ID), func() error {
			if lacking := acked.without(recordsOnDisks(w.t, w.load.topics, m)); len(lacking) > 0 {
				return fmt.Errorf("it lacks:%v", lacking)
			}
			return nil
		})
	}
}
