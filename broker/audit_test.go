package broker_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// auditedBroker is a broker whose audit log goes to its ordinary log. Its clients log in with a password.
type auditedBroker struct {
	t      *testing.T
	host   *simulator.Host
	log    *sharedText
	client *kgo.Client // of alice
	admin  *kadm.Client
	apis   map[string]bool // the APIs of the lines that the test has seen
}

// secret is in all passwords of these tests.
const secret = "hush"

func startAudited(t *testing.T, hasAuthorizer bool) *auditedBroker {
	a := &auditedBroker{t: t, host: simulator.NewHost(), log: &sharedText{}, apis: map[string]bool{}}
	a.host.Logger = slog.New(slog.NewTextHandler(a.log, nil))
	properties := map[string]string{
		"listeners":                      "CLIENTS://" + simulator.HostAddress + ",BROKERS://127.0.0.1:9093",
		"listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,BROKERS:PLAINTEXT",
		"inter.broker.listener.name":     "BROKERS",
		"sasl.enabled.mechanisms":        "PLAIN",
		"listener.name.clients.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`user_alice="hush" user_bob="hush";`,
		"delegation.token.secret.key":                  secret,
		"password.encoder.secret":                      secret,
		"offsets.topic.num.partitions":                 "1",
		"share.coordinator.state.topic.num.partitions": "1",
		"transaction.state.log.num.partitions":         "1",
	}
	if hasAuthorizer {
		properties["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
		properties["super.users"] = "User:alice;User:ANONYMOUS"
	}
	b := a.host.Start(t, properties)
	t.Cleanup(func() { simulator.Stop(t, b) })
	a.client = a.connect("alice")
	a.admin = kadm.NewClient(a.client)
	return a
}

func (a *auditedBroker) connect(user string, options ...kgo.Opt) *kgo.Client {
	login := kgo.SASL(plain.Auth{User: user, Pass: secret}.AsMechanism())
	c := a.host.Client(a.t, append([]kgo.Opt{login, kgo.ClientID("tool")}, options...)...)
	a.t.Cleanup(c.Close)
	return c
}

// changes returns the lines about changes since the last call. It leaves out the tries at a coordinator that is not ready.
func (a *auditedBroker) changes() (lines []string) {
	for line := range strings.Lines(a.log.take()) {
		_, fields, isChange := strings.Cut(strings.TrimSpace(line), " level=INFO msg=change ")
		if !isChange || strings.Contains(fields, "COORDINATOR") {
			continue
		}
		if strings.Contains(fields, secret) {
			a.t.Errorf("a line has a secret: %s", fields)
		}
		_, rest, _ := strings.Cut(fields, " api=")
		api, _, _ := strings.Cut(rest, " ")
		a.apis[api] = true
		lines = append(lines, fields)
	}
	return lines
}

// expect compares the new lines. In the wanted ones, … stands for any text.
func (a *auditedBroker) expect(want ...string) {
	a.t.Helper()
	got := a.changes()
	matches := func(line, pattern string) bool {
		for part := range strings.SplitSeq(pattern, "…") {
			var found bool
			if _, line, found = strings.Cut(line, part); !found {
				return false
			}
		}
		return line == "" || strings.HasSuffix(pattern, "…")
	}
	if !slices.EqualFunc(got, want, matches) {
		a.t.Errorf("the audit log has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (a *auditedBroker) send(req kmsg.Request) kmsg.Response {
	a.t.Helper()
	resp, err := a.client.Request(a.t.Context(), req)
	if err != nil {
		a.t.Fatal(err)
	}
	return resp
}

func (a *auditedBroker) alter(kind kmsg.ConfigResourceType, resource string, settings ...string) {
	a.t.Helper()
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: resource}
	for _, s := range settings {
		c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: s, Op: kmsg.IncrementalAlterConfigOpDelete}
		if name, value, sets := strings.Cut(s, "="); sets {
			c = kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
		}
		r.Configs = append(r.Configs, c)
	}
	a.send(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}})
}

