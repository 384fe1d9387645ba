package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// crashCase is a task that takes the controller several writes.
type crashCase struct {
	name string
	// run starts the task. Like real brokers and tools, it repeats requests until it gets
	// an answer.
	run func(tc *testCluster)
	// check checks the result after the cluster has settled.
	check func(tc *testCluster, states map[string]zkmeta.PartitionEntry) error
}

var crashCases = []crashCase{
	{
		name: "creation",
		run:  func(tc *testCluster) { tc.must(tc.createTopic("new", [][]int32{{2, 1}, {3, 2}}, nil)) },
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error {
			for _, name := range []string{"new-0", "new-1"} {
				if s := states[name].State; len(s.ISR) != 2 || s.Leader != s.ISR[0] || s.LeaderEpoch != 0 {
					return fmt.Errorf("%s: %s", name, describeState(s))
				}
			}
			return nil
		},
	},
	{
		name: "election after a broker's death",
		run:  func(tc *testCluster) { tc.brokerDown(2) },
		check: func(tc *testCluster, states map[string]zkmeta.PartitionEntry) error {
			return checkLeft(states, 2)
		},
	},
	{
		name: "election after a broker's restart",
		run:  func(tc *testCluster) { tc.bounce(2) },
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error {
			return nil // checkSettled checks the leaders in every case
		},
	},
	{
		name: "ISR change",
		run: func(tc *testCluster) {
			changes := []ISRChange{
				{Topic: "t", Partition: 1, ISR: []int32{2, 3}},
				{Topic: "t", Partition: 3, ISR: []int32{2}},
			}
			results := retry(tc, func() ([]ISRResult, error) {
				return tc.controller.AlterPartition(tc.ctx, 2, tc.fakes.epochOf(2), changes)
			})
			for _, r := range results {
				if r.Err != nil {
					tc.t.Errorf("ISR change: %v", r.Err)
				}
			}
		},
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error {
			for name, want := range map[string][]int32{"t-1": {2, 3}, "t-3": {2}} {
				if e := states[name]; !slices.Equal(e.State.ISR, want) || e.State.LeaderEpoch != 0 || e.ZkVersion != 1 {
					return fmt.Errorf("%s: %s zv=%d", name, describeState(e.State), e.ZkVersion)
				}
			}
			return nil
		},
	},
	{
		name: "deletion",
		run:  func(tc *testCluster) { tc.must(tc.admin.Topics.RequestDeletion(tc.ctx, "t")) },
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error {
			for name := range states {
				if !strings.HasPrefix(name, "moved-") {
					return fmt.Errorf("%s still exists", name)
				}
			}
			return nil
		},
	},
	{
		name: "controlled shutdown",
		run: func(tc *testCluster) {
			led := retry(tc, func() ([]protocol.TopicPartition, error) {
				return tc.controller.ControlledShutdown(tc.ctx, 2, tc.fakes.epochOf(2))
			})
			if len(led) > 0 {
				tc.t.Errorf("the broker still leads %v", led)
			}
			tc.brokerDown(2)
		},
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error { return checkLeft(states, 2) },
	},
	{
		name: "preferred election",
		run: func(tc *testCluster) {
			tps := []protocol.TopicPartition{{Topic: "moved", Partition: 0}, {Topic: "moved", Partition: 1}}
			retry(tc, func() ([]ElectionResult, error) { return tc.controller.ElectLeaders(tc.ctx, false, tps) })
		},
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error {
			for _, name := range []string{"moved-0", "moved-1"} {
				if s := states[name].State; s.Leader != 3 {
					return fmt.Errorf("%s: %s", name, describeState(s))
				}
			}
			return nil
		},
	},
	{
		name: "reassignment",
		run: func(tc *testCluster) {
			tc.reassign(Reassignment{TopicPartition: protocol.TopicPartition{Topic: "t", Partition: 2}, Replicas: []int32{1, 2}}, Reassignment{TopicPartition: protocol.TopicPartition{Topic: "t", Partition: 3}, Replicas: []int32{3}})
			tc.replicateUntilMoved("t", 2)
			tc.replicateUntilMoved("t", 3)
		},
		check: func(tc *testCluster, states map[string]zkmeta.PartitionEntry) error {
			return tc.checkReplicas(states, map[string][]int32{"t-2": {1, 2}, "t-3": {3}})
		},
	},
	{
		name: "cancelled reassignment",
		run: func(tc *testCluster) {
			tp := protocol.TopicPartition{Topic: "t", Partition: 2}
			tc.reassign(Reassignment{TopicPartition: tp, Replicas: []int32{1}})
			tc.reassign(Reassignment{TopicPartition: tp, Replicas: nil})
			tc.replicateUntilMoved("t", 2)
		},
		check: func(tc *testCluster, states map[string]zkmeta.PartitionEntry) error {
			return tc.checkReplicas(states, map[string][]int32{"t-2": {3, 2}})
		},
	},
	{
		name: "deletion during a reassignment",
		run: func(tc *testCluster) {
			tc.reassign(Reassignment{TopicPartition: protocol.TopicPartition{Topic: "t", Partition: 2}, Replicas: []int32{1}})
			tc.must(tc.admin.Topics.RequestDeletion(tc.ctx, "t"))
		},
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error {
			if len(states) != 2 {
				return fmt.Errorf("partitions %v, want only those of the other topic", states)
			}
			return nil
		},
	},
	{
		name: "fail-over with pending work",
		run: func(tc *testCluster) {
			tc.disconnect(true)
			tc.endSelf()
			tc.brokerDown(2)
			tc.must(tc.createTopic("new", [][]int32{{2, 1}, {3, 2}}, nil))
			tc.must(tc.admin.Topics.RequestDeletion(tc.ctx, "moved"))
			tc.disconnect(false)
		},
		check: func(_ *testCluster, states map[string]zkmeta.PartitionEntry) error {
			if len(states) != 6 {
				return fmt.Errorf("unexpected partitions %v", states)
			}
			return checkLeft(states, 2)
		},
	},
}

