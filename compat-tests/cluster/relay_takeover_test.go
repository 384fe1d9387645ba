package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestRelayTakeOver replaces broker 2 by a guest that does not know relay topics: Kafka 3.9.2. The guest follows a
// relay partition, is killed, and recovers it. Then it leads the partition, which has undecided,
// waiting and moved records and an open batch, and hands it back. It also leads two targets.
func TestRelayTakeOver(t *testing.T) {
	t.Parallel()
	v := startRelayVisit(t)
	v.fill()
	v.guest.Terminate(time.Minute)
	v.guest.Replace()
	v.guest.Start()
	v.follow()
	v.crash()
	v.leadGuardedTarget()
	v.openBatch()
	v.lead("in", 2)
	v.cluster.Member(3).Heal()
	v.storeUnchecked()
	v.askCommands()
	v.refuseChange()
	v.lead("in", 1)
	v.finish()
}

// relayVisit is the cluster of TestRelayTakeOver. Broker 1 is the controller. The routing key of a
// record is the name of its target.
type relayVisit struct {
	t       *testing.T
	cluster *harness.Cluster
	guest   *harness.Member
	client  *kgo.Client
	brokers []*kgo.Client
}

const inAnHour = "relay.delay.ms=3600000"

func startRelayVisit(t *testing.T) *relayVisit {
	c := harness.StartCluster(t, harness.ClusterOptions{First: []int{1}, Session: steadySession, Properties: []string{
		"auto.leader.rebalance.enable=false", "replica.lag.time.max.ms=300000", "replica.fetch.backoff.ms=100",
		"gracchus.failover.timeout.ms=0", // openBatch needs a follower that is cut off and stays in the ISR
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true",
	}})
	v := &relayVisit{t: t, cluster: c, guest: c.Member(2), brokers: each(t, c)}
	v.client = client(t, c.Addrs()[:1], kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(20*time.Millisecond))
	for topic, replicas := range map[string][]int32{"out": {1}, "checks": {1}, "failed": {1}, "guarded": {1, 2}, "slow": {3, 2}} {
		createAssigned(t, v.client, topic, [][]int32{replicas})
	}
	createAssigned(t, v.client, "in", [][]int32{{1, 2}}, "segment.bytes=1048576", "file.delete.delay.ms=100", ".enable=true", ".failed.topic=failed",
		".check.topic=checks", ".check.backoff.ms=3600000", ".route.out=out", ".route.guarded=guarded", ".route.slow=slow")
	v.allow(kadm.OpRead) // now the topic has an ACL, so nobody may write to it
	return v
}

// allow gives everybody a right on the topic guarded.
func (v *relayVisit) allow(op kadm.ACLOperation) {
	v.t.Helper()
	acl := kadm.NewACLs().Allow("User:ANONYMOUS").AllowHosts("*").Topics("guarded").ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
	results, err := kadm.NewClient(v.client).CreateACLs(within(v.t, time.Minute), acl)
	if err != nil || results[0].Err != nil {
		v.t.Fatalf("create an ACL: error %v, results %+v", err, results)
	}
}

// message returns a record for the topic out. Its value begins with its id.
func (v *relayVisit) message(id string, headers ...string) *kgo.Record {
	return relayRecord("in", 0, "out", []byte(id), append(headers, "relay.id="+id)...)
}

func (v *relayVisit) action(verb, id string) *kgo.Record { return v.message(id, "relay.action="+verb) }

func (v *relayVisit) to(target, value string) *kgo.Record {
	return relayRecord("in", 0, target, []byte(value))
}

// padded adds spaces to a record's value.
func padded(r *kgo.Record, spaces int) *kgo.Record {
	r.Value = append(r.Value, bytes.Repeat([]byte(" "), spaces)...)
	return r
}

func (v *relayVisit) send(records ...*kgo.Record) {
	v.t.Helper()
	if err := v.client.ProduceSync(within(v.t, time.Minute), records...).FirstErr(); err != nil {
		v.t.Fatal(err)
	}
}

func (v *relayVisit) await(what string, is func(relayReport) bool) {
	v.t.Helper()
	awaitRelay(v.t, v.brokers[:1], "in", 1, what, is)
}

func (v *relayVisit) awaitPending(undecided, waiting int64) {
	v.t.Helper()
	v.await(fmt.Sprintf("%d records are undecided and %d wait", undecided, waiting), func(r relayReport) bool {
		return r.Undecided == undecided && r.Waiting == waiting && r.Ready+r.Unread == 0
	})
}