// changesNothing lists the requests that are no change by an administrator. Some are the usual work of clients or brokers.
var changesNothing = []protocol.APIKey{
	protocol.Produce, protocol.Fetch, protocol.ShareFetch, protocol.ShareAcknowledge, protocol.ListOffsets, protocol.OffsetForLeaderEpoch,
	protocol.ApiVersions, protocol.SaslHandshake, protocol.SaslAuthenticate, protocol.FindCoordinator, protocol.OffsetFetch,
	protocol.JoinGroup, protocol.SyncGroup, protocol.Heartbeat, protocol.ConsumerGroupHeartbeat, protocol.ShareGroupHeartbeat,
	protocol.InitProducerId, protocol.AddPartitionsToTxn, protocol.AddOffsetsToTxn, protocol.EndTxn, protocol.TxnOffsetCommit,

	protocol.DescribeCluster, protocol.DescribeTopicPartitions, protocol.DescribeGroups, protocol.ConsumerGroupDescribe,
	protocol.StreamsGroupDescribe, protocol.ShareGroupDescribe, protocol.DescribeShareGroupOffsets, protocol.DescribeProducers,
	protocol.DescribeTransactions, protocol.DescribeClientQuotas, protocol.DescribeDelegationToken, protocol.DescribeUserScramCredentials,
	protocol.DescribeLogDirs, protocol.DescribeAcls, protocol.ListGroups, protocol.ListTransactions, protocol.ListPartitionReassignments,
	protocol.ListConfigResources,

	protocol.LeaderAndIsr, protocol.StopReplica, protocol.UpdateMetadata, protocol.ControlledShutdown, protocol.AlterPartition,
	protocol.AllocateProducerIds, protocol.Envelope, protocol.InitializeShareGroupState, protocol.ReadShareGroupState,
	protocol.WriteShareGroupState, protocol.DeleteShareGroupState, protocol.ReadShareGroupStateSummary,
}

func TestEveryChangeHasAnAuthor(t *testing.T) {
	for _, hasAuthorizer := range []bool{false, true} {
		t.Run(fmt.Sprint("authorizer=", hasAuthorizer), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := startAudited(t, hasAuthorizer)
				a.changeTopics()
				a.changeSettings()
				a.changeSecurity(hasAuthorizer)
				a.changeGroups()
				a.changeCluster()
				for _, k := range a.send(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
					if key := protocol.APIKey(k.ApiKey); a.apis[key.String()] == slices.Contains(changesNothing, key) {
						t.Errorf("%s must either write to the audit log in this test, or be in changesNothing", key)
					}
				}
			})
		})
	}
}

func (a *auditedBroker) changeTopics() {
	ctx := a.t.Context()
	a.admin.ValidateCreateTopics(ctx, 1, 1, nil, "orders")
	a.admin.CreateTopic(ctx, -1, -1, map[string]*string{"segment.ms": new("60000")}, "orders")
	a.admin.CreateTopic(ctx, 1, 1, map[string]*string{"token": new(secret)}, "x\nprincipal=User:bob")
	a.expect("principal=User:alice host=… client=tool listener=CLIENTS api=CreateTopics resource=Topic:orders result=done "+
		"new.partitions=1 new.replicas=1 new.segment.ms=60000",
		`resource="Topic:x\nprincipal=User:bob" result=refused error=INVALID_TOPIC_EXCEPTION reason=… new.token=[hidden]`)

	a.admin.ValidateUpdatePartitions(ctx, 3, "orders")
	a.admin.UpdatePartitions(ctx, 2, "orders")
	a.expect("api=CreatePartitions resource=Topic:orders result=done old.partitions=1 new.partitions=2")

	simulator.Produce(a.t, a.connect("alice"), "orders", 1, "a", "b", "c")
	for range 2 { // the second request deletes nothing
		a.admin.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "orders", At: 2}}.Offsets())
	}
	a.expect("api=DeleteRecords resource=Partition:orders-0 result=done old.start.offset=0 new.start.offset=2")

	a.send(&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}})
	a.expect("api=Metadata resource=Topic:auto result=done new.partitions=1 new.replicas=1")

	join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis, join.ProcessID = "app", "member", 60_000, new("process")
	join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"orders"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "app-changelog"}}},
	}}
	a.admin.FetchOffsets(ctx, "app") // waits for the coordinator
	a.client.Broker(1).Request(ctx, join)
	a.expect("api=StreamsGroupHeartbeat resource=Topic:app-changelog result=done new.partitions=2 new.replicas=1")

	// Without a timeout, the response comes before the end.
	hasty := kmsg.CreateTopicsRequestTopic{Topic: "hasty", NumPartitions: 2, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("5000")}}}
	id := a.send(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{hasty}}).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
	a.expect("resource=Topic:hasty result=done error=REQUEST_TIMED_OUT new.partitions=2…")
	synctest.Wait()
	a.send(&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}})
	a.admin.DeleteTopics(ctx, "auto", "missing")
	a.expect("api=DeleteTopics resource=Topic:hasty result=unconfirmed error=REQUEST_TIMED_OUT old.id="+protocol.TopicID(id).String()+
		" old.partitions=2 old.replicas=1 old.retention.ms=5000",
		"resource=Topic:auto result=done old.id=… old.partitions=1 old.replicas=1",
		"resource=Topic:missing result=refused error=UNKNOWN_TOPIC_OR_PARTITION")
}

