package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

// The lost broker has no replica that the metadata shows.
func TestDecommissionEndsDeletionsOfLostBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))
		client := newKafkaClient(t)
		simulator.CreateTopicOnBrokers(t, client, "alone", "1", 3)
		simulator.CreateTopicOnBrokers(t, client, "shared", "1", 2, 3)
		c.StopBroker(3)
		awaitOutput(t, "down", "cluster")
		deleted := succeedLine(t, "", "topic delete alone shared --yes")
		wantParts(t, deleted.err, "topic alone has replicas on a broker that is down", "start broker 3")
		refused(t, exit.Exists, "gracchus doctor names them", "topic", "create", "alone", "--replication-factor", "1")

		const what = "The deletion of 2 topics waits for broker 3, which does not run"
		const do = "gracchus cluster decommission 3 --execute"
		wantParts(t, run(t, "", "doctor", "--json").out, `"waiting-deletions"`, what, do, `"alone"`, `"shared"`)
		wantParts(t, succeed(t, "", "cluster").err, what, do)
		// The scale-down of the Helm chart decommissions only the brokers that are listed here.
		if brokers := decode[cluster.Described](t, "cluster", "--json").Brokers; len(brokers) != 3 || brokers[2].Running {
			t.Errorf("the brokers are %+v, want broker 3 as down", brokers)
		}

		planned := succeedLine(t, "", "cluster decommission 3")
		wantParts(t, planned.err, "The deletion of 2 topics needs broker 3: alone", "Empty the log directories of broker 3")
		wantParts(t, run(t, "", "doctor").out, what)

		wantParts(t, succeedLine(t, "", "cluster decommission 3 --execute").err, "Broker 3 has no replicas.")
		succeedLine(t, "", "topic create alone shared --replication-factor 1")
		if report := run(t, "", "doctor", "--json").out; strings.Contains(report, "deletion") {
			t.Errorf("doctor still reports deletions: %s", report)
		}
		refused(t, exit.NotFound, "there is no broker 3", "cluster", "decommission", "3")
	})
}

// A new controller asks each assigned broker again, also one that has deleted its replica and has left since.
func TestDecommissionedBrokerIsNotAwaitedByLaterController(t *testing.T) {
	for _, flags := range []string{"--execute", "--execute --no-wait"} {
		synctest.Test(t, func(t *testing.T) {
			c := useCluster(t, simulator.Brokers(4))
			client := newKafkaClient(t)
			simulator.CreateTopicOnBrokers(t, client, "old", "1", 3, 4)
			simulator.CreateTopicOnBrokers(t, client, "kept", "1", 4)
			c.StopBroker(3)
			succeedLine(t, "", "topic delete old --yes")
			succeedLine(t, "", "cluster decommission 4 "+flags)
			succeedLine(t, "", "cluster resume")
			c.StopBroker(4)
			for _, id := range []int{1, 2} { // one of them is the controller
				c.StopBroker(id)
				c.StartBroker(id)
			}
			c.StartBroker(3)
			awaitOutput(t, "created topic old", "topic", "create", "old")
		})
	}
}
