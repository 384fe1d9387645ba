package integration

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ruled is a cluster for tests of the rules for topics. Its methods take settings as name=value, or only a name to remove one.
// A name that begins with "r." is a setting of the rule r.
type ruled struct {
	*simulator.Cluster
	client *kgo.Client
	admin  *kadm.Client
}

func withRules(t *testing.T, brokers int, test func(c *ruled)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &ruled{Cluster: simulator.Start(t, simulator.Brokers(brokers), simulator.Topic("orders", 1), simulator.Topic("other", 1))}
		c.client = c.Client(kgo.AllowAutoTopicCreation())
		c.admin = kadm.NewClient(c.client)
		test(c)
	})
}

func changes(settings []string) (all []kadm.AlterConfig) {
	for _, setting := range settings {
		name, value, isSet := strings.Cut(setting, "=")
		if strings.HasPrefix(name, "r.") {
			name = ruleconfig.Prefix + name
		}
		change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
		if isSet {
			change = kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
		}
		all = append(all, change)
	}
	return all
}

func withText(err error, message string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w %s", err, message)
}

func (c *ruled) altered(resp kadm.AlterConfigsResponses, err error) error {
	if err != nil {
		c.T.Fatal(err)
	}
	return withText(resp[0].Err, resp[0].ErrMessage)
}

func (c *ruled) forAll(settings ...string) error {
	return c.altered(c.admin.AlterBrokerConfigs(c.T.Context(), changes(settings)))
}

func (c *ruled) forBroker(id int32, settings ...string) error {
	return c.altered(c.admin.AlterBrokerConfigs(c.T.Context(), changes(settings), id))
}

func (c *ruled) replaceForAll(settings ...string) error {
	return c.altered(c.admin.AlterBrokerConfigsState(c.T.Context(), changes(settings)))
}

func (c *ruled) forTopic(topic string, settings ...string) error {
	return c.altered(c.admin.AlterTopicConfigs(c.T.Context(), changes(settings), topic))
}

func (c *ruled) create(topic string, partitions int32, replicas int16) error {
	resp, err := c.admin.CreateTopic(c.T.Context(), partitions, replicas, nil, topic)
	synctest.Wait() // only the controller is sure to know the topic yet
	return withText(err, resp.ErrMessage)
}

func (c *ruled) delete(topic string) error {
	resp, err := c.admin.DeleteTopic(c.T.Context(), topic)
	return withText(err, resp.ErrMessage)
}

func (c *ruled) trim(topic string) error {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, -1, -1)
	resp, err := c.admin.DeleteRecords(c.T.Context(), offsets)
	return cmp.Or(err, resp.Error())
}

func (c *ruled) move(topic string, replicas ...int32) error {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, replicas)
	resp, err := c.admin.AlterPartitionAssignments(c.T.Context(), req)
	return withText(cmp.Or(err, resp.Error()), resp[topic][0].ErrMessage)
}

func (c *ruled) exists(topic string) bool {
	found, err := c.parts().ZK.Topics.List(c.T.Context(), nil)
	c.ok(err)
	return slices.Contains(found, topic)
}

// parts returns the parts of a running broker that is not the controller, if there is one.
func (c *ruled) parts() (parts broker.Parts) {
	for _, n := range c.Nodes {
		if n.Broker() == nil {
			continue
		}
		parts = n.Broker().Parts()
		if parts.View.Snapshot().ControllerID() != n.ID {
			break
		}
	}
	return parts
}

func (c *ruled) controller() int { return int(c.parts().View.Snapshot().ControllerID()) }

// createZnode writes to ZooKeeper like an old tool.
func (c *ruled) createZnode(path, data string) {
	c.T.Helper()
	ctx := c.T.Context()
	tool, err := session.New(c.parts().ZKConnection.SessionConfig())
	c.ok(err)
	c.ok(tool.Start(ctx))
	defer func() { c.ok(tool.Stop(ctx)) }()
	_, err = tool.Do1(ctx, tool.SessionID(), session.Create(path, []byte(data), session.Persistent))
	c.ok(err)
}

func (c *ruled) ok(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

func (c *ruled) fails(err error, want *kerr.Error, text string) {
	c.T.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		c.T.Errorf("got %v, want %s with %q", err, want.Message, text)
	}
}

func (c *ruled) refused(err error, text string) {
	c.T.Helper()
	c.fails(err, kerr.PolicyViolation, text)
}

func (c *ruled) awaitLog(text string) {
	c.T.Helper()
	poll.Until(c.T, "the log has "+text, func() bool { return c.Log.Contains(text) })
}