func (a *auditedBroker) changeSettings() {
	const topic, broker = kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker
	ctx := a.t.Context()
	a.alter(broker, "", "log.retention.ms=86400000")
	a.alter(broker, "1", "log.retention.ms=72000000")
	a.alter(broker, "1", "log.retention.ms")
	a.expect(`resource=Broker:<default> result=done old.log.retention.ms="log.retention.hours=168 (inherited)" new.log.retention.ms=86400000`,
		`resource=Broker:1 result=done old.log.retention.ms="86400000 (inherited)" new.log.retention.ms=72000000`,
		`resource=Broker:1 result=done old.log.retention.ms=72000000 new.log.retention.ms="86400000 (inherited)"`)

	a.alter(topic, "orders", "retention.ms=3600000")
	a.alter(topic, "orders", "retention.ms=soon")
	replacement := []kadm.AlterConfig{{Name: "segment.ms", Value: new("70000")}}
	a.admin.ValidateAlterTopicConfigs(ctx, replacement, "orders")
	a.admin.ValidateAlterTopicConfigsState(ctx, replacement, "orders")
	a.admin.AlterTopicConfigsState(ctx, replacement, "orders")
	a.expect(`api=IncrementalAlterConfigs resource=Topic:orders result=done old.retention.ms="86400000 (inherited)" new.retention.ms=3600000`,
		`result=refused error=INVALID_CONFIG reason="…soon…" old.retention.ms=3600000 new.retention.ms=soon`,
		`api=AlterConfigs resource=Topic:orders result=done old.retention.ms=3600000 new.retention.ms="86400000 (inherited)" `+
			`old.segment.ms=60000 new.segment.ms=70000`)

	a.alter(broker, "1", "listener.name.other.ssl.key.password="+secret, "plugin.token="+secret)
	a.alter(broker, "1", "plugin.token")
	a.alter(broker, "1", "listener.name.clients.plain.sasl.jaas.config="+secret+" "+secret, "num.io.threads=many")
	a.alter(broker, "", "gracchus.topic.name.pattern=[a-z].*")
	a.alter(broker, "", "gracchus.topic.name.pattern")
	a.expect(`result=done …new.listener.name.other.ssl.key.password=[hidden] old.plugin.token=(none) new.plugin.token=[hidden]`,
		`result=done old.plugin.token=[hidden] new.plugin.token=(none)`,
		`result=refused error=INVALID_REQUEST reason=[hidden] …jaas.config=[hidden] …new.num.io.threads=many`,
		`result=done old.gracchus.topic.name.pattern=… new.gracchus.topic.name.pattern=[a-z].*`,
		`result=done old.gracchus.topic.name.pattern=[a-z].* new.gracchus.topic.name.pattern=…`)

	const rule = "gracchus.topic.rule.keep."
	a.alter(broker, "", rule+"topics=orders", rule+"protect=true")
	a.admin.DeleteTopics(ctx, "orders")
	a.alter(broker, "", rule+"topics", rule+"protect")
	a.expect("result=done old."+rule+"protect=(none) new."+rule+"protect=true old."+rule+"topics=(none) new."+rule+"topics=orders",
		`api=DeleteTopics resource=Topic:orders result=refused error=POLICY_VIOLATION reason="…keep…"`,
		"result=done old."+rule+"protect=true new."+rule+"protect=(none) old."+rule+"topics=orders new."+rule+"topics=(none)")

	a.alter(kmsg.ConfigResourceTypeGroupConfig, "workers", "share.auto.offset.reset=earliest")
	a.alter(kmsg.ConfigResourceTypeBrokerLogger, "1", "root=FATAL") // all later lines show that this silences no change
	a.expect(`resource=Group:workers result=done old.share.auto.offset.reset="latest (inherited)" new.share.auto.offset.reset=earliest`,
		"resource=BrokerLogger:1 result=done old.root=INFO new.root=FATAL")

	quota := func(rate float64) kadm.AlterClientQuotaEntry {
		return kadm.AlterClientQuotaEntry{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("carol")}, {Type: "client-id"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: rate}},
		}
	}
	a.admin.ValidateAlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{quota(1)})
	a.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{quota(1e6), quota(2e6)})
	a.expect("resource=Quota:user/carol/client-id/<default> result=done old.producer_byte_rate=(none) new.producer_byte_rate=1000000",
		"result=done old.producer_byte_rate=1000000 new.producer_byte_rate=2000000")
}

