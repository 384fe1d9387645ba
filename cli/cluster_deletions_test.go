package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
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
		wantParts(t, deleted.err, "topics alone", "shared have replicas on a broker that is down", "start broker 3")
		if n := strings.Count(deleted.err, "warning"); n != 1 {
			t.Errorf("%d warnings, want one for all topics: %s", n, deleted.err)
		}
		refused(t, exit.Exists, "gracchus doctor may name them", "topic", "create", "alone", "--replication-factor", "1")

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

// The other two brokers cannot take a third replica. Each way that the error names must end the deletion.
func TestDeletionWaitsForBrokerThatCannotBeDecommissioned(t *testing.T) {
	const replace, lower = "start a broker with its id and empty log directories", "choose a lower replication factor"
	for _, way := range []string{replace, lower} {
		synctest.Test(t, func(t *testing.T) {
			c := useCluster(t, simulator.Brokers(3))
			succeedLine(t, "", "topic create a z --replication-factor 3")
			c.StopBroker(3)
			awaitOutput(t, "down", "cluster")
			wantParts(t, succeedLine(t, "", "topic delete z --yes").err, "topic z has replicas on a broker that is down")
			wantParts(t, run(t, "", "doctor", "--json").out, replace, "if the other brokers are enough")

			failed := run(t, "", "cluster", "decommission", "3", "--execute")
			wantParts(t, failed.err, "too few brokers", "the deletion of 1 topic still waits for broker 3", way)
			if strings.Contains(failed.err, "goes on without") {
				t.Errorf("the command announces what it does not do: %s", failed.err)
			}

			if way == replace {
				c.Nodes[2].Disk = vfstest.NewMem()
				c.StartBroker(3)
			} else {
				succeedLine(t, "", "topic alter a --replication-factor 2 --execute")
				succeedLine(t, "", "cluster decommission 3 --execute")
			}
			awaitOutput(t, "created topic z", "topic", "create", "z", "--replication-factor", "2")
			awaitOutput(t, "are in sync", "doctor")
		})
	}
}

// A deletion has gone on without broker 3, which then returns with its old disk.
func TestDoctorReportsReplicaThatOldLogBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))
		succeedLine(t, "", "topic create a --partitions 1 --replication-factor 3")
		succeedLine(t, "old\n", "produce a")
		c.StopBroker(3)
		awaitOutput(t, "down", "cluster")
		succeedLine(t, "", "topic delete a --yes")
		succeedLine(t, "", "cluster decommission 3 --execute")
		succeedLine(t, "", "topic create a --partitions 1 --replication-factor 2")
		c.StartBroker(3)
		wantNoRefusal := func() {
			t.Helper()
			if report := run(t, "", "doctor", "--json").out; strings.Contains(report, "refused-replicas") {
				t.Errorf("doctor reports a refusal: %s", report)
			}
		}
		wantNoRefusal() // the broker has no replica of the new topic

		succeedLine(t, "", "topic alter a --replication-factor 3 --execute --no-wait")
		awaitOutput(t, "Broker 3 refuses 1 replica, because its directory belongs to an earlier topic", "doctor")
		wantParts(t, run(t, "", "doctor", "--json").out, `"refused-replicas"`, `"/a/a-0"`, "deleted without this broker")

		c.StopBroker(3)
		if err := c.Nodes[2].Disk.Rename("/a/a-0", "/a-0"); err != nil {
			t.Fatal(err)
		}
		c.StartBroker(3)
		succeedLine(t, "", "cluster resume")
		wantNoRefusal()
	})
}
