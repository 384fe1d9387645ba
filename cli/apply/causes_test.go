package apply

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// topicsFile returns a file with n equal topics.
func topicsFile(prefix string, n int, topic string) string {
	file := "topics:\n"
	for i := range n {
		file += fmt.Sprintf("  %s%d: %s\n", prefix, i, topic)
	}
	return file
}

func TestRequestsForManyTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const topics = 100
		c := startCluster(t)
		c.apply(topicsFile("t", topics, "{config: {retention.ms: 1d}}"))
		c.requests.Store(0)
		c.apply(topicsFile("t", topics, "{partitions: 2, config: {retention.ms: 2d}}"))
		if n := c.requests.Load(); n == 0 || n > topics {
			t.Errorf("%d requests change %d topics", n, topics)
		}
	})
}

// The quota allows one partition a second. The first topic uses up that of several seconds, so each wait is longer than --timeout.
func TestWaitsForTheMutationRate(t *testing.T) {
	for _, name := range []string{"creation", "partitions"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, "controller.quota.window.num=1")
				if name == "partitions" {
					c.apply(topicsFile("t", 2, "{partitions: 1}"))
				}
				c.apply("quotas: [{user: admin, config: {controller_mutation_rate: 1}}]")
				// Only a change of its own makes sure that the controller applies the quota.
				controller := c.client("admin").Broker(1)
				c.must(admin.QuotaEntity{admin.QuotaUser: "admin"}.Alter(t.Context(), controller, []admin.Property{{Name: "controller_mutation_rate", Value: "1"}}, nil))
				c.expect("admin", topicsFile("t", 2, "{partitions: 7}"), 0, "Waiting for this user's quota controller_mutation_rate", "--timeout", "4s")
			})
		})
	}
}

func TestMissingRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		const team = "acls: {User:team: [{cluster: true, allow: Alter}, {topic: '*', allow: [Describe, DescribeConfigs]}, {group: q, allow: [Describe, AlterConfigs]}%s]}\n"
		const queue = "topics: {jobs: }\nqueues: {q: {topics: [jobs]}}\n"
		c.apply(fmt.Sprintf(team, ", {topic: jobs, allow: Create}"))
		c.expect("team", queue, exit.Denied, "nothing has changed: queue q: this change needs Read on the group q")
		c.apply(fmt.Sprintf(team, ", {topic: jobs, allow: Create}, {group: q, allow: Read}"))
		c.expect("team", queue, exit.Denied, "nothing has changed: queue q: this change needs Read on the topic jobs")

		// The file gives its author the rights for its topic and its queue.
		c.apply(fmt.Sprintf(team, ""))
		c.expect("team", queue+fmt.Sprintf(team, ", {topic: jobs, allow: [Create, Read]}, {group: q, allow: Read}"), 0, "Made 5 changes")
	})
}

func TestTopicThatAnApplicationCreatesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		client := kadm.NewClient(c.client("admin"))
		create := func() {
			_, err := client.CreateTopic(t.Context(), 1, 1, nil, "orders")
			c.must(err)
		}
		code, notes := c.try("admin", "topics: {orders: {replicationFactor: 3}}", create, "--execute")
		if code != exit.Failed || !strings.Contains(notes, "an application or another run has created orders first") ||
			!strings.Contains(notes, "gracchus topic alter orders --replication-factor 3 --execute") {
			t.Errorf("exit code %d: %s", code, notes)
		}
	})
}

// A broker is alive for the cluster, but falls silent during the run. So nothing proves that it has the new ACL.
func TestSilentBrokerStopsTheRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.apply("acls: {User:shop: [{topic: orders, allow: Write}]}")
		const file = "acls: {User:shop: [{topic: orders, prefix: true, allow: Write}]}"
		client := c.client("admin")
		for range 2 { // the second run may have only the removal
			code, notes := c.try("admin", file, func() { c.deaf[3].Store(true) }, "--execute", "--timeout", "5s")
			c.deaf[3].Store(false)
			if code != exit.Unreachable || !strings.Contains(notes, "broker 3 does not respond") {
				t.Fatalf("exit code %d: %s", code, notes)
			}
			acls, err := admin.AllACLs(t.Context(), client)
			if err != nil || len(acls) == 0 || acls[0].PatternType != "LITERAL" {
				t.Fatalf("the ACLs are %v: %v", acls, err)
			}
		}
		c.apply(file)
	})
}

// An earlier run has added the prefix, and broker 3 has not heard of it.
func TestLateBrokerStopsTheRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "zookeeper.session.timeout.ms=60000")
		c.apply("acls: {User:shop: [{topic: orders, allow: Write}]}")
		first := c.client("admin").Broker(1)
		acls, err := admin.AllACLs(t.Context(), first)
		c.must(err)
		prefix := acls[0].Filter()
		prefix.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		c.brokers.Net.Cut(simulator.ZooKeeperHost, simulator.BrokerHost(3))
		defer c.brokers.Net.Mend(simulator.ZooKeeperHost, simulator.BrokerHost(3))
		c.must(admin.CreateACLs(t.Context(), first, []admin.ACL{admin.NewACL(prefix)}))
		c.expect("admin", "acls: {User:shop: [{topic: orders, prefix: true, allow: Write}]}", exit.Failed,
			"nothing has changed: broker 3 does not show the ACL allow User:shop Write on topic prefix orders, so it is not safe to remove 1 ACL", "--timeout", "4s")
	})
}

func TestStoppedBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.apply("topics: {gone: {replicationFactor: 3}}")
		client := c.client("admin")
		onThird := kmsg.CreateTopicsRequestTopic{Topic: "moving", NumPartitions: -1, ReplicationFactor: -1}
		onThird.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{3}}}
		_, err := client.Request(t.Context(), &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{onThird}})
		c.must(err)
		c.brokers.StopBroker(3)
		c.expect("admin", "topics: {wide: {replicationFactor: 3}}", exit.Failed, "Replication factor: 3 larger than available brokers: 2")
		c.apply("topics: {narrow: {replicationFactor: 2}}\nacls: {User:shop: [{topic: narrow, allow: Write}]}")

		// This move cannot end without broker 3.
		_, err = kadm.NewClient(client).AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"moving": {0: {1}}})
		c.must(err)
		c.expect("admin", "topics: {moving: {partitions: 2}}", exit.Failed, "nothing has changed: topic moving: A partition reassignment is in progress")

		deleting := kadm.NewClient(client)
		deleting.SetTimeoutMillis(1)
		_, err = deleting.DeleteTopics(t.Context(), "gone")
		c.must(err)
		var notes string
		poll.Until(c.t, "the deletion has begun", func() bool {
			_, notes = c.try("admin", "topics: {gone: }", nil, "--execute", "--timeout", "4s")
			return !strings.HasSuffix(notes, "The cluster is as the file says.\n")
		})
		if !strings.Contains(notes, "nothing has changed: topic gone is being deleted") {
			t.Error(notes)
		}
	})
}
