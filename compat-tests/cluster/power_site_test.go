package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// poweredSite is a cluster whose hosts can all lose their power at once. Each host has a file system of its own. A single
// broker has the embedded ZooKeeper. Several brokers have an Apache ZooKeeper on a further host.
type poweredSite struct {
	t         *testing.T
	cluster   *harness.Cluster
	disks     []*harness.Disk
	zooKeeper *harness.ZooKeeperServer // nil if it is embedded
}

// startPoweredSite skips the test if this machine cannot mount file systems.
func startPoweredSite(t *testing.T, brokers int, properties ...string) *poweredSite {
	s := &poweredSite{t: t}
	for range brokers {
		s.disks = append(s.disks, harness.StartDisk(t, 2048))
	}
	o := harness.ClusterOptions{
		Brokers: brokers, Embedded: brokers == 1,
		Dirs: func(id int) []string { return []string{filepath.Join(s.disks[id-1].Dir, "data")} },
		Properties: memberProperties(brokers, slices.Concat([]string{
			fmt.Sprint("default.replication.factor=", brokers), "replica.fetch.backoff.ms=100", "transaction.state.log.num.partitions=2",
			fmt.Sprint("transaction.state.log.replication.factor=", brokers), fmt.Sprint("transaction.state.log.min.isr=", min(brokers, 2)),
		}, properties)...),
	}
	if !o.Embedded {
		disk := harness.StartDisk(t, 512)
		s.disks = append(s.disks, disk)
		s.zooKeeper = harness.StartZooKeeperIn(t, filepath.Join(disk.Dir, "data"), "-Dzookeeper.preAllocSize=1024")
		o.Own = harness.Ensemble{s.zooKeeper}
	}
	s.cluster = harness.StartCluster(t, o)
	awaitBrokers(t, s.cluster)
	return s
}

// sync makes all that was written so far survive.
func (s *poweredSite) sync() {
	for _, d := range s.disks {
		d.Sync()
	}
}

// writeBack syncs half of all segments, each at a random time of a period. So each replica keeps another part of its log.
func (s *poweredSite) writeBack(random *rand.Rand, period time.Duration) {
	type writeBack struct {
		segment string
		after   time.Duration
	}
	var plan []writeBack
	for _, m := range s.cluster.Members {
		for _, segment := range glob(s.t, m.Options.Dirs[0], "*", "*.log") {
			if random.IntN(2) == 0 {
				plan = append(plan, writeBack{segment: segment, after: time.Duration(random.Int64N(int64(period)))})
			}
		}
	}
	slices.SortFunc(plan, func(a, b writeBack) int { return cmp.Compare(a.after, b.after) })
	began := time.Now()
	for _, step := range plan {
		time.Sleep(time.Until(began.Add(step.after)))
		if err := syncFile(step.segment); !errors.Is(err, fs.ErrNotExist) { // the broker may have removed the segment
			require(s.t, "sync a segment", err)
		}
	}
	time.Sleep(time.Until(began.Add(period)))
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return file.Sync()
}

// cutPower ends all processes, and drops all that they have not synced.
func (s *poweredSite) cutPower() {
	s.t.Helper()
	for _, m := range s.cluster.Members {
		if m.Ended() {
			s.t.Fatalf("broker %d has ended by itself", m.ID)
		}
	}
	if s.zooKeeper != nil {
		s.zooKeeper.Pause()
	}
	killAll(s.cluster)
	if s.zooKeeper != nil {
		s.zooKeeper.Kill()
	}
	for _, d := range s.disks {
		d.LosePower()
	}
	for _, m := range s.cluster.Members {
		simulateReboot(s.t, m)
	}
}

// boots returns a function for each host that starts its process. It does not wait for a broker, which may need another host.
func (s *poweredSite) boots() (boots []func()) {
	if s.zooKeeper != nil {
		boots = append(boots, s.zooKeeper.Start)
	}
	for _, m := range s.cluster.Members {
		boots = append(boots, m.Launch)
	}
	return boots
}

func (s *poweredSite) awaitReady() {
	for _, m := range s.cluster.Members {
		m.Await()
	}
}
