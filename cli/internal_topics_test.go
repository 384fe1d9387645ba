package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol"
)

var coordinatorsTopics = []string{protocol.ConsumerOffsetsTopic, protocol.TransactionStateTopic, protocol.ShareGroupStateTopic}

// growingCluster begins as one broker with the embedded ZooKeeper. Its client sends all requests to that broker.
type growingCluster struct {
	t          *testing.T
	host       *simnet.Process
	zooKeeper  string
	properties []string
	brokers    []testBroker
	client     *kgo.Client
}

// beginWithOneBroker starts the first broker. All brokers get the properties.
func beginWithOneBroker(t *testing.T, properties ...string) *growingCluster {
	c := &growingCluster{t: t, host: useHost(t), zooKeeper: newAddress()}
	c.properties = append(properties, "replica.fetch.max.bytes=20000",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
	c.growTo(1)
	client, err := newClient(kgo.SeedBrokers(c.brokers[0].address), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	c.client = client
	mustRun(t, "topic", "create", "orders")
	return c
}

func (c *growingCluster) growTo(brokers int) {
	for id := len(c.brokers) + 1; id <= brokers; id++ {
		c.brokers = append(c.brokers, startAtEmbedded(c.t, c.host, c.zooKeeper, id, c.properties...))
	}
	useServers(c.t, c.brokers[0].address)
	awaitOutput(c.t, c.brokers[brokers-1].address, "cluster")
}

func (c *growingCluster) ask(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp, err := c.client.SeedBrokers()[0].Request(c.t.Context(), req)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// awaitEmptyTopicsMoved waits for the moves of the two internal topics without records, which no throttle holds back.
func (c *growingCluster) awaitEmptyTopicsMoved() {
	poll.Until(c.t, "the end of the moves of the empty topics", func() bool {
		got := run(c.t, "", "cluster", "moves")
		isMoving := strings.Contains(got.out, protocol.TransactionStateTopic) || strings.Contains(got.out, protocol.ShareGroupStateTopic)
		return got.code == 0 && !isMoving
	})
}

// useCoordinators makes broker 1 create the topics of the three coordinators.
func (c *growingCluster) useCoordinators() {
	for keyType, key := range []string{"group", "transaction", "queue:4L6g3nShT-eMCtK--X86sw:0"} {
		poll.Within(time.Minute).UntilNil(c.t, "the coordinator of "+key, func() error {
			resp := c.ask(&kmsg.FindCoordinatorRequest{CoordinatorType: int8(keyType), CoordinatorKeys: []string{key}})
			return kerr.ErrorForCode(resp.(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode)
		})
	}
}

// expectTopics compares replicas/min.insync.replicas of the topics for offsets, transactions and queues.
func (c *growingCluster) expectTopics(want string) {
	c.t.Helper()
	metadata, err := admin.Metadata(c.t.Context(), c.client)
	if err != nil {
		c.t.Fatal(err)
	}
	minISRs, err := moves.Cluster{Client: c.client, Timeout: time.Minute}.MinISRs(c.t.Context(), coordinatorsTopics)
	if err != nil {
		c.t.Fatal(err)
	}
	replicas := map[string]int{}
	for _, topic := range metadata.Topics {
		replicas[*topic.Topic] = admin.ReplicationFactor(topic.Partitions)
	}
	var all []string
	for _, topic := range coordinatorsTopics {
		all = append(all, fmt.Sprint(replicas[topic], "/", minISRs[topic].Value))
	}
	if got := strings.Join(all, " "); got != want {
		c.t.Errorf("the internal topics have %s, want %s", got, want)
	}
}

// says runs a command that must succeed, and checks that its error output has the text.
func (c *growingCluster) says(want, command string) {
	c.t.Helper()
	if got := run(c.t, "", strings.Fields(command)...); got.code != 0 || !strings.Contains(got.err, want) {
		c.t.Errorf("%s: %+v, want …%s…", command, got, want)
	}
}

func (c *growingCluster) expectDoctor(warns bool) {
	c.t.Helper()
	got := run(c.t, "", "doctor", "--json")
	if strings.Contains(got.out, `"weak-internal-topics"`) != warns || !strings.Contains(got.out, "The cluster responds") {
		c.t.Errorf("doctor should warn: %v, and says %+v", warns, got)
	}
}

func (c *growingCluster) commitOffset(metadata string) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = "group"
	partition := kmsg.OffsetCommitRequestTopicPartition{Offset: 1, LeaderEpoch: -1, Metadata: &metadata}
	topic := c.ask(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}).(*kmsg.MetadataResponse).Topics[0]
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "orders", TopicID: topic.TopicID}}
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	return kerr.ErrorForCode(c.ask(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

// fillOffsets commits so much that a throttle of 1kB holds the move back for minutes.
func (c *growingCluster) fillOffsets() {
	for range 100 {
		poll.Within(time.Minute).UntilNil(c.t, "a commit", func() error { return c.commitOffset(strings.Repeat("x", 4000)) })
	}
}

// interruptAt runs a command, and ends its context as Ctrl-C does when the command prints the text. It returns the error.
func (c *growingCluster) interruptAt(text, args string) string {
	c.t.Helper()
	ctx, interrupt := context.WithCancel(c.t.Context())
	defer interrupt()
	out := writerFunc(func(p []byte) (int, error) {
		if strings.Contains(string(p), text) {
			interrupt()
		}
		return len(p), nil
	})
	command := Command()
	command.SetArgs(strings.Fields(args))
	command.SetOut(out)
	command.SetErr(out)
	err := command.ExecuteContext(ctx)
	if err == nil {
		c.t.Fatalf("%s was not interrupted", args)
	}
	return err.Error()
}

// beginTransaction writes a record to orders, and returns the function that asks broker 1 once to commit it.
func (c *growingCluster) beginTransaction() (commit func() error) {
	producer, err := newClient(kgo.SeedBrokers(c.brokers[0].address), kgo.TransactionalID("transaction"))
	if err != nil {
		c.t.Fatal(err)
	}
	defer producer.Close()
	if err := producer.BeginTransaction(); err != nil {
		c.t.Fatal(err)
	}
	record, err := producer.ProduceSync(c.t.Context(), &kgo.Record{Topic: "orders"}).First()
	if err != nil {
		c.t.Fatal(err)
	}
	return func() error {
		req := &kmsg.EndTxnRequest{TransactionalID: "transaction", ProducerID: record.ProducerID, ProducerEpoch: record.ProducerEpoch}
		req.Commit = true
		return kerr.ErrorForCode(c.ask(req).(*kmsg.EndTxnResponse).ErrorCode)
	}
}

const replicateInternalTopics = "cluster replicate-internal-topics --execute"

func TestAfterGrowingNoBrokerCommitsAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("it grows four clusters")
	}
	// Kafka's tools add replicas, and leave min.insync.replicas=1.
	growOnlyReplicas := func(c *growingCluster) {
		c.says("", "topic alter --replication-factor 3 --execute "+strings.Join(coordinatorsTopics, " "))
		mustRun(c.t, "config", "alter", "topic", protocol.ConsumerOffsetsTopic, "--delete-config", "min.insync.replicas")
		for _, topic := range coordinatorsTopics[1:] {
			mustRun(c.t, "config", "alter", "topic", topic, "--add-config", "min.insync.replicas=1")
		}
		c.expectTopics("3/1 3/1 3/1")
	}
	for name, way := range map[string]struct {
		grow   func(*growingCluster)
		isSafe bool
	}{
		"as the manual says": {func(c *growingCluster) {
			c.says("raises min.insync.replicas of __transaction_state from 1 to 2", "cluster replicate-internal-topics")
			c.expectTopics("1/1 1/1 1/1")
			c.says("", replicateInternalTopics)
		}, true},
		"by way of two brokers and topic alter": {func(c *growingCluster) {
			c.says("", "topic alter --replication-factor 2 --execute "+strings.Join(coordinatorsTopics, " "))
			c.expectTopics("2/1 2/1 2/1")
			c.says("", "topic alter --replication-factor 3 --execute "+strings.Join(coordinatorsTopics, " "))
		}, true},
		"only the replicas, and mended": {func(c *growingCluster) {
			growOnlyReplicas(c)
			c.expectDoctor(true)
			c.says("", replicateInternalTopics)
		}, true},
		"only the replicas, and not mended": {growOnlyReplicas, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := beginWithOneBroker(t)
				c.useCoordinators()
				c.expectDoctor(false)
				c.growTo(3)
				c.expectDoctor(true)
				way.grow(c)
				c.expectDoctor(!way.isSafe)
				if way.isSafe {
					c.expectTopics("3/2 3/2 3/2")
				}

				c.brokers[2].stop()
				awaitOutput(t, "3\tdown", "cluster")
				if err := c.commitOffset(""); err != nil {
					t.Errorf("two brokers refuse an offset: %v", err)
				}
				commit := c.beginTransaction()
				c.brokers[1].stop()
				awaitOutput(t, "2\tdown", "cluster")
				for what, err := range map[string]error{"an offset": c.commitOffset(""), "a transaction": commit()} {
					if isRefused := err == kerr.CoordinatorNotAvailable; isRefused != way.isSafe || (!isRefused && err != nil) {
						t.Errorf("one broker alone responds to the commit of %s with %v", what, err)
					}
				}
			})
		})
	}
}

