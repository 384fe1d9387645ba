package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestGuards sets a rule for topics on three brokers with TLS, SASL and ACLs. A super user then tries to lose records with the
// scripts of Kafka 3.9.2, also while the controller is killed.
func TestGuards(t *testing.T) {
	t.Parallel()
	superUsers := func(int) []string { return []string{"super.users=User:ANONYMOUS;User:mirror"} } // overrides the site's setting
	g := &guarded{site: startSecuredSite(t, harness.ClusterOptions{Brokers: 3, PropertiesOf: superUsers}, "SCRAM-SHA-256")}
	g.startTools()
	g.tools.expect("kafka-configs --alter --user reader --add-config SCRAM-SHA-256=[password=secret]")
	g.tools.expect("kafka-acls --add --allow-principal User:reader --operation Describe --topic *")
	g.tools.expect("kafka-topics --create --topic orders --config retention.ms=86400000")
	produce(t, g.client, "orders", 1, 10)

	g.expectReader(nil)
	g.tools.expect("kafka-acls --add --deny-principal User:reader --deny-host 127.0.0.0/8 --topic orders")
	g.expectReader(kerr.TopicAuthorizationFailed)

	g.tools.expect(forAllBrokers + "--add-config-file " + g.file(guardRule+"topics=(orders|pay)[a-z]*", guardRule+"protect=true", guardRule+"replicas.min=3"))
	g.awaitProtection()
	g.tools.expect("kafka-configs --describe --entity-type brokers --entity-default", `rule.money.topics=\(orders\|pay\)\[a-z\]\* sensitive=false`)
	g.tryToLoseRecords()

	controller := g.awaitController()
	controller.Kill()
	g.requestDeletionLikeAnOldTool("orders")
	g.tools.expectExit("1", "kafka-topics --delete --topic orders", "The rule 'money' protects the topic 'orders'")
	g.awaitLog(`refused a request in ZooKeeper to delete a topic.* topic=orders`)
	controller.Start()
	g.awaitInSync()
	g.tryToLoseRecords()

	g.tools.expect(forAllBrokers + "--delete-config " + guardRule + "topics," + guardRule + "protect," + guardRule + "replicas.min")
	g.tools.expect("kafka-configs --alter --topic orders --add-config retention.ms=3600000")
	g.tools.expect("kafka-topics --delete --topic orders")
	const author = `msg=change principal=User:mirror host=127.0.0.1 client=adminclient-\d+ listener=REMOTE `
	g.awaitLog(author + `api=DeleteTopics resource=Topic:orders result=refused error=POLICY_VIOLATION reason="The rule 'money'`)
	g.awaitLog(author + `api=AlterConfigs resource=Broker:<default> result=done .*old.` + guardRule + `protect=true`)
	g.awaitLog(author + `api=IncrementalAlterConfigs resource=Topic:orders result=done old.retention.ms=86400000 new.retention.ms=3600000`)
	g.awaitLog(author + `api=DeleteTopics resource=Topic:orders result=done .*old.retention.ms=3600000`)
}

const (
	guardRule     = "gracchus.topic.rule.money."
	forAllBrokers = "kafka-configs --alter --entity-type brokers --entity-default "
)

// guarded is the cluster of TestGuards.
type guarded struct {
	*site
	tools *toolShell
}

// startTools lets Kafka's tools log in as the site's user.
func (g *guarded) startTools() {
	g.awaitLogin()
	jvm := harness.CompileJava(g.t, "kafka", "../clients/KafkaTools.java").Command("KafkaTools")
	world := newMemberWorld(g.t, g.cluster, g.cluster.Addrs())
	g.tools = world.startToolShell(jvm, "--bootstrap-server", strings.Join(g.linkAddrs(), ","), "--command-config", g.file(g.login...))
}

// awaitLogin waits until each broker knows the site's user and its rights. Kafka's tools do not repeat a refused request.
func (g *guarded) awaitLogin() {
	for _, addr := range g.linkAddrs() {
		user := client(g.t, nil, append(slices.Clip(g.asUser), kgo.SeedBrokers(addr))...)
		upTo(time.Minute).Until(g.t, "the user may create topics at "+addr, func() bool {
			req := &kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true, EndpointType: 1}
			resp, err := req.RequestWith(within(g.t, 5*time.Second), user.SeedBrokers()[0])
			return err == nil && resp.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationCreate) != 0
		})
	}
}

