package controller

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// TestReassignPause moves many partitions with one request while ZooKeeper is slow. No other
// request may have to wait long. The clock of the bubble counts only the time in which the
// controller waits for ZooKeeper.
func TestReassignPause(t *testing.T) {
	partitions := 1000 / race.Every(t)
	for name, c := range map[string]struct {
		separateWrites bool
		latency, limit time.Duration
	}{
		"slow writes":  {true, time.Millisecond, 100 * time.Millisecond},
		"slow answers": {false, 30 * time.Millisecond, 3 * 30 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { reassignMany(t, partitions, c.separateWrites, c.latency, c.limit) })
		})
	}
}

func reassignMany(t *testing.T, partitions int, separateWrites bool, latency, limit time.Duration) {
	tc := newTestCluster(t, nil)
	defer tc.close()
	tc.separateWrites = separateWrites
	tc.startController()
	for id := int32(2); id <= 5; id++ {
		tc.brokerUp(id)
	}
	assignment := make([][]int32, partitions)
	tps := make([]protocol.TopicPartition, len(assignment))
	for i := range assignment {
		assignment[i] = []int32{2, 3}
		tps[i] = protocol.TopicPartition{Topic: "t", Partition: int32(i)}
	}
	synctest.Wait()
	tc.setLatency(latency)
	time.Sleep(time.Millisecond) // only later requests are delayed
	creating := tc.longestWait(func() {
		tc.must(tc.createTopic("t", assignment, nil))
		slowWork.Every(100*time.Millisecond).Until(tc.t, "all partitions have leaders", func() bool { return tc.leaderless(tps) == 0 })
	})
	moving := tc.longestWait(func() { tc.moveAll(tps, []int32{4, 5}) })
	if creating == 0 || creating > limit || moving == 0 || moving > limit {
		t.Errorf("another request had to wait for %v while partitions were created, and for %v while they moved; want at most %v", creating, moving, limit)
	}
	synctest.Wait()
	tc.checkSettled(t.Errorf)
}

// TestOldRequestOfManyPartitions moves many partitions as an old tool requests it. The controller
// may not write the znode of the request for each of them, and deletes it at the end.
func TestOldRequestOfManyPartitions(t *testing.T) {
	race.Skip(t, "it is about many partitions, which the race detector makes slow")
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.startController()
		tc.brokerUp(2)
		tc.brokerUp(3)
		assignment := make([][]int32, 500)
		tps := make([]protocol.TopicPartition, len(assignment))
		targets := map[protocol.TopicPartition][]int32{}
		for i := range assignment {
			assignment[i] = []int32{2}
			tps[i] = protocol.TopicPartition{Topic: "t", Partition: int32(i)}
			targets[tps[i]] = []int32{3}
		}
		tc.must(tc.createTopic("t", assignment, nil))
		synctest.Wait()
		data, err := zkmeta.EncodeReassignment(targets)
		tc.must(err)
		zk := tc.admin.Session()
		_, err = zk.Do1(tc.ctx, 0, session.Create(zkmeta.ReassignPartitionsPath, data, session.Persistent))
		tc.must(err)
		time.Sleep(time.Second)
		join := func(tps ...protocol.TopicPartition) {
			for _, tp := range tps { // the replicas get in sync one after the other
				if again := tc.joinISR([]protocol.TopicPartition{tp}, []int32{3}); len(again) > 0 {
					t.Fatalf("%v changed in the meantime", tp)
				}
				time.Sleep(100 * time.Microsecond)
			}
		}
		last := len(tps) - 1
		join(tps[:last]...)
		r, err := zk.Do1(tc.ctx, 0, session.Get(zkmeta.ReassignPartitionsPath, nil))
		if err == nil && (r.Stat.Version == 0 || r.Stat.Version > 20) {
			t.Errorf("the controller has written the request %d times, want 1 to 20 times", r.Stat.Version)
		}
		tc.must(err)
		join(tps[last])
		time.Sleep(time.Second)
		tc.checkSettled(t.Errorf)
	})
}

// TestLongTasksRest moves many partitions and asks the controller something every few milliseconds. Long
// tasks rest as long as they work, so many of the answers must come at once.
func TestLongTasksRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.startController()
		for id := int32(2); id <= 3; id++ {
			tc.brokerUp(id)
		}
		assignment := make([][]int32, 1000)
		tps := make([]protocol.TopicPartition, len(assignment))
		for i := range assignment {
			assignment[i] = []int32{2}
			tps[i] = protocol.TopicPartition{Topic: "t", Partition: int32(i)}
		}
		tc.must(tc.createTopic("t", assignment, nil))
		synctest.Wait()
		tc.setLatency(40 * time.Millisecond)
		var asked, atOnce int
		stop := make(chan struct{})
		var asking sync.WaitGroup
		asking.Go(func() {
			for every := time.NewTicker(7 * time.Millisecond); ; asked++ {
				select {
				case <-stop:
					return
				case <-every.C:
				}
				begin := time.Now()
				_, err := runInLoop(tc.ctx, tc.controller, func(*term) (struct{}, error) { return struct{}{}, nil })
				tc.must(err)
				if time.Since(begin) == 0 {
					atOnce++
				}
			}
		})
		tc.moveAll(tps, []int32{3})
		close(stop)
		asking.Wait()
		if atOnce < 20 || atOnce*2 < asked {
			t.Errorf("%d of %d questions were answered at once, want half of them", atOnce, asked)
		}
		synctest.Wait()
		tc.checkSettled(t.Errorf)
	})
}
