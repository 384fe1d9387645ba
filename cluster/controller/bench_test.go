package controller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// BenchmarkControlledShutdown moves 1,000 leaderships from one broker to another. ZooKeeper
// is in memory. Set ZOOKEEPER_CONNECT=host:port to use a real one.
func BenchmarkControlledShutdown(b *testing.B) {
	tc := newBenchCluster(b)
	defer tc.close()
	tc.startController()
	tc.brokerUp(2)
	tc.brokerUp(3)
	assignment := make([][]int32, 1000)
	tps := make([]protocol.TopicPartition, len(assignment))
	for i := range assignment {
		assignment[i] = []int32{2, 3}
		tps[i] = protocol.TopicPartition{Topic: "t", Partition: int32(i)}
	}
	tc.must(tc.createTopic("t", assignment, nil))
	for led := 0; led < len(tps); { // wait until all have a state
		states, err := tc.admin.Topics.PartitionStates(tc.ctx, tps)
		tc.must(err)
		led = 0
		for _, s := range states {
			if s.Err == nil {
				led++
			}
		}
	}
	for b.Loop() {
		left, err := tc.controller.ControlledShutdown(tc.ctx, 2, tc.fakes.epochOf(2))
		if err != nil || len(left) > 0 {
			b.Fatalf("the broker still leads %d partitions, error %v", len(left), err)
		}
		b.StopTimer()
		tc.handBack(tps)
		b.StartTimer()
	}
}

// newBenchCluster creates a cluster outside of a synctest bubble.
func newBenchCluster(b *testing.B) *testCluster {
	connect := os.Getenv("ZOOKEEPER_CONNECT")
	if connect == "" {
		return newTestCluster(b, nil)
	}
	tc := &testCluster{t: b, ctx: context.Background(), others: map[int32]*session.Client{}}
	tc.chroot = fmt.Sprint("/controller-bench-", rand.Uint32())
	tc.dial = func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", connect)
	}
	tc.prepare(nil)
	return tc
}

// handBack restarts broker 2 and makes it the leader of every partition again, with 3 in
// sync.
func (tc *testCluster) handBack(tps []protocol.TopicPartition) {
	tc.t.Helper()
	tc.brokerDown(2)
	tc.brokerUp(2)
	states, err := tc.admin.Topics.PartitionStates(tc.ctx, tps)
	tc.must(err)
	changes := make([]ISRChange, len(tps))
	for i, s := range states {
		changes[i] = ISRChange{Topic: s.Topic, Partition: s.Partition, ISR: []int32{3, 2}, LeaderEpoch: s.State.LeaderEpoch, PartitionEpoch: s.ZkVersion}
	}
	for left := true; left; { // until the controller knows the new registration of broker 2
		results, err := tc.controller.AlterPartition(tc.ctx, 3, tc.fakes.epochOf(3), changes)
		tc.must(err)
		left = slices.ContainsFunc(results, func(r ISRResult) bool { return r.Err != nil })
	}
	results, err := tc.controller.ElectLeaders(tc.ctx, false, tps)
	tc.must(err)
	for _, r := range results {
		tc.must(r.Err)
	}
}