// awaitPartition waits until a broker's metadata of a topic's partition satisfies is.
func (v *relayVisit) awaitPartition(broker int32, topic, what string, is func(kmsg.MetadataResponseTopicPartition) bool) {
	v.t.Helper()
	upTo(time.Minute).Until(v.t, topic+": "+what, func() bool {
		m := describe(v.t.Context(), v.brokers[broker-1], topic)
		return m != nil && len(m.Topics[0].Partitions) == 1 && is(m.Topics[0].Partitions[0])
	})
}

// lead makes a broker the leader of a topic.
func (v *relayVisit) lead(topic string, leader int32) {
	v.t.Helper()
	var replicas []int32
	v.awaitPartition(1, topic, "both replicas are in sync", func(p kmsg.MetadataResponseTopicPartition) bool {
		replicas = p.Replicas
		return len(p.ISR) == 2
	})
	if replicas[0] != leader {
		slices.Reverse(replicas)
	}
	admin := kadm.NewClient(v.client)
	moved, err := admin.AlterPartitionAssignments(within(v.t, time.Minute), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	if err = errors.Join(err, moved.Error()); err != nil {
		v.t.Fatal(err)
	}
	v.awaitPartition(leader, topic, fmt.Sprintf("broker %d leads", leader), func(p kmsg.MetadataResponseTopicPartition) bool {
		if p.Leader != leader {
			admin.ElectLeaders(within(v.t, 10*time.Second), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
		}
		return p.Leader == leader
	})
}

// fill puts pending records into the first segment, and fills it with records that are rolled back.
func (v *relayVisit) fill() {
	v.send(v.action("half", "old-commit"), v.action("half", "old-rollback"), v.action("half", "old-undecided"),
		v.message("old-cancel", inAnHour), v.message("old-waiting", inAnHour), v.to("guarded", "without an ACL"))
	for i := range 12 {
		v.send(padded(v.action("half", fmt.Sprint(i)), 100_000), v.action("rollback", fmt.Sprint(i)))
	}
	v.awaitPending(3, 2)
}

// follow lets the guest replicate steps, moves and a checkpoint. After it, the old records exist only as moves.
func (v *relayVisit) follow() {
	v.lead("in", 1)
	v.send(v.action("half", "new-commit"), v.message("new-waiting", inAnHour), padded(v.message("large"), 50_000))
	upTo(time.Minute).Until(v.t, "the log start has moved", func() bool { return lowestStart(v.t, v.client, "in") > 0 })
	v.awaitPending(4, 3)
}

// crash kills the guest. It must find the partition's batches in its own files, so it cannot
// reach the leader while it starts.
func (v *relayVisit) crash() {
	t := v.t
	start, end := lowestStart(t, v.client, "in"), ends(t, v.client, "in")[0]
	v.guest.Kill()
	conn, registration := dialRegistration(t, v.guest)
	defer conn.Close()
	upTo(time.Minute).Until(t, "the guest is no longer registered", func() bool {
		_ = conn.Delete(registration, -1) // as the end of its long session would; the metadata shows the result
		m := describe(t.Context(), v.brokers[0], "in")
		return m != nil && len(m.Brokers) == 2
	})
	v.guest.CutFromPeers()
	v.guest.Start()
	ours, err1 := batchesBetween(replicaDir(v.cluster.Member(1), "in", 0), start, end)
	theirs, err2 := batchesBetween(replicaDir(v.guest, "in", 0), start, end)
	if at, same := differ(ours, theirs); !same || len(ours) == 0 || err1 != nil || err2 != nil {
		t.Fatalf("after the recovery, the replicas differ from offset %d on (%d and %d bytes); errors %v, %v", at, len(ours), len(theirs), err1, err2)
	}
	v.guest.Heal()
}

// leadGuardedTarget checks that forwarded records wait until the brokers' user may write to the guest's topic.
func (v *relayVisit) leadGuardedTarget() {
	v.lead("guarded", 2)
	v.send(v.to("guarded", "with an ACL"))
	v.await("the queue waits for the right WRITE", func(r relayReport) bool {
		return len(r.Blocked) == 1 && r.Blocked[0].Topic == "guarded" && strings.Contains(r.Blocked[0].Error, "WRITE")
	})
	v.want("guarded", "without an ACL")
	v.allow(kadm.OpWrite)
	v.awaitPending(4, 3)
}

// openBatch leaves a batch open that the guest has appended to its target, and cannot acknowledge.
func (v *relayVisit) openBatch() {
	v.lead("slow", 2)
	v.cluster.Member(3).CutFromPeers()
	v.send(v.to("slow", "open"))
	v.await("the batch is open", func(r relayReport) bool {
		appended, _ := batchesBetween(replicaDir(v.guest, "slow", 0), 0, math.MaxInt64)
		return len(appended) > 0 && r.Ready == 1 && len(r.Blocked) == 1
	})
	v.send(v.to("slow", "behind it"), v.message("soon", "relay.delay.ms=500"))
}

// storeUnchecked sends good and bad records to the guest.
func (v *relayVisit) storeUnchecked() {
	v.awaitPartition(1, "in", "broker 1 knows the new leader", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 2 })
	v.send(v.action("commit", "old-commit"), v.action("commit", "new-commit"), v.action("rollback", "old-rollback"), v.action("cancel", "old-cancel"),
		v.message("plain"), v.message("bad-delay", "relay.delay.ms=-1"), v.message("timer", "relay.delay.ms=1"), v.action("half", "guest-undecided"),
		v.message("bad-name", "relay.nonsense=1"), v.action("prepare", "bad-action"), v.message("bad-time", "relay.delay.ms=99999999999999"))
	if reports := relayReports(v.t.Context(), v.brokers[1], "in"); len(reports) > 0 {
		v.t.Errorf("the guest reports %+v", reports)
	}
	if all := readTopic(v.t, v.cluster, "in", kgo.ReadCommitted()); string(all[len(all)-1].Value) != "bad-time" {
		v.t.Errorf("the last record that the guest serves is %q", all[len(all)-1].Value)
	}
}

// askCommands checks that the commands notice the guest, also if it is their bootstrap server.
func (v *relayVisit) askCommands() {
	for command, want := range map[string]string{
		"relay describe in":                    "broker 2 does not support relay topics",
		"doctor":                               "Broker 2 leads 1 relay partition but does not support relay topics",
		"relay create other --route another=#": "every broker needs the feature",
	} {
		args := append(strings.Fields(command), "--bootstrap-server", v.cluster.Addrs()[1])
		if said, err := exec.Command(harness.Binary(v.t), args...).CombinedOutput(); !strings.Contains(string(said), want) || strings.Contains(string(said), "created topic") {
			v.t.Errorf("gracchus %s: error %v, want %q in:\n%s", command, err, want, said)
		}
	}
}

// refuseChange checks that Kafka refuses a change of settings that keeps the relay settings.
func (v *relayVisit) refuseChange() {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "in",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: text("1")}},
	}}
	resp, err := req.RequestWith(within(v.t, time.Minute), v.brokers[1].SeedBrokers()[0])
	if err != nil || resp.Resources[0].ErrorCode != kerr.InvalidConfig.Code {
		v.t.Errorf("a change of retention.ms at Kafka: error %v, response %+v; want INVALID_CONFIG", err, resp)
	}
}

// finish decides the remaining records. A record that was lost would make its decision fail.
func (v *relayVisit) finish() {
	v.awaitPending(2, 2)
	v.send(v.action("commit", "old-undecided"), v.action("commit", "guest-undecided"), v.action("cancel", "old-waiting"), v.action("cancel", "new-waiting"))
	v.awaitPending(0, 0)
	v.want("out", "large", "soon", "old-commit", "new-commit", "plain", "timer", "old-undecided", "guest-undecided")
	v.want("failed", "bad-delay invalid", "bad-name invalid", "bad-action invalid", "bad-time invalid")
	v.want("slow", "open", "behind it")
	v.want("guarded", "without an ACL", "with an ACL")
}

// want checks the records of a topic, in any order. Each is its value, and then its error.
func (v *relayVisit) want(topic string, want ...string) {
	v.t.Helper()
	var got []string
	for _, r := range readTopic(v.t, v.cluster, topic, kgo.ReadUncommitted()) {
		got = append(got, strings.TrimSpace(string(r.Value)+" "+headerOf(r, "relay.error")))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		v.t.Errorf("%s has %q, want %q", topic, got, want)
	}
}
