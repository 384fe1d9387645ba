package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestFalseAlarms strains clusters with the default times of fail-over. No broker may be evicted or fence itself, and no record may
// be lost. Each case has a new cluster, because brokers that have seen delays are more patient.
//
// CLUSTER_SECONDS is the length of each case (default 10). Only scripts/torture runs this test.
func TestFalseAlarms(t *testing.T) {
	length := time.Duration(harness.FromEnvironment(t, "CLUSTER_SECONDS", 10)) * time.Second
	for _, tt := range []struct {
		name   string
		strain func(*strainedWorld)
		disks  bool
	}{
		{name: "full load", strain: func(w *strainedWorld) { w.flood(length) }},
		{name: "CPU quota", strain: (*strainedWorld).limitOneBroker},
		{name: "pauses", strain: (*strainedWorld).pause},
		{name: "slow ZooKeeper", strain: (*strainedWorld).slowZooKeeper},
		{name: "slow disk", strain: (*strainedWorld).slowDisks, disks: true},
		{name: "50 ms between brokers", strain: (*strainedWorld).slowNetwork},
		{name: "clock jumps", strain: (*strainedWorld).shiftClocks},
		{name: "rolling restart", strain: (*strainedWorld).restart},
		{name: "overload", strain: (*strainedWorld).overload},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := harness.ClusterOptions{Session: steadySession, DefaultTimes: true, Properties: []string{
				"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1000", "log.segment.delete.delay.ms=0",
			}}
			var disks []*harness.Disk
			if tt.disks {
				disks = []*harness.Disk{harness.StartDisk(t, 1024), harness.StartDisk(t, 1024), harness.StartDisk(t, 1024)}
				o.Dirs = func(id int) []string { return []string{filepath.Join(disks[id-1].Dir, "data")} }
			}
			w := &strainedWorld{startEvictionWorld(t, o), length}
			w.disks = disks
			tt.strain(w)
			w.finish()
			if f := w.cluster.Failover(); f.Count > 0 {
				t.Errorf("%d evictions: %+v", f.Count, f.Evictions)
			}
			for _, m := range w.cluster.Members {
				w.checkNeverFenced(m)
			}
		})
	}
}

// strainedWorld is a cluster of TestFalseAlarms.
type strainedWorld struct {
	*evictionWorld
	length time.Duration
}

func (w *strainedWorld) checkNeverFenced(m *harness.Member) {
	if strings.Contains(m.Output(), "this broker serves no clients") {
		w.t.Errorf("broker %d has fenced itself", m.ID)
	}
	if n := strings.Count(m.Output(), "the probes to a broker fail"); n > 0 {
		w.t.Logf("broker %d has suspected another one %d times", m.ID, n)
	}
}

// inTurn calls step for one broker after the other, in whole rounds, until the time is over.
func (w *strainedWorld) inTurn(step func(*harness.Member)) {
	for end := time.Now().Add(w.length); time.Now().Before(end); {
		for _, m := range w.cluster.Members {
			step(m)
		}
	}
}

// flood produces and consumes as fast as the cluster can. It returns the number of acknowledged records.
func (w *strainedWorld) flood(length time.Duration) int64 {
	const topic, clients = "flood", 8
	create(w.t, w.client, topic, faultPartitions, 3, map[string]*string{
		"min.insync.replicas": text("2"), "segment.bytes": text("20000000"), "retention.bytes": text("20000000"),
	})
	var all []*kgo.Client
	for i := range int32(clients) {
		c := client(w.t, w.cluster.Addrs(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10),
			kgo.MaxBufferedRecords(500), kgo.ProducerLinger(0),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {i % faultPartitions: kgo.NewOffset().AtEnd()}}))
		defer c.Close()
		produce(w.t, c, topic, faultPartitions, 1) // it connects before the time runs
		all = append(all, c)
	}
	ctx, value := within(w.t, length), make([]byte, 1000)
	var acknowledged atomic.Int64
	count := func(_ *kgo.Record, err error) {
		if err == nil {
			acknowledged.Add(1)
		}
	}
	var running sync.WaitGroup
	for _, c := range all {
		running.Go(func() {
			for n := int32(0); ctx.Err() == nil; n = (n + 1) % faultPartitions {
				c.Produce(ctx, &kgo.Record{Topic: topic, Partition: n, Value: value}, count)
			}
		})
		running.Go(func() {
			for ctx.Err() == nil {
				c.PollFetches(ctx)
			}
		})
	}
	running.Wait()
	n := acknowledged.Load()
	if w.t.Logf("%d records of 1 kB in %v", n, length); n == 0 {
		w.t.Error("the cluster has acknowledged no record")
	}
	return n
}