// retry repeats a request until a controller has answered.
func retry[A any](tc *testCluster, ask func() (A, error)) (answer A) {
	poll.Every(100*time.Millisecond).UntilNil(tc.t, "a controller answers", func() (err error) {
		answer, err = ask()
		if !errors.Is(err, kerr.NotController) && !errors.Is(err, kerr.StaleBrokerEpoch) {
			tc.must(err)
		}
		return err
	})
	return answer
}

// reassign repeats a request until the controller has answered.
func (tc *testCluster) reassign(requests ...Reassignment) {
	tc.t.Helper()
	for _, err := range retry(tc, func() ([]error, error) { return tc.controller.Reassign(tc.ctx, requests) }) {
		if err != nil && !errors.Is(err, kerr.NoReassignmentInProgress) { // the first copy of a request has cancelled it
			tc.t.Errorf("reassignment: %v", err)
		}
	}
}

// replicateUntilMoved lets the replicas of a partition get in sync until it has moved.
func (tc *testCluster) replicateUntilMoved(topic string, number int32) {
	tp := protocol.TopicPartition{Topic: topic, Partition: number}
	poll.Every(100*time.Millisecond).Until(tc.t, "the partition has moved", func() bool {
		found, err := tc.admin.Topics.Assignments(tc.ctx, []string{topic}, nil)
		tc.must(err)
		a := found[0].Partitions[number]
		if !a.Reassigning() {
			return true
		}
		known, err := tc.admin.Topics.PartitionStates(tc.ctx, []protocol.TopicPartition{tp})
		tc.must(err)
		state := known[0].State
		retry(tc, func() ([]ISRResult, error) {
			return tc.controller.AlterPartition(tc.ctx, state.Leader, tc.fakes.epochOf(state.Leader), []ISRChange{{
				Topic: topic, Partition: number, ISR: a.Replicas, LeaderEpoch: state.LeaderEpoch, PartitionEpoch: known[0].ZkVersion,
			}})
		})
		return false
	})
}