func (a *auditedBroker) changeSecurity(hasAuthorizer bool) {
	ctx := a.t.Context()
	rights := kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow("User:bob").AllowHosts()
	a.admin.CreateACLs(ctx, rights)
	a.admin.DeleteACLs(ctx, rights)
	if hasAuthorizer {
		kadm.NewClient(a.connect("bob")).DeleteTopics(ctx, "orders")
		a.expect("api=CreateAcls resource=Topic:orders result=done new.pattern=Literal new.permission=Allow new.principal=User:bob new.host=* new.operation=Read",
			"api=DeleteAcls resource=Topic:orders result=done old.pattern=Literal old.permission=Allow old.principal=User:bob old.host=* old.operation=Read",
			"principal=User:bob … resource=Topic:orders result=refused error=TOPIC_AUTHORIZATION_FAILED")
	} else {
		a.expect("api=CreateAcls resource=Topic:orders result=refused error=SECURITY_DISABLED…", "api=DeleteAcls … result=refused…")
	}

	a.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "carol", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: secret}})
	a.admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: "carol", Mechanism: kadm.ScramSha256}}, nil)
	a.expect("resource=User:carol result=done old.SCRAM-SHA-256=(none) new.SCRAM-SHA-256=[hidden]",
		"resource=User:carol result=done old.SCRAM-SHA-256=[hidden] new.SCRAM-SHA-256=(none)")

	token, err := a.admin.CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
	if err != nil {
		a.t.Fatal(err)
	}
	a.admin.RenewDelegationToken(ctx, token.HMAC, time.Hour)
	a.admin.ExpireDelegationToken(ctx, token.HMAC, -time.Second)
	done := "resource=DelegationToken:" + token.TokenID + " result=done "
	a.expect(done+`new.owner=User:alice new.renewers="" new.expiry=2000-01-02T…Z`,
		done+"old.owner=User:alice old.expiry=2000-01-02T…Z new.expiry=2000-01-01T01:…Z",
		done+"old.owner=User:alice old.expiry=2000-01-01T01:…Z new.expiry=2000-01-01T00:…Z")
}

func (a *auditedBroker) commit(groupID string, offset int64) {
	a.t.Helper()
	if err := a.admin.CommitAllOffsets(a.t.Context(), groupID, kadm.OffsetsList{{Topic: "orders", At: offset}}.Offsets()); err != nil {
		a.t.Fatal(err)
	}
}