// file returns a new file with these lines.
func (g *guarded) file(lines ...string) string {
	path := filepath.Join(g.t.TempDir(), "file")
	require(g.t, path, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}

// awaitProtection waits until each broker knows the rule, and would refuse a shorter retention.
func (g *guarded) awaitProtection() {
	shorter := []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: text("1")}},
	}}
	for i, broker := range g.brokers {
		upTo(time.Minute).Until(g.t, fmt.Sprint("broker ", i+1, " protects the topic"), func() bool {
			req := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: shorter}
			resp, err := req.RequestWith(g.ctx(), broker.SeedBrokers()[0])
			return err == nil && resp.Resources[0].ErrorCode == kerr.PolicyViolation.Code
		})
	}
}

// expectReader waits until a user without special rights gets this error for the topic. That user may describe all topics.
func (g *guarded) expectReader(want error) {
	g.t.Helper()
	login := scram.Auth{User: "reader", Pass: "secret"}.AsSha256Mechanism()
	reader := client(g.t, g.linkAddrs(), slices.Concat([]kgo.Opt{kgo.SASL(login)}, g.asUser)...) // the first login counts
	upTo(time.Minute).Until(g.t, fmt.Sprint("the reader gets the error ", want), func() bool {
		m := describe(g.t.Context(), reader, "orders")
		return m != nil && errors.Is(kerr.ErrorForCode(m.Topics[0].ErrorCode), want)
	})
}

func (g *guarded) awaitController() *harness.Member {
	var id int
	upTo(time.Minute).Until(g.t, "a broker names the controller", func() bool {
		id = controllerOf(g.t, g.client)
		return id > 0
	})
	return g.cluster.Member(id)
}

// tryToLoseRecords takes each way that Kafka's scripts offer. The records must still be there.
func (g *guarded) tryToLoseRecords() {
	const protects = "The rule 'money' protects the topic 'orders'"
	s := g.tools
	s.expectExit("1", "kafka-topics --delete --topic orders", protects)
	s.expectExit("1", "kafka-configs --alter --topic orders --add-config retention.ms=1", protects+": a change of retention.ms from 86400000 to 1 ")
	s.expectExit("1", forAllBrokers+"--add-config log.retention.bytes=1", protects)
	s.expectExit("1", "kafka-configs --alter --broker 2 --add-config log.cleanup.policy=compact", protects)
	s.expect("kafka-delete-records --offset-json-file "+g.file(`{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":5}]}`),
		"orders-0 error: .*PolicyViolationException")
	s.expectExit("1", "kafka-reassign-partitions --execute --reassignment-json-file "+
		g.file(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1]}]}`), "replicas must be at least 3, and not 1")
	s.expectExit("1", "kafka-topics --create --topic payments --replication-factor 2", "would break the rule 'money'")

	starts, err := g.admin.ListStartOffsets(g.ctx(), "orders")
	require(g.t, "list the start offsets", cmp.Or(err, starts.Error()))
	if start, end := starts["orders"][0].Offset, ends(g.t, g.client, "orders")[0]; start != 0 || end != 10 {
		g.t.Errorf("the topic has the offsets %d to %d, want 0 to 10", start, end)
	}
}

func (g *guarded) requestDeletionLikeAnOldTool(topic string) {
	conn, registration := dialRegistration(g.t, g.cluster.Member(1))
	defer conn.Close()
	root, _, _ := strings.Cut(registration, "/brokers/")
	_, err := conn.Create(root+"/admin/delete_topics/"+topic, nil, 0, zk.WorldACL(zk.PermAll))
	require(g.t, "request the deletion", err)
}

// awaitLog waits until a line in the log of any broker matches.
func (g *guarded) awaitLog(pattern string) {
	g.t.Helper()
	upTo(time.Minute).Until(g.t, fmt.Sprintf("a log has %q", pattern), func() bool {
		var logs string
		for _, m := range g.cluster.Members {
			logs += m.Output()
		}
		return regexp.MustCompile(pattern).MatchString(logs)
	})
}