// checkReplicas returns an error if partitions do not have these replicas, all in sync. The order of
// the ISR does not matter.
func (tc *testCluster) checkReplicas(states map[string]zkmeta.PartitionEntry, want map[string][]int32) error {
	for name, replicas := range want {
		tp, _ := protocol.ParseTopicPartitionDir(name)
		found, err := tc.admin.Topics.Assignments(tc.ctx, []string{tp.Topic}, nil)
		tc.must(err)
		isr := slices.Sorted(slices.Values(states[name].State.ISR))
		if got := found[0].Partitions[tp.Partition]; !slices.Equal(got.Replicas, replicas) || !slices.Equal(isr, slices.Sorted(slices.Values(replicas))) {
			return fmt.Errorf("%s has the replicas %v and %s, want %v", name, got, describeState(states[name].State), replicas)
		}
	}
	return nil
}

// checkLeft returns an error if a broker still leads a partition or is in an ISR.
func checkLeft(states map[string]zkmeta.PartitionEntry, id int32) error {
	for name, e := range states {
		if e.State.Leader == id || slices.Contains(e.State.ISR, id) {
			return fmt.Errorf("%s: %s", name, describeState(e.State))
		}
	}
	return nil
}

// TestCrashPoints interrupts the controller at every write of each task, once before and
// once after the write. Either the session expires and a new term finishes the work, or
// only the connection is lost and the controller continues in the same session.
func TestCrashPoints(t *testing.T) {
	every := race.Every(t)
	for i, c := range crashCases {
		for j, way := range []struct {
			name              string
			delivered, expire bool
		}{
			{"session lost before the write", false, true},
			{"session lost after the write", true, true},
			{"write lost", false, false},
			{"response lost", true, false},
		} {
			if every > 1 && j != i%4 { // the tasks take turns with the four ways
				continue
			}
			t.Run(c.name+"/"+way.name, func(t *testing.T) {
				write := 1
				for triggered := true; triggered; write += every {
					synctest.Test(t, func(t *testing.T) {
						triggered = crashAt(t, c, write, way.delivered, way.expire)
					})
					if t.Failed() {
						t.Fatalf("the test failed with a crash at write %d", write)
					}
				}
				if write -= every; write < 3 {
					t.Errorf("there were %d writes, want at least 2", write-1)
				}
				t.Logf("%d writes, tested one of %d", write-1, every)
			})
		}
	}
}

// crashAt triggers a fault at the nth write of a task. It returns false if the task has
// fewer writes.
func crashAt(t *testing.T, c crashCase, n int, delivered, expire bool) (triggered bool) {
	tc := newTestCluster(t, map[string]string{"auto.leader.rebalance.enable": "false"})
	defer tc.close()
	tc.separateWrites = true
	tc.startController()
	for id := int32(2); id <= 3; id++ {
		tc.brokerUp(id)
	}
	tc.must(tc.createTopic("moved", [][]int32{{3, 1}, {3, 1}}, nil))
	synctest.Wait()
	tc.move("moved", 2)
	tc.must(tc.createTopic("t", [][]int32{{1, 2, 3}, {2, 1, 3}, {3, 2}, {2, 3}}, nil))
	synctest.Wait()

	f := &fault{left: n, delivered: delivered}
	f.afterwards = func() {
		if expire {
			tc.endSelf()
		}
		tc.disconnect(true)
		tc.disconnect(false)
	}
	tc.setFault(f)
	c.run(tc)
	time.Sleep(30 * time.Second)
	synctest.Wait()
	tc.setFault(nil)
	states := tc.checkSettled(func(format string, args ...any) { t.Errorf(format, args...) })
	if err := c.check(tc, states); err != nil {
		t.Error(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.triggered
}

// move makes replica 1 the leader of a topic's partitions, although 3 is preferred. Both
// are in sync.
func (tc *testCluster) move(topic string, partitions int32) {
	tc.t.Helper()
	tc.brokerDown(3)
	synctest.Wait()
	tc.brokerUp(3)
	synctest.Wait()
	for p := range partitions {
		tp := protocol.TopicPartition{Topic: topic, Partition: p}
		known, err := tc.admin.Topics.PartitionStates(tc.ctx, []protocol.TopicPartition{tp})
		tc.must(err)
		results, err := tc.controller.AlterPartition(tc.ctx, 1, tc.fakes.epochOf(1), []ISRChange{{
			Topic: topic, Partition: p, ISR: []int32{1, 3}, LeaderEpoch: known[0].State.LeaderEpoch, PartitionEpoch: known[0].ZkVersion,
		}})
		tc.must(err)
		tc.must(results[0].Err)
	}
}