func (a *auditedBroker) changeGroups() {
	ctx := a.t.Context()
	for offset := range int64(20) { // like a consumer that assigns its partitions itself
		a.commit("billing", offset)
		a.commit("billing", offset)
	}
	a.commit("billing", 5)
	a.admin.DescribeGroups(ctx, "billing")
	a.commit("billing", 100)
	a.commit("billing", 101)
	a.expect("api=OffsetCommit resource=Group:billing result=done old.orders-0=(none) new.orders-0=0",
		"old.orders-0=19 new.orders-0=5", "old.orders-0=5 new.orders-0=100")

	a.admin.DeleteOffsets(ctx, "billing", kadm.TopicsSet{"orders": {0: {}}})
	a.commit("reports", 7)
	a.admin.DeleteGroup(ctx, "reports")
	a.expect("api=OffsetDelete resource=Group:billing result=done old.orders-0=101 new.orders-0=(none)",
		"resource=Group:reports result=done old.orders-0=(none) new.orders-0=7",
		"api=DeleteGroups resource=Group:reports result=done old.orders-0=7")

	// A member's commits and its own departure get no line.
	member := a.connect("alice", kgo.ConsumerGroup("members"), kgo.ConsumeTopics("orders"))
	if err := member.CommitRecords(ctx, member.PollFetches(ctx).Records()...); err != nil {
		a.t.Fatal(err)
	}
	member.Close()
	static := a.connect("alice", kgo.ConsumerGroup("static"), kgo.ConsumeTopics("orders"), kgo.InstanceID("pod-0"))
	static.PollFetches(ctx)
	static.Close()
	a.admin.LeaveGroup(ctx, kadm.LeaveGroup("static").InstanceIDs("pod-0"))
	a.expect("api=LeaveGroup resource=Group:static result=done old.instance=pod-0")

	start := func(offset int64) {
		a.send(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "orders", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
		}})
	}
	start(2)
	start(3)
	a.send(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "orders"}}})
	start(2)
	a.admin.DeleteGroup(ctx, "workers")
	a.expect("api=AlterShareGroupOffsets resource=Group:workers result=done old.orders-0=(none) new.orders-0=2",
		"old.orders-0=2 new.orders-0=3",
		"api=DeleteShareGroupOffsets resource=Group:workers result=done old.topic=orders old.orders-0=3 new.orders-0=(none)",
		"old.orders-0=(none) new.orders-0=2",
		"api=DeleteGroups resource=Group:workers result=done old.orders-0=2")
}

func (a *auditedBroker) changeCluster() {
	ctx := a.t.Context()
	a.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"orders": {0: {}, 9: {}}}) // 0 needs no election
	a.expect("api=ElectLeaders resource=Partition:orders-9 result=refused error=UNKNOWN_TOPIC_OR_PARTITION… new.election=preferred")

	a.admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"orders": {0: {1, 7}}})
	a.expect("resource=Partition:orders-0 result=refused error=INVALID_REPLICA_ASSIGNMENT … old.replicas=1 new.replicas=1,7")

	a.admin.AlterBrokerReplicaLogDirs(ctx, 1, kadm.AlterReplicaLogDirsReq{"/b": {"orders": {0: {}}}})
	a.expect("api=AlterReplicaLogDirs resource=Partition:orders-0 result=done old.dir=/a new.dir=/b")

	a.send(&kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "f", MaxVersionLevel: 2}}})
	a.expect("resource=Feature:f result=refused … new.level=2")

	// The markers of the coordinator get no line.
	producer := a.connect("alice", kgo.TransactionalID("payments"))
	producer.BeginTransaction()
	simulator.Produce(a.t, producer, "orders", 1, "d")
	if err := producer.EndTransaction(ctx, kgo.TryAbort); err != nil {
		a.t.Fatal(err)
	}
	synctest.Wait()
	a.admin.WriteTxnMarkers(ctx, kadm.TxnMarkers{ProducerID: 77, Topics: kadm.TopicsSet{"orders": {0: {}}}})
	a.expect("api=WriteTxnMarkers resource=Partition:orders-0 result=done new.transaction=aborted new.producer.id=77 new.producer.epoch=0")

	release := kmsg.DescribeConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{replicastatus.ReleasePrefix + "7"},
	}
	a.send(&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{release}})
	a.expect(`api=DescribeConfigs resource=Broker:7 result=done new.command="release from deletions"`)
}

