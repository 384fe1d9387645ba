package controller

import (
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// BenchmarkTakeOver lets a new controller take over 10,000 partitions, of which a dead broker led a third. See
// BenchmarkControlledShutdown for ZooKeeper.
func BenchmarkTakeOver(b *testing.B) {
	const topics, partitions = 10, 1000
	for b.Loop() {
		b.StopTimer()
		tc := newBenchCluster(b)
		tc.startController()
		for id := int32(2); id <= 4; id++ {
			tc.brokerUp(id)
		}
		var tps []protocol.TopicPartition
		for i := range topics {
			assignment := make([][]int32, partitions)
			for n := range int32(partitions) {
				assignment[n] = []int32{2 + n%3, 2 + (n+1)%3, 2 + (n+2)%3}
				tps = append(tps, protocol.TopicPartition{Topic: fmt.Sprint("t", i), Partition: n})
			}
			tc.must(tc.createTopic(fmt.Sprint("t", i), assignment, nil))
		}
		slowWork.Until(tc.t, "all partitions have leaders", func() bool { return tc.leaderless(tps) == 0 })
		tc.must(tc.controller.Stop(tc.ctx))
		tc.must(tc.self.Stop(tc.ctx))
		tc.brokerDown(4)
		b.StartTimer()
		tc.startController()
		_, err := tc.controller.Reassignments(tc.ctx, nil) // answered when all have leaders
		tc.must(err)
		b.StopTimer()
		states, err := tc.admin.Topics.PartitionStates(tc.ctx, tps)
		tc.must(err)
		for _, s := range states {
			if s.Err != nil || s.State.Leader == 4 {
				b.Fatalf("%v has the state %+v, %v", s.TopicPartition, s.State, s.Err)
			}
		}
		tc.close()
		b.StartTimer()
	}
}
