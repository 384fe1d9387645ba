package compat

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestFeatures lets Kafka 3.9.2, which has none of our features, join a cluster, become its controller, and leave.
// It keeps running, and relay.version is off meanwhile.
func TestFeatures(t *testing.T) {
	t.Parallel()
	c := &featureCluster{t: t, zookeeper: harness.ZooKeeper(t), epoch: -1}
	conn, root := dialZooKeeper(t, c.zookeeper)
	const off = `{"version":2,"status":1,"features":{}}`
	const on = `{"version":2,"status":1,"features":{},"gracchus":{"acl.version":1,"failover.version":2,"group.version":1,"mirror.version":3,"queue.version":1,"relay.version":2,"share.version":1,"streams.version":1,"transaction.version":2}}`
	expectStored := func(want string) {
		t.Helper()
		if data, _, err := conn.Get(root + "/feature"); err != nil || string(data) != want {
			t.Errorf("/feature has %s, want %s; error %v", data, want, err)
		}
	}
	options := c.options(1)
	present := harness.StartGracchus(t, options)
	c.awaitLevel(present, 2)
	expectStored(on)
	createTopic(t, present, "failed", 1, nil)

	other := harness.StartKafka(t, c.options(2))
	c.awaitLevel(present, 0)
	expectStored(off)
	c.await(present, "knows both brokers", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
	if message, err := c.createRelay(present); !errors.Is(err, kerr.InvalidConfig) || !strings.HasSuffix(message, "lack it: 2.") {
		t.Errorf("the creation of a relay topic returned %v: %s", err, message)
	}

	present.StopCleanly(t)
	c.await(other, "is the controller", func(m *kmsg.MetadataResponse) bool { return m.ControllerID == 2 })
	present = harness.StartGracchus(t, options)
	c.await(other, "knows both brokers", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
	expectStored(off)
	c.alterRelayIsRefused(present)
	createTopic(t, other, "ordinary", 2, nil) // one partition on each
	produce(t, franz(t, other, kgo.RecordPartitioner(kgo.ManualPartitioner())), "ordinary", 2, 0, 10)
	checkTopic(t, present, "ordinary", 2, 10)

	other.StopCleanly(t)
	c.awaitLevel(present, 2)
	c.await(present, "is the controller", func(m *kmsg.MetadataResponse) bool { return m.ControllerID == 1 && len(m.Brokers) == 1 })
	if message, err := c.createRelay(present); err != nil {
		t.Errorf("the creation of a relay topic returned %v: %s", err, message)
	}
	present.StopCleanly(t)
	expectStored(off)
}

type featureCluster struct {
	t         *testing.T
	zookeeper string
	epoch     int64 // of the features, at the last awaitLevel
}

func (c *featureCluster) options(id int) harness.Options {
	return harness.Options{ZooKeeper: c.zookeeper, Dirs: []string{c.t.TempDir()}, Properties: []string{
		fmt.Sprint("broker.id=", id), "controlled.shutdown.retry.backoff.ms=100", "gracchus.shutdown.linger.ms=0",
	}}
}

// awaitLevel waits until a broker announces a level of relay.version, which must have a new epoch.
func (c *featureCluster) awaitLevel(b *harness.Broker, want int16) {
	c.t.Helper()
	seed, before := franz(c.t, b).SeedBrokers()[0], c.epoch
	poller.Until(c.t, fmt.Sprint("relay.version is ", want), func() bool {
		resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).RequestWith(within(c.t, time.Minute), seed)
		if err != nil {
			return false
		}
		level := int16(0)
		for _, f := range resp.FinalizedFeatures {
			if f.Name == "relay.version" {
				level = f.MaxVersionLevel
			}
		}
		c.epoch = resp.FinalizedFeaturesEpoch
		return level == want
	})
	if c.epoch <= before {
		c.t.Errorf("the epoch of the features went from %d to %d", before, c.epoch)
	}
}

func (c *featureCluster) await(b *harness.Broker, what string, is func(*kmsg.MetadataResponse) bool) {
	c.t.Helper()
	seed := franz(c.t, b).SeedBrokers()[0]
	poller.Until(c.t, "the broker "+what, func() bool {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(within(c.t, time.Minute), seed)
		return err == nil && is(resp)
	})
}

func (c *featureCluster) createRelay(b *harness.Broker) (message string, err error) {
	configs := map[string]*string{"gracchus.relay.enable": new("true"), "gracchus.relay.failed.topic": new("failed")}
	created, err := kadm.NewClient(franz(c.t, b)).CreateTopic(within(c.t, time.Minute), 1, 1, configs, "relay")
	return created.ErrMessage, err
}

// alterRelayIsRefused checks that an existing topic cannot become a relay topic either.
func (c *featureCluster) alterRelayIsRefused(b *harness.Broker) {
	c.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "failed",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "gracchus.relay.enable", Value: new("true")}, {Name: "gracchus.relay.failed.topic", Value: new("other")},
		},
	}}
	resp, err := req.RequestWith(within(c.t, time.Minute), franz(c.t, b).SeedBrokers()[0])
	if err != nil {
		c.t.Fatal(err)
	}
	if r := resp.Resources[0]; r.ErrorCode != kerr.InvalidConfig.Code || !strings.Contains(*r.ErrorMessage, "relay.version") {
		c.t.Errorf("the change to a relay topic returned %+v", r)
	}
}

// TestKafkaToolsMakeARelayTopic uses kafka-configs, because kafka-topics refuses unknown settings itself.
func TestKafkaToolsMakeARelayTopic(t *testing.T) {
	t.Parallel()
	b := harness.StartGracchus(t, harness.Options{})
	for _, topic := range []string{"in", "out", "failed"} {
		createTopic(t, b, topic, 1, nil)
	}
	tools := startTools(t)
	expect := func(class, args, want string) {
		t.Helper()
		if said := tools.run(class, append([]string{"--bootstrap-server", b.Addr}, strings.Fields(args)...)...); !strings.Contains(said, want) {
			t.Errorf("%s %s printed no %q:\n%s", class, args, want, said)
		}
	}
	const configs = "kafka.admin.ConfigCommand"
	expect(configs, "--topic in --alter --add-config gracchus.relay.enable=true,gracchus.relay.failed.topic=failed,gracchus.relay.route.out=#", "Completed updating")
	expect(configs, "--topic in --describe", "gracchus.relay.route.out=#")
	client := franz(t, b, kgo.ConsumeTopics("out"))
	if err := client.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: "in", Value: []byte("a")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if forwarded := client.PollFetches(within(t, time.Minute)).Records(); len(forwarded) != 1 || string(forwarded[0].Value) != "a" {
		t.Errorf("the forwarded records are %v", forwarded)
	}
	expect(configs, "--topic in --alter --add-config gracchus.relay.route.missing=#", "the topic missing does not exist")
	expect(configs, "--topic in --alter --delete-config gracchus.relay.route.out", "Completed updating")
	expect("org.apache.kafka.tools.FeatureCommand", "describe", "Feature: relay.version\tSupportedMinVersion: 0\tSupportedMaxVersion: 2\tFinalizedVersionLevel: 2")
}
