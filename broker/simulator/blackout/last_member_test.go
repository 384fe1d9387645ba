package blackout

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The power fails on one broker after the other. The last one is then alone in the ISR, and it never returns.
func TestLastInSyncReplicaNeverReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.Start(t, simulator.Brokers(2), simulator.Property("gracchus.leader.election.wait.ms", "60000"))
		client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		simulator.CreateTopicOnBrokers(t, client, plainTopic, "2", 1, 2)
		simulator.Produce(t, client, plainTopic, 1, "before")
		for _, n := range []*simulator.Node{c.Nodes[1], c.Nodes[0]} {
			n.PowerOffLikeLinux(rand.New(rand.NewPCG(1, 0)))
			time.Sleep(2 * simulator.SessionTimeout)
		}

		c.Nodes[1].Start()
		began := time.Now()
		leads := func() bool { return c.Runs(2) && c.Nodes[1].Broker().Leads(partitionOf(plainTopic)) }
		if !poll.Within(2 * time.Minute).Every(time.Second).Reaches(leads) {
			t.Fatal("the partition has no leader")
		}
		if waited := time.Since(began); waited < time.Minute {
			t.Errorf("broker 2 has waited for broker 1 for only %v", waited)
		}
	})
}
