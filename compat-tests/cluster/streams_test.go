package cluster

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// streamsSession is short, because the tests wait for the sessions of killed instances. The counts must also be exact if a
// live instance loses its session.
const streamsSession = 6 * time.Second

// TestStreamsApplication takes a Kafka Streams application with three instances through its life. It begins in a classic group,
// changes to a streams group, meets faults, shuts itself down, gets another topology, and changes its protocol twice more.
// After each step, each input record is counted exactly once, so no step may lose an offset. Kafka's tools also work on the group.
// The application runs under rules for topics that its internal topics would break.
//
// CLUSTER_FAULTS is the number of faults (default 3). CLUSTER_SEED repeats their choice. COMPAT_JAVA is the release of Kafka Streams
// (default 4.3). COMPAT_TARGETS=kafka runs the steps without faults and with one topology on Kafka 4.3.1, to check the test itself.
func TestStreamsApplication(t *testing.T) {
	t.Parallel()
	w := startStreamsWorld(t)
	w.setRules(kadm.SetConfig)
	w.runAs("classic", w.instances[:2])
	w.awaitTrim()
	w.closeAll(w.instances[:2])
	w.runAs("streams", w.instances)
	w.checkInternalTopics()
	if w.cluster != nil {
		w.causeFaults()
	}
	w.queryCounts()
	tools := w.startTools()
	w.describeWithTools(tools)
	w.refuseOtherTopology()
	w.shutDown(w.instances[:2])

	w.app.SecondStore = w.cluster != nil // Kafka refuses this also in an empty group
	for _, protocol := range []string{"streams", "classic", "streams"} {
		w.runAs(protocol, w.instances[:1])
		w.closeAll(w.instances[:1])
	}
	w.setRules(kadm.DeleteConfig)
	w.deleteWithTools(tools)
}

// streamsWorld is the cluster and the application of TestStreamsApplication.
type streamsWorld struct {
	*memberWorld
	app       streamsapp.App
	instances []*streamsapp.Instance
	audit     *streamsapp.Audit
}

func startStreamsWorld(t *testing.T) *streamsWorld {
	properties := func(replicas int) []string {
		return memberProperties(replicas, append(streamsapp.BrokerProperties(streamsSession),
			fmt.Sprint("default.replication.factor=", replicas), fmt.Sprint("transaction.state.log.replication.factor=", replicas),
			"transaction.state.log.num.partitions=3", "replica.fetch.backoff.ms=100", "replica.lag.time.max.ms=5000",
			"leader.imbalance.check.interval.seconds=5", "leader.imbalance.per.broker.percentage=0")...)
	}
	w := &streamsWorld{}
	if os.Getenv("COMPAT_TARGETS") == "kafka" {
		b := harness.StartKafka4(t, harness.Options{Properties: properties(1)})
		w.memberWorld = newMemberWorld(t, nil, []string{b.Addr})
	} else {
		c := harness.StartCluster(t, harness.ClusterOptions{Session: steadySession, Properties: properties(3)})
		w.memberWorld = newMemberWorld(t, c, c.Addrs())
	}
	w.app = streamsapp.App{ID: "counter", Brokers: w.addrs}
	w.create(w.app.Input(), streamsapp.Partitions)
	w.create(w.app.Output(), streamsapp.Partitions)
	w.configure(w.app.ID, streamsapp.StandbySetting)
	release := os.Getenv("COMPAT_JAVA")
	if release == "" {
		release = harness.KRaftRelease
	}
	w.instances = streamsapp.Launch(t, release, 3)
	w.audit = w.app.Audit(t)
	return w
}

// setRules sets or deletes rules that cover all topics. Kafka stores and ignores them.
func (w *streamsWorld) setRules(op kadm.IncrementalOp) {
	w.t.Helper()
	const rule = "gracchus.topic.rule.all."
	var changes []kadm.AlterConfig
	for name, value := range topicSettings("gracchus.topic.name.pattern=[a-z]+", rule+"topics=.*", rule+"protect=true", rule+"replicas.min=3",
		rule+"partitions.min=6", rule+"config.cleanup.policy.values=delete", rule+"config.retention.ms.max=604800000") {
		changes = append(changes, kadm.AlterConfig{Op: op, Name: name, Value: value})
	}
	altered, err := w.admin.AlterBrokerConfigs(within(w.t, time.Minute), changes)
	require(w.t, "send the rules", err)
	require(w.t, "change the rules", altered[0].Err)
}

// awaitTrim waits until the application has deleted records that it has read from its repartition topic.
func (w *streamsWorld) awaitTrim() {
	w.t.Helper()
	w.await("the repartition topic is trimmed", func() bool {
		w.app.Produce(w.t) // Streams trims after a commit
		starts, err := w.admin.ListStartOffsets(w.soon(), w.app.Repartition())
		return cmp.Or(err, starts.Error()) == nil && starts[w.app.Repartition()][0].Offset > 0
	})
}