func TestEmbeddedBrokerCreatesTopicsForItsCluster(t *testing.T) {
	for brokers, want := range map[int]string{2: "2/1 2/1 2/1", 3: "3/1 3/2 3/2"} {
		synctest.Test(t, func(t *testing.T) {
			c := beginWithOneBroker(t)
			c.growTo(brokers)
			c.useCoordinators()
			c.expectTopics(want)
			c.expectDoctor(false)
		})
	}
}

func TestListOfRemoteSegmentsGrowsToo(t *testing.T) {
	const chosen = "rlmm.config.remote.log.metadata.topic.replication.factor=1"
	for property, want := range map[string]string{
		"num.partitions=1": "Topic __remote_log_metadata has min.insync.replicas=2",
		chosen:             "__remote_log_metadata will have only 1 replica, because a broker sets",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := beginWithOneBroker(t, property)
			simulator.CreateTopic(t, c.client, protocol.RemoteMetadataTopic, 1, map[string]string{"min.insync.replicas": "1"})
			c.growTo(3)
			c.expectDoctor(true)
			c.says(want, replicateInternalTopics)
			c.expectDoctor(property == chosen)
		})
	}
}

func TestGrowingKeepsTheOperatorsChoices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := beginWithOneBroker(t, "transaction.state.log.min.isr=1", "share.coordinator.state.topic.replication.factor=1")
		c.useCoordinators()
		mustRun(t, "config", "alter", "topic", protocol.ConsumerOffsetsTopic, "--add-config", "min.insync.replicas=1")
		c.growTo(3)
		c.says("Run gracchus cluster replicate-internal-topics --execute", "cluster balance --execute")
		c.expectTopics("1/1 1/1 1/1")
		for _, want := range []string{
			"__consumer_offsets keeps min.insync.replicas=1, because it is set for this topic",
			"__transaction_state will have min.insync.replicas=1, because a broker sets transaction.state.log.min.isr",
			"__share_group_state will have only 1 replica, because a broker sets share.coordinator.state.topic.replication.factor",
		} {
			c.says(want, replicateInternalTopics)
		}
		c.expectTopics("3/1 3/1 1/1")
		c.expectDoctor(true)

		mustRun(t, "config", "alter", "topic", protocol.TransactionStateTopic, "--add-config", "min.insync.replicas=3")
		c.says("Nothing needs to move", replicateInternalTopics)
		c.expectTopics("3/1 3/3 1/1")
	})
}

