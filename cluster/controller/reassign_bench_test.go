package controller

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// slowWork waits for work on very many partitions.
var slowWork = poll.Within(time.Hour)

// BenchmarkReassign moves 10,000 partitions to other brokers and back, with one request each. It
// reports how long another request had to wait at most. See BenchmarkControlledShutdown for
// ZooKeeper.
func BenchmarkReassign(b *testing.B) {
	const partitions = 10000
	for _, topics := range []int{1, 100} {
		b.Run(fmt.Sprint("topics=", topics), func(b *testing.B) {
			tc := newBenchCluster(b)
			defer tc.close()
			tc.startController()
			for id := int32(2); id <= 5; id++ {
				tc.brokerUp(id)
			}
			var tps []protocol.TopicPartition
			for i := range topics {
				name := fmt.Sprint("t", i)
				assignment := make([][]int32, partitions/topics)
				for n := range assignment {
					assignment[n] = []int32{2, 3}
					tps = append(tps, protocol.TopicPartition{Topic: name, Partition: int32(n)})
				}
				tc.must(tc.createTopic(name, assignment, nil))
			}
			slowWork.Until(tc.t, "all partitions have leaders", func() bool { return tc.leaderless(tps) == 0 })
			for b.Loop() {
				longest := tc.longestWait(func() {
					tc.moveAll(tps, []int32{4, 5})
				})
				b.ReportMetric(float64(longest.Milliseconds()), "ms-longest-wait")
				tc.moveAll(tps, []int32{2, 3})
			}
		})
	}
}

func (tc *testCluster) leaderless(tps []protocol.TopicPartition) (n int) {
	states, err := tc.admin.Topics.PartitionStates(tc.ctx, tps)
	tc.must(err)
	for _, s := range states {
		if s.Err != nil {
			n++
		}
	}
	return n
}

// longestWait returns how long a small request waited at most while run was running.
func (tc *testCluster) longestWait(run func()) (longest time.Duration) {
	done := make(chan struct{})
	var asking sync.WaitGroup
	asking.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Millisecond):
			}
			begin := time.Now()
			_, err := runInLoop(tc.ctx, tc.controller, func(*term) (struct{}, error) { return struct{}{}, nil })
			if err != nil {
				tc.t.Error(err)
			}
			longest = max(longest, time.Since(begin))
		}
	})
	run()
	close(done)
	asking.Wait()
	return longest
}

// moveAll moves partitions to other replicas, which get in sync at once.
func (tc *testCluster) moveAll(tps []protocol.TopicPartition, to []int32) {
	begin := time.Now()
	requests := make([]Reassignment, len(tps))
	for i, tp := range tps {
		requests[i] = Reassignment{TopicPartition: tp, Replicas: to}
	}
	errs, err := tc.controller.Reassign(tc.ctx, requests)
	tc.must(err)
	for _, err := range errs {
		tc.must(err)
	}
	accepted := time.Since(begin)
	for chunk := range slices.Chunk(tps, 1000) {
		slowWork.Until(tc.t, "the new replicas are in sync", func() bool {
			chunk = tc.joinISR(chunk, to) // the leader epochs may still increase
			return len(chunk) == 0
		})
	}
	slowWork.Until(tc.t, "the reassignments have ended", func() bool {
		running, err := tc.controller.Reassignments(tc.ctx, nil)
		tc.must(err)
		return len(running) == 0
	})
	tc.t.Logf("accepted after %v, moved after %v", accepted, time.Since(begin))
}

// joinISR lets the leader of partitions add replicas to the ISRs. It returns the partitions whose
// states have changed in the meantime.
func (tc *testCluster) joinISR(tps []protocol.TopicPartition, joining []int32) (again []protocol.TopicPartition) {
	states, err := tc.admin.Topics.PartitionStates(tc.ctx, tps)
	tc.must(err)
	changes := make([]ISRChange, len(tps))
	for i, s := range states {
		changes[i] = ISRChange{Topic: s.Topic, Partition: s.Partition, ISR: slices.Concat(s.State.ISR, joining), LeaderEpoch: s.State.LeaderEpoch, PartitionEpoch: s.ZkVersion}
	}
	leader := states[0].State.Leader
	results, err := tc.controller.AlterPartition(tc.ctx, leader, tc.fakes.epochOf(leader), changes)
	tc.must(err)
	for i, r := range results {
		if errors.Is(r.Err, kerr.FencedLeaderEpoch) || errors.Is(r.Err, kerr.InvalidUpdateVersion) {
			again = append(again, tps[i])
		} else {
			tc.must(r.Err)
		}
	}
	return again
}