func (w *streamsWorld) log(format string, args ...any) {
	w.t.Helper()
	w.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// runAs starts instances of the stopped application with a group protocol, and lets them count.
func (w *streamsWorld) runAs(protocol string, instances []*streamsapp.Instance) {
	w.t.Helper()
	w.log("%d instances start with the protocol %s", len(instances), protocol)
	w.app.Protocol = protocol
	for _, i := range instances {
		i.Start(w.app)
	}
	w.awaitCounting(instances)
	w.awaitType(w.app.ID, protocol)
}

// awaitCounting waits until these instances have all tasks, and have counted new records of each partition.
func (w *streamsWorld) awaitCounting(instances []*streamsapp.Instance) map[string]int {
	w.t.Helper()
	w.awaitSettled(instances)
	w.app.Produce(w.t)
	return w.audit.AwaitExact()
}

// awaitSettled waits until the instances agree with each other, and with the coordinator of a streams group.
func (w *streamsWorld) awaitSettled(instances []*streamsapp.Instance) {
	w.t.Helper()
	if w.app.Protocol == "classic" {
		streamsapp.AwaitSettled(w.t, instances...)
		return
	}
	var tasks streamsapp.Tasks
	var group kmsg.StreamsGroupDescribeResponseGroup
	settled := false
	defer func() {
		if !settled {
			w.t.Logf("the instances have %+v, and the coordinator says %+v", tasks, group)
		}
	}()
	w.await("the coordinator describes the tasks of the instances", func() bool {
		tasks = streamsapp.AwaitSettled(w.t, instances...)
		group, _ = streamsapp.Describe(w.client, w.app.ID) // after an error it has no state
		settled = group.State == "Stable" && len(group.Members) == len(instances) && reflect.DeepEqual(streamsapp.TasksOf(group), tasks)
		return settled
	})
}

func (w *streamsWorld) closeAll(instances []*streamsapp.Instance) {
	w.t.Helper()
	for _, i := range instances {
		i.Close()
	}
	w.awaitEmpty()
}

// awaitEmpty waits until the group has no members.
func (w *streamsWorld) awaitEmpty() {
	w.t.Helper()
	w.await("the group is empty", func() bool {
		listed, err := w.admin.ListGroupsByType(w.soon(), []string{w.app.Protocol})
		return err == nil && listed[w.app.ID].State == "Empty"
	})
}

// checkInternalTopics checks the replicas and the settings of the topics that the coordinator has created.
func (w *streamsWorld) checkInternalTopics() {
	w.t.Helper()
	for topic, policy := range map[string]string{w.app.Repartition(): "delete", w.app.Changelog(): "compact"} {
		w.await(fmt.Sprintf("%s has its replicas, and the cleanup policy %s", topic, policy), func() bool {
			topics, err := w.admin.ListTopics(w.soon(), topic)
			if err != nil {
				return false
			}
			partitions := topics[topic].Partitions
			return len(partitions) == streamsapp.Partitions && partitions.NumReplicas() == len(w.addrs) && w.policyOf(topic) == policy
		})
	}
}

// policyOf returns the cleanup policy of a topic, or "" after an error.
func (w *streamsWorld) policyOf(topic string) string {
	described, err := w.admin.DescribeTopicConfigs(w.soon(), topic)
	if err != nil {
		return ""
	}
	for _, c := range described[0].Configs {
		if c.Key == "cleanup.policy" {
			return c.MaybeValue()
		}
	}
	return ""
}

// queryCounts finds all counts with interactive queries.
func (w *streamsWorld) queryCounts() {
	w.t.Helper()
	counts := w.awaitCounting(w.instances)
	w.log("the counts are %v", counts)
	streamsapp.ExpectCounts(w.t, counts, w.instances...)
}

// refuseOtherTopology restarts the last instance with another topology. It fails, and the others go on.
func (w *streamsWorld) refuseOtherTopology() {
	w.t.Helper()
	w.log("an instance restarts with another topology")
	changed, last := w.app, w.instances[2]
	changed.SecondStore = true
	last.Close()
	last.Start(changed)
	failures := last.AwaitState("ERROR").Failures
	if len(failures) != 1 || !strings.Contains(failures[0], "InvalidRequestException") {
		w.t.Errorf("the instance with another topology has the failures %q, want an InvalidRequestException", failures)
	}
	w.awaitCounting(w.instances[:2])
}

// shutDown lets one instance ask for the shutdown of the application. All instances must stop.
func (w *streamsWorld) shutDown(instances []*streamsapp.Instance) {
	w.t.Helper()
	w.log("an instance asks for the shutdown")
	instances[0].AskForShutdown()
	w.app.Produce(w.t)
	for _, i := range instances {
		status := i.AwaitState("ERROR")
		if len(status.Failures) > 0 {
			w.t.Errorf("the instance at %s has stopped for another reason: %q", i.Endpoint, status.Failures)
		}
	}
	w.awaitEmpty()
}
