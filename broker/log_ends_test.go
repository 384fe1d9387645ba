package broker_test

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// After a fail-over, many consumers ask for an epoch that the leaders do not know. Each leader then asks the other one.
func TestLeadersConfirmEachOtherAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		for id := 1; id <= 2; id++ {
			defer simulator.Stop(t, z.Host.Neighbour().Start(t, simulator.MemberProperties(id)))
		}
		synctest.Wait() // the controller has heard of the second broker
		var consumers sync.WaitGroup
		start := make(chan struct{})
		for i := range 2*runtime.GOMAXPROCS(0) + 16 {
			c := z.Host.Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)))
			defer c.Close()
			if i == 0 {
				simulator.CreateTopicWithReplicas(t, c, 2, "t", 2, nil)
			}
			consumers.Go(func() {
				<-start
				req := kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t"}}}
				for n := range int32(100) { // so that the requests overlap
					req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: n % 2, LeaderEpoch: 99})
				}
				if _, err := req.RequestWith(t.Context(), c.Broker(1+i%2)); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		began := time.Now()
		close(start)
		if consumers.Wait(); time.Since(began) > time.Second {
			t.Errorf("the responses took %v", time.Since(began))
		}
	})
}