func TestBoundsHoldOnEveryWayIn(t *testing.T) {
	withRules(t, 3, func(c *ruled) {
		ctx := c.T.Context()
		c.ok(c.forAll("r.topics=.*", "r.partitions.min=2", "r.partitions.max=4", "r.replicas.min=3", "r.config.retention.ms.max=604800000",
			ruleconfig.NamePattern+"=[a-z]+"))

		c.refused(c.create("Upper", 2, 3), "it must match [a-z]+")
		c.refused(c.create("a", 2, 2), "the rule 'r': replicas must be at least 3, and not 2")
		c.refused(c.create("a", -1, 3), "partitions must be at least 2 and at most 4, and not 1")
		validated, err := c.admin.ValidateCreateTopics(ctx, 5, 3, nil, "a")
		c.refused(cmp.Or(err, validated.Error()), "")
		c.fails(c.create("orders", 9, 1), kerr.TopicAlreadyExists, "")
		c.ok(c.create("a", 2, 3))
		own := topics.CreateRequest{Name: "Own", Partitions: 1, ReplicationFactor: 1, ByBroker: true}
		const validateOnly = true
		c.ok(c.parts().Topics.Create(ctx, []topics.CreateRequest{own}, 0, validateOnly)[0].Err)

		automatic := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}
		metadata, err := automatic.RequestWith(ctx, c.client)
		c.ok(err)
		c.refused(kerr.ErrorForCode(metadata.Topics[0].ErrorCode), "")
		c.awaitLog(`"cannot create a topic for a client"`)

		grown, err := c.admin.UpdatePartitions(ctx, 5, "a")
		c.refused(withText(cmp.Or(err, grown.Error()), grown["a"].ErrMessage), "at most 4, and not 5")
		grown, err = c.admin.UpdatePartitions(ctx, 4, "a")
		c.ok(cmp.Or(err, grown.Error()))

		c.refused(c.forTopic("a", "retention.ms=-1"), "retention.ms must be at most 604800000")
		c.refused(c.altered(c.admin.AlterTopicConfigsState(ctx, changes([]string{"retention.ms=-1"}), "a")), "retention.ms")
		c.refused(c.altered(c.admin.ValidateAlterTopicConfigs(ctx, changes([]string{"retention.ms=-1"}), "a")), "retention.ms")
		c.refused(c.forAll("log.retention.ms=-1"), "and not the brokers' default -1")
		c.refused(c.forBroker(2, "log.retention.ms=-1"), "and not the brokers' default -1")

		c.refused(c.move("a", 1, 2), "replicas must be at least 3, and not 2")
		c.ok(c.move("a", 3, 2, 1))
		c.createZnode(zkmeta.ReassignPartitionsPath, `{"version":1,"partitions":[{"topic":"a","partition":0,"replicas":[1]}]}`)
		c.awaitLog("replicas must be at least 3, and not 1")

		// The topic orders has too few partitions, and the brokers' own topics have neither fitting names nor sizes.
		c.ok(c.forTopic("orders", "segment.ms=60000"))
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 0, -1)
		c.ok(c.admin.CommitAllOffsets(ctx, "readers", offsets))
	})
}

func TestProtectedTopicKeepsItsRecords(t *testing.T) {
	withRules(t, 3, func(c *ruled) {
		simulator.Produce(c.T, c.client, "orders", 1, "a")
		c.ok(c.forTopic("orders", "retention.bytes=1000000"))
		c.ok(c.forAll("r.topics=orders", "r.protect=true"))

		c.refused(c.delete("orders"), "The rule 'r' protects the topic 'orders': it cannot be deleted.")
		c.refused(c.trim("orders"), "")
		c.awaitLog("its records cannot be deleted")
		c.refused(c.forTopic("orders", "retention.ms=1000"), "a change of retention.ms from 604800000 to 1000 deletes older records")
		c.refused(c.forTopic("orders", "cleanup.policy=compact"), "cleanup.policy")
		c.refused(c.forAll("log.retention.ms=1000"), "it inherits the default")
		c.refused(c.forBroker(3, "log.cleanup.policy=compact"), "it inherits the default")
		c.refused(c.forAll("r.protect=false", "log.retention.ms=1000"), "change the rule first")

		c.ok(c.forAll("log.retention.bytes=1000")) // the topic has its own
		c.refused(c.altered(c.admin.AlterTopicConfigsState(c.T.Context(), nil, "orders")), "retention.bytes from 1000000 to 1000")
		c.ok(c.forAll("log.retention.ms=-1"))
		c.refused(c.forAll("log.retention.ms"), "from -1 to 604800000")
		c.ok(c.trim("other"))
		c.ok(c.delete("other"))
		c.ok(c.forAll("r.topics=orders|new"))
		c.refused(c.parts().Topics.CheckTrim(c.T.Context(), []string{"new"})[0], "protects the topic 'new'") // no view has it

		starts, err := c.admin.ListStartOffsets(c.T.Context(), "orders")
		c.ok(cmp.Or(err, starts.Error()))
		if starts["orders"][0].Offset != 0 {
			c.T.Errorf("the topic begins at %d", starts["orders"][0].Offset)
		}
		c.ok(c.forAll("r.except=orders"))
		c.ok(c.trim("orders"))
		c.ok(c.delete("orders"))
	})
}