// Each line has the value that its write has replaced, so the lines form one chain.
func TestAuditOfChangesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startAudited(t, false)
		simulator.CreateTopic(t, a.client, "orders", 1, map[string]string{"retention.ms": "1000"})
		a.changes()
		const writers = 20
		var running sync.WaitGroup
		for i := range writers {
			admin := kadm.NewClient(a.connect("alice"))
			running.Go(func() {
				admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new(fmt.Sprint(2000 + i))}}, "orders")
			})
		}
		running.Wait()
		next := map[string]string{}
		for _, line := range a.changes() {
			_, values, _ := strings.Cut(line, "old.retention.ms=")
			old, value, _ := strings.Cut(values, " new.retention.ms=")
			next[old] = value
		}
		length := 0
		for value := "1000"; next[value] != "" && length <= writers; value = next[value] {
			length++
		}
		if length != writers {
			t.Errorf("the chain has %d of %d changes: %v", length, writers, next)
		}
	})
}

// The client id of the console names the browser. It counts only from the host of a broker.
func TestAuditOfTheConsole(t *testing.T) {
	asConsole := kgo.ClientID(protocol.ConsoleActionClientPrefix + "192.0.2.7")
	synctest.Test(t, func(t *testing.T) {
		a := startAudited(t, false)
		simulator.CreateTopic(t, a.connect("bob", asConsole), "orders", 1, nil)
		a.expect("principal=User:bob host=inproc-client client=gracchus-console@192.0.2.7 …")
	})

	path := filepath.Join(t.TempDir(), "audit.log")
	c, err := kgo.NewClient(kgo.SeedBrokers(brokertest.Start(t, brokertest.Property("gracchus.audit.log.file", path)).Addr), asConsole)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	simulator.CreateTopic(t, c, "orders", 1, nil)
	poll.Every(10*time.Millisecond).Until(t, "the line names the browser", func() bool {
		lines, _ := os.ReadFile(path) // an error is like a missing line
		return strings.Contains(string(lines), " host=192.0.2.7 via=127.0.0.1 ")
	})
}

func TestAuditOfAMoveAndAnElection(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	kafka := brokertest.Start(t, brokertest.Brokers(2), brokertest.Property("gracchus.audit.log.file", path),
		brokertest.Property("auto.leader.rebalance.enable", "false"))
	c, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	simulator.CreateTopicOnBrokers(t, c, "orders", "1", 1, 2)
	admin := kadm.NewClient(c)
	admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"orders": {0: {2, 1}}})
	poll.Every(10*time.Millisecond).Until(t, "the lines of the move and the election", func() bool {
		admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil) // elects nobody until the move has ended
		lines, _ := os.ReadFile(path)                                    // an error is like a missing line
		return strings.Contains(string(lines), "Partition:orders-0 result=done old.replicas=1,2 new.replicas=2,1\n") &&
			strings.Contains(string(lines), "Partition:orders-0 result=done new.election=preferred old.leader=1 new.leader=2\n")
	})
}

// A broker without an authorizer starts although its audit file cannot be opened, and uses the file as soon as it can.
func TestAuditFileWithoutAuthorizer(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "audit.log")
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		log := &sharedText{}
		h.Logger = slog.New(slog.NewTextHandler(log, nil))
		b := h.Start(t, map[string]string{"gracchus.audit.log.file": path})
		c := h.Client(t)
		simulator.CreateTopic(t, c, "first", 1, nil)
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Second)
		simulator.CreateTopic(t, c, "second", 1, nil)
		c.Close()
		simulator.Stop(t, b)
		text := log.take()
		if !strings.Contains(text, "cannot be opened") || !strings.Contains(text, "Topic:first") || strings.Contains(text, "Topic:second") {
			t.Errorf("the broker's log is %s", text)
		}
		lines, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(lines), "msg=change principal=User:ANONYMOUS") || !strings.Contains(string(lines), "Topic:second") {
			t.Errorf("the file has %s, %v", lines, err)
		}
	})
}