func TestInternalTopicsStayWritableWhileTheyGrow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := beginWithOneBroker(t, "min.insync.replicas=2")
		c.useCoordinators()
		c.fillOffsets()
		c.growTo(3)
		beginMoves := func() {
			t.Helper()
			c.says("The moves have begun", replicateInternalTopics+" --no-wait --throttle 1kB")
			if err := c.commitOffset(""); err != nil {
				t.Errorf("during the move: %v", err)
			}
			if got := run(t, "", "cluster", "moves"); !strings.Contains(got.out, protocol.ConsumerOffsetsTopic) {
				t.Errorf("the move has ended too early: %+v", got)
			}
		}
		beginMoves()
		c.awaitEmptyTopicsMoved()
		mustRun(t, "cluster", "cancel", "--yes")
		c.expectTopics("1/2 3/1 3/1")
		beginMoves()
		c.says("Topic __transaction_state has min.insync.replicas=2", "cluster resume --throttle off")
		c.expectTopics("3/2 3/2 3/2")

		// The topic inherits its value again.
		mustRun(t, "config", "alter", "broker", "--default", "--add-config", "min.insync.replicas=3")
		c.expectTopics("3/3 3/2 3/2")
		c.says("orders has min.insync.replicas=3, so it refuses writes with acks=all until", "topic alter orders --replication-factor 3")
	})
}

