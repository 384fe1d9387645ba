package broker

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// After a fail-over, many consumers ask for an epoch that the leaders do not know. Each leader then asks the other one.
func TestLeadersConfirmEachOtherAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := &elsewhere{t: t, host: newHost()}
		z.up()
		defer z.down()
		for id := 1; id <= 2; id++ {
			defer stop(t, z.host.neighbour().start(t, member(id)))
		}
		synctest.Wait() // the controller has heard of the second broker
		var consumers sync.WaitGroup
		start := make(chan struct{})
		for i := range 2*runtime.GOMAXPROCS(0) + 16 {
			c := z.host.client(t, kgo.SeedBrokers(memberAddress(1)))
			defer c.Close()
			if i == 0 {
				createTopicOn(t, c, 2, "t", 2, nil)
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