func TestProtectionKnowsTheDefaultsOfEachBroker(t *testing.T) {
	withRules(t, 2, func(c *ruled) {
		properties := map[string]string{"log.retention.hours": "-1"}
		c.AddNode(properties)
		c.StartBroker(3)
		c.ok(c.create("wide", 1, 3))
		c.ok(c.forAll("r.topics=wide", "r.protect=true"))

		// Each value is higher than the default of brokers 1 and 2.
		c.refused(c.forTopic("wide", "retention.ms=704800000"), "from -1 to 704800000")
		c.refused(c.forAll("log.retention.ms=704800000"), "from -1 to 704800000")
		c.ok(c.forTopic("wide", "retention.bytes=-1", "delete.retention.ms=5"))

		c.StopBroker(3)
		c.refused(c.forTopic("wide", "retention.ms=704800000"), "broker 3 does not show its defaults: it is not running")
		c.refused(c.forAll("log.retention.ms=704800000"), "broker 3 does not show its defaults")
		c.ok(c.forAll("log.segment.bytes=1000000"))
		c.ok(c.forTopic("wide", "retention.ms=-1"))
	})
}

func TestControllerDropsOldRequestsForProtectedTopics(t *testing.T) {
	withRules(t, 3, func(c *ruled) {
		awaitNoRequest := func() {
			poll.Until(c.T, "no request is left", func() bool {
				left, err := c.parts().ZK.Topics.DeletionRequests(c.T.Context(), nil)
				return err == nil && len(left) == 0
			})
		}
		c.ok(c.forAll("r.topics=orders", "r.protect=true"))
		c.createZnode(zkmeta.DeleteTopicPath("orders"), "")
		c.createZnode(zkmeta.DeleteTopicPath("other"), "")
		awaitNoRequest()
		c.awaitLog(`"refused a request in ZooKeeper to delete a topic"`)

		controller := c.controller()
		c.Nodes[controller-1].Kill()
		c.createZnode(zkmeta.DeleteTopicPath("orders"), "") // the next controller finds it
		awaitNoRequest()
		c.StartBroker(controller)
		if c.exists("other") || !c.exists("orders") {
			c.T.Fatal("the wrong topic is left")
		}
		simulator.Produce(c.T, c.client, "orders", 1, "a")
	})
}

// The controller that takes over a deletion finds a rule that protects the topic. Some replicas are gone, so it must go on.
func TestLaterRuleDoesNotStopADeletion(t *testing.T) {
	withRules(t, 3, func(c *ruled) {
		c.ok(c.create("wide", 1, 3))
		controller := c.controller()
		absent := controller%3 + 1
		c.StopBroker(absent)
		c.ok(c.delete("wide"))
		if !c.exists("wide") {
			c.T.Fatal("the deletion does not wait for the stopped broker")
		}
		c.ok(c.forAll("r.topics=wide", "r.protect=true"))
		c.StopBroker(controller)
		c.StartNodes()
		poll.Until(c.T, "the topic is gone", func() bool { return !c.exists("wide") })
	})
}

func TestRulesAreSetWithCare(t *testing.T) {
	withRules(t, 1, func(c *ruled) {
		shown := func() string {
			described, err := c.admin.DescribeBrokerConfigs(c.T.Context())
			c.ok(err)
			var all []string
			for _, e := range described[0].Configs {
				all = append(all, strings.TrimPrefix(e.Key, ruleconfig.Prefix)+"="+text.OrEmpty(e.Value))
			}
			return strings.Join(all, " ")
		}
		want := func(settings string) {
			c.T.Helper()
			if got := shown(); got != settings {
				c.T.Errorf("the brokers have %q, want %q", got, settings)
			}
		}
		c.fails(c.forAll("r.topics=orders-*", "r.protect=true"), kerr.InvalidConfig, "write .* for any characters")
		c.fails(c.forBroker(1, "r.topics=.*"), kerr.InvalidRequest, "belong to all brokers")
		c.fails(c.forBroker(1, ruleconfig.NamePattern+"=a"), kerr.InvalidRequest, "belong to all brokers")
		want("")

		// A tool that knows no rules replaces the defaults. The kafka-configs of Kafka 3 then removes the last rule.
		c.ok(c.replaceForAll("r.topics=.*", "r.protect=true"))
		c.ok(c.replaceForAll("log.segment.bytes=1000000"))
		want("r.protect=true r.topics=.* log.segment.bytes=1000000")
		c.ok(c.replaceForAll("log.segment.bytes=1000000"))
		want("log.segment.bytes=1000000")

		// A broker that knows no rules has stored one with a mistake. Nobody has been notified.
		store := func(values map[string]string) error {
			values[ruleconfig.Setting("r", "topics")] = "("
			return nil
		}
		c.ok(c.parts().ZK.Configs.Update(c.T.Context(), zkmeta.DefaultConfig(zkmeta.BrokerEntities), store))
		c.refused(c.delete("orders"), "The rule 'r' has a mistake")
		c.ok(c.forAll("r.topics"))
		c.ok(c.delete("orders"))
	})
}

func TestTrimWithoutZooKeeperObeysTheLastRules(t *testing.T) {
	withRules(t, 1, func(c *ruled) {
		c.ok(c.forAll("r.topics=orders", "r.protect=true"))
		c.ZooKeeper.Stop()
		c.refused(c.trim("orders"), "")
		c.ok(c.trim("other"))
		c.ZooKeeper.Start()
	})
}