func TestInterruptedGrowthEndsAsPlanned(t *testing.T) {
	if testing.Short() {
		t.Skip("it grows several clusters")
	}
	const slowly = " --throttle 1kB"
	const resume = "cluster resume --throttle off"
	const dropped = "topic __consumer_offsets does not get the planned min.insync.replicas"
	interrupt := func(c *growingCluster, at, command, advice string) {
		if got := c.interruptAt(at, command+slowly); !strings.Contains(got, advice) {
			c.t.Errorf("%s says %q, want …%s…", command, got, advice)
		}
	}
	for name, way := range map[string]struct {
		grow func(*growingCluster)
		want string
	}{
		"Ctrl-C": {func(c *growingCluster) {
			interrupt(c, "raises min.insync.replicas", replicateInternalTopics, "run the command again")
			c.expectTopics("1/1 1/1 1/1")
			interrupt(c, "partitions moved", replicateInternalTopics, "finish with gracchus cluster resume")
			c.says("Topic __consumer_offsets has min.insync.replicas=2", resume)
		}, "3/2 3/2 3/2"},
		"topic alter, and the moves end unseen": {func(c *growingCluster) {
			c.says("also raises", "topic alter --replication-factor 3 --execute --no-wait --throttle off "+protocol.ConsumerOffsetsTopic)
			poll.Within(time.Minute).UntilNil(c.t, "the end of the moves", func() error {
				return moves.Cluster{Client: c.client, Timeout: time.Minute}.CheckIdle(c.t.Context())
			})
			c.says("", resume)
		}, "3/2 1/1 1/1"},
		"the operator sets a value meanwhile": {func(c *growingCluster) {
			c.says("", replicateInternalTopics+" --no-wait"+slowly)
			mustRun(c.t, "config", "alter", "topic", protocol.ConsumerOffsetsTopic, "--add-config", "min.insync.replicas=1")
			c.says("", resume)
		}, "3/1 3/2 3/2"},
		"cancel": {func(c *growingCluster) {
			c.says("", replicateInternalTopics+" --no-wait"+slowly)
			c.awaitEmptyTopicsMoved()
			c.says(dropped, "cluster cancel --yes")
			c.says("", resume)
		}, "1/1 3/1 3/1"},
		"another tool cancels": {func(c *growingCluster) {
			c.says("", replicateInternalTopics+" --no-wait"+slowly)
			c.awaitEmptyTopicsMoved()
			if _, _, err := moves.NewMover(moves.Cluster{Client: c.client, Timeout: time.Minute}).Cancel(c.t.Context(), false); err != nil {
				c.t.Fatal(err)
			}
			c.says(dropped, resume)
		}, "1/1 3/2 3/2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := beginWithOneBroker(t)
				c.useCoordinators()
				c.fillOffsets()
				c.growTo(3)
				way.grow(c)
				c.expectTopics(way.want)
				if got := run(t, "", "config", "describe", "broker", "--default"); got.code != 0 || strings.Contains(got.out, "gracchus.moves") {
					t.Errorf("a note is left: %+v", got)
				}
			})
		})
	}
}

func TestGrowingWithoutTheRightToSaveThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := beginWithOneBroker(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true")
		c.useCoordinators()
		c.growTo(3)
		all := kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: "kafka-cluster", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		denied := all
		denied.Operation = kmsg.ACLOperationAlterConfigs
		denied.PermissionType = kmsg.ACLPermissionTypeDeny
		c.ask(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{all, denied}})
		c.says("resume will not raise min.insync.replicas", replicateInternalTopics+" --throttle off")
		c.expectTopics("3/2 3/2 3/2")
	})
}

func TestMinInSyncWaitsForReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := beginWithOneBroker(t)
		c.useCoordinators()
		c.growTo(3)
		c.says("", replicateInternalTopics)
		mustRun(t, "config", "alter", "topic", protocol.TransactionStateTopic, "--add-config", "min.insync.replicas=1")
		c.brokers[1].stop()
		c.brokers[2].stop()
		awaitOutput(t, "3\tdown", "cluster")
		got := run(t, "", strings.Fields(replicateInternalTopics+" --timeout 1s")...)
		if got.code != exit.Failed || !strings.Contains(got.err, "__transaction_state-0 has only 1 replica in sync") {
			t.Errorf("with one replica in sync: %+v", got)
		}
		c.expectTopics("3/2 3/1 3/2")
	})
}

func TestClusterOfTwoCommitsWithOneBroker(t *testing.T) {
	for name, reach := range map[string]func(*growingCluster){
		"grown": func(c *growingCluster) {
			c.growTo(2)
			c.says("", replicateInternalTopics)
		},
		"shrunk": func(c *growingCluster) {
			c.growTo(3)
			c.says("", replicateInternalTopics)
			refused(c.t, exit.Failed, "too few brokers", "cluster", "decommission", "3", "--execute")
			shrink := "topic alter --replication-factor 2 " + strings.Join(coordinatorsTopics, " ")
			c.says("__transaction_state has min.insync.replicas=2, so with 2 replicas it refuses writes", shrink)
			for _, topic := range coordinatorsTopics {
				mustRun(c.t, "config", "alter", "topic", topic, "--add-config", "min.insync.replicas=1")
			}
			c.says("", shrink+" --execute")
			c.says("Broker 3 has no replicas", "cluster decommission 3 --execute")
			c.brokers[2].stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := beginWithOneBroker(t)
				c.useCoordinators()
				reach(c)
				c.expectTopics("2/1 2/1 2/1")
				c.expectDoctor(false)
				c.brokers[1].stop()
				awaitOutput(t, "2\tdown", "cluster")
				commit := c.beginTransaction()
				if err := commit(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
