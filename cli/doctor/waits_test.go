package doctor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

// The console, the metrics and /safe-to-stop agree while a partition waits, and after the operator has given up.
func TestOperatorSeesWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		cl := kadm.NewClient(c.client)
		start := func(id int) { c.start(id, map[string]string{"zookeeper.connect": zooKeeper}) }
		start(4)
		createOn(c, "alone", 2, 3, 4)
		c.processes[3].Kill()
		c.processes[4].Kill()
		time.Sleep(time.Minute)
		c.expectPage(1, "/metrics", 200, "election_waiting_partitions 0\n")
		// Broker 2 remains as the only member of an ISR, and returns with an empty disk.
		c.processes[2].Kill()
		time.Sleep(time.Minute)
		start(2)
		start(4)
		time.Sleep(10 * time.Second)

		const what = "1 partition waits for broker 3 without a limit"
		c.expectPage(1, "/problems", 200, what, "<bdi>alone-0", "gracchus topic elect TOPIC --unclean")
		c.expectPage(1, "/topic?name=alone", 200, what, `state bad">Waits for Broker.3<`)
		c.expectPage(1, "/topics", 200, "1 without a leader", "they wait for replicas")
		c.expectPage(2, "/metrics", 200, "election_waiting_partitions 1\n", `awaited_replica\{awaited="3",partition="0",topic="alone"\} 1\n`)
		c.expectPage(2, "/safe-to-stop", 503, "1 partition waits", "alone-0: it waits")
		c.expectPage(4, "/safe-to-stop", 503, "1 partition waits", "alone-0: it waits") // outside of the ISR
		c.expectPage(2, "/readyz", 200)

		c.network.Cut("broker-2", "broker-4")
		c.expectPage(4, "/safe-to-stop", 503, "1 partition may wait", "alone-0: its leader, broker 2, does not say")
		c.network.Clear()
		time.Sleep(30 * time.Second)

		_, err := cl.ElectLeaders(t.Context(), kadm.ElectLiveReplica, nil)
		c.must(err)
		time.Sleep(10 * time.Second)
		c.expectPage(2, "/metrics", 200, "election_waiting_partitions 0\n")
		c.expectPage(4, "/safe-to-stop", 200)
		if waits := admin.WaitsOfTopics(t.Context(), c.client); len(waits) > 0 {
			t.Errorf("partitions still wait: %v", waits)
		}
	})
}

// createOn creates a topic with one partition on these brokers.
func createOn(c *memoryCluster, topic string, replicas ...int32) {
	req := kmsg.NewPtrCreateTopicsRequest()
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(c.t.Context(), c.client)
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	time.Sleep(time.Second)
}