// smallQuota is a limit of "100m" in Kubernetes, in percent of a core.
const smallQuota = 10

func (w *strainedWorld) limitOneBroker() {
	harness.LimitCPU(w.t, w.cluster.Member(2).Process, smallQuota)
	w.flood(w.length)
}

func (w *strainedWorld) pause() {
	w.inTurn(func(m *harness.Member) {
		m.Pause()
		time.Sleep(500 * time.Millisecond)
		m.Resume()
		time.Sleep(time.Second)
	})
}

// slowZooKeeper makes each request take longer than the fail-over timeout. A restart makes all brokers send some.
func (w *strainedWorld) slowZooKeeper() {
	w.inTurn(func(m *harness.Member) {
		m.Terminate(time.Minute)
		w.checkNeverFenced(m)
		for _, other := range w.cluster.Members {
			if other != m {
				other.DelayZooKeeper(600 * time.Millisecond)
			}
		}
		m.Start()
		time.Sleep(2 * time.Second)
		for _, other := range w.cluster.Members {
			other.DelayZooKeeper(0)
		}
		w.busy.awaitHealthy()
	})
}

func (w *strainedWorld) slowDisks() {
	w.inTurn(func(m *harness.Member) {
		w.disks[m.ID-1].Hang()
		time.Sleep(3 * time.Second)
		w.disks[m.ID-1].GoOn()
	})
}

func (w *strainedWorld) slowNetwork() {
	for _, m := range w.cluster.Members {
		m.DelayPeers(50 * time.Millisecond)
	}
	w.flood(w.length)
}

// shiftClocks sets each broker's clock an hour ahead, an hour behind, and right again. A record shows that it has jumped.
func (w *strainedWorld) shiftClocks() {
	for _, m := range w.cluster.Members {
		createAssigned(w.t, w.client, fmt.Sprint("clock-", m.ID), [][]int32{{int32(m.ID)}}, "message.timestamp.type=LogAppendTime")
	}
	w.inTurn(func(m *harness.Member) {
		for _, shift := range []time.Duration{time.Hour, -time.Hour, 0} {
			harness.ShiftClock(w.t, m.Process, shift)
			topic := fmt.Sprint("clock-", m.ID)
			produce(w.t, w.client, topic, 1, 1)
			all := readAll(w.t, w.cluster, topic)[0]
			if got := time.Until(all[len(all)-1].Timestamp).Round(time.Hour); got != shift {
				w.t.Fatalf("the clock of broker %d is shifted by %v, want %v", m.ID, got, shift)
			}
			time.Sleep(1500 * time.Millisecond)
		}
	})
}

func (w *strainedWorld) restart() {
	w.inTurn(func(m *harness.Member) {
		m.Terminate(time.Minute)
		w.checkNeverFenced(m)
		m.Start()
		w.busy.awaitHealthy()
	})
}

// overload gives all brokers too little processor time, and compares their throughput with and without fail-over.
func (w *strainedWorld) overload() {
	for _, m := range w.cluster.Members {
		harness.LimitCPU(w.t, m.Process, smallQuota)
	}
	w.flood(w.length / 2) // the first one also pays for new memory and files
	const on, off = "1000", "0"
	records := map[string]int64{}
	for _, timeout := range []string{on, off, off, on} { // a steady drift of the machine's speed favours neither
		alterBrokers(w.t, w.client, 3, "gracchus.failover.timeout.ms", &timeout)
		awaitMembers(w.t, w.cluster, map[string]int{on: 3, off: 0}[timeout])
		records[timeout] += w.flood(w.length / 2)
	}
	w.t.Logf("%d records with fail-over, %d without", records[on], records[off])
	if records[on] < records[off]*3/4 { // the probes take a part of so small a quota, and runs differ
		w.t.Error("fail-over makes an overloaded cluster slower")
	}
}
