package relay_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// outcome is the result of a request for one topic.
type outcome struct {
	err     error
	message string
}

// expect checks the error, and a part of its message.
func (c *cluster) expect(got outcome, want error, part string) {
	c.Helper()
	if !errors.Is(got.err, want) || !strings.Contains(got.message, part) {
		c.Errorf("the result is %v, %q; want %v, %q", got.err, got.message, want, part)
	}
}

func outcomeOf(code int16, message *string) outcome {
	if message == nil {
		message = new("")
	}
	return outcome{kerr.ErrorForCode(code), *message}
}

// tryCreate creates topics in one request. Each is its name and its settings, separated by spaces.
func (c *cluster) tryCreate(client *kgo.Client, validateOnly bool, topics ...string) (outcomes []outcome) {
	c.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.ValidateOnly = 60_000, validateOnly
	for _, text := range topics {
		words := strings.Fields(text)
		t := kmsg.CreateTopicsRequestTopic{Topic: words[0], NumPartitions: -1, ReplicationFactor: -1}
		for name, value := range configs(words[1:]) {
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: value})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(c.ctx, client)
	c.must(err)
	for _, t := range resp.Topics {
		outcomes = append(outcomes, outcomeOf(t.ErrorCode, t.ErrorMessage))
	}
	return outcomes
}

// tryAlter sends IncrementalAlterConfigs. An empty value deletes the setting.
func (c *cluster) tryAlter(client *kgo.Client, validateOnly bool, topic, settings string) outcome {
	c.Helper()
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for name, value := range configs(strings.Fields(settings)) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
		if *value == "" {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, change)
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}, ValidateOnly: validateOnly}
	resp, err := req.RequestWith(c.ctx, client)
	c.must(err)
	return outcomeOf(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

// tryReplace sends AlterConfigs.
func (c *cluster) tryReplace(client *kgo.Client, validateOnly bool, topic, settings string) outcome {
	c.Helper()
	r := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for name, value := range configs(strings.Fields(settings)) {
		r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: value})
	}
	req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{r}, ValidateOnly: validateOnly}
	resp, err := req.RequestWith(c.ctx, client)
	c.must(err)
	return outcomeOf(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

// expectAlter checks both requests that change settings, with and without validate-only.
func (c *cluster) expectAlter(client *kgo.Client, topic, settings string, want error, part string) {
	c.Helper()
	for _, validateOnly := range []bool{true, false} {
		c.expect(c.tryAlter(client, validateOnly, topic, settings), want, part)
		c.expect(c.tryReplace(client, validateOnly, topic, settings), want, part)
	}
}

// relaySettings returns the relay settings that DescribeConfigs lists.
func (c *cluster) relaySettings(topic string) map[string]string {
	c.Helper()
	described, err := c.admin.DescribeTopicConfigs(c.ctx, topic)
	c.must(err)
	c.must(described[0].Err)
	values := map[string]string{}
	for _, config := range described[0].Configs {
		values[config.Key] = config.MaybeValue()
	}
	return relayconfig.RelaySettings(values)
}

const enable = ".enable=true .failed.topic=failed "

func TestNamedTopicsMustBeOrdinary(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nil)
		c.create("empty")
		c.create("relay", strings.Fields(enable)...)
		c.create("__consumer_offsets")
		for _, setting := range []string{".route.X=#", ".alternate.topic=X", ".failed.topic=X", ".check.topic=X"} {
			naming := func(target string) string { return enable + strings.Replace(setting, "X", target, 1) }
			for target, reason := range map[string]string{
				"missing": "missing does not exist", "__consumer_offsets": "internal", "__transaction_state": "internal", "relay": "chains or loops",
			} {
				c.expectAlter(c.client, "in", naming(target), kerr.InvalidConfig, reason)
				c.expectAlter(c.client, "empty", naming(target), kerr.InvalidConfig, reason)
				for _, validateOnly := range []bool{true, false} {
					c.expect(c.tryCreate(c.client, validateOnly, "new "+naming(target))[0], kerr.InvalidConfig, reason)
				}
			}
			c.expectAlter(c.client, "in", naming("in"), kerr.InvalidConfig, "itself")
			c.expectAlter(c.client, "empty", naming("empty"), kerr.InvalidConfig, "itself")
			c.expect(c.tryCreate(c.client, false, "new "+naming("new"))[0], kerr.InvalidConfig, "itself")
		}
		c.expectAlter(c.client, "__consumer_offsets", enable, kerr.InvalidConfig, "internal")
		c.expect(c.tryCreate(c.client, false, "__transaction_state "+enable)[0], kerr.InvalidConfig, "internal")
		if got := c.relaySettings("empty"); got != nil {
			t.Errorf("an ordinary topic has the relay settings %v", got)
		}
		if got := c.relaySettings("in"); len(got) != len(relayconfig.Defaults())+1 || got[relayconfig.RoutePrefix+"out"] != "#" || got[relayconfig.CheckMax] != "100" {
			t.Errorf("the relay topic has the relay settings %v", got)
		}
	})
}

func TestSettingsChangeAfterATargetWasDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nil)
		const gone = "the topic out " // does not exist, or is being deleted: the znodes go after the response
		_, err := c.admin.DeleteTopics(c.ctx, "out", "checks")
		c.must(err)
		c.expectAlter(c.client, "in", enable+".check.topic=checks .route.out=a.* .check.max=3", nil, "")
		c.expect(c.tryAlter(c.client, false, "in", ".alternate.topic=out"), kerr.InvalidConfig, gone)
		c.expect(c.tryAlter(c.client, false, "in", ".route.out="), nil, "")
		c.expect(c.tryAlter(c.client, false, "in", ".route.out=#"), kerr.InvalidConfig, gone)
	})
}

func TestTargetsInTheSameRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nil)
		for _, validateOnly := range []bool{true, false} {
			got := c.tryCreate(c.client, validateOnly,
				"first "+enable+".route.later=#", "chained "+enable+".route.first=#", "orphan "+enable+".route.bad=#",
				"ping "+enable+".route.pong=#", "pong "+enable+".route.ping=#", "later", "bad retention.ms=soon")
			c.expect(got[0], nil, "")
			c.expect(got[1], kerr.InvalidConfig, "chains or loops")
			c.expect(got[2], kerr.InvalidConfig, "bad does not exist")
			c.expect(got[3], kerr.InvalidConfig, "pong")
			c.expect(got[4], kerr.InvalidConfig, "ping")
			c.expect(got[5], nil, "")
		}
		c.produce(&kgo.Record{Topic: "first", Value: []byte("a")})
		c.want("later", "a")
	})
}

func TestRelayTopicStaysOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nil)
		c.expectAlter(c.client, "in", ".enable=false", kerr.InvalidConfig, "must stay true")
		c.expectAlter(c.client, "in", ".enable= .failed.topic= .check.topic= .route.out=", kerr.InvalidConfig, "must stay true")
		c.expect(c.tryReplace(c.client, false, "in", "segment.ms=100000"), kerr.InvalidConfig, "must stay true")
		c.expectAlter(c.client, "out", ".enable=false", nil, "")
	})
}

func TestOnlyAnEmptyTopicBecomesARelayTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Brokers(3), simulator.Topic("old", 3)})
		producer := c.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for partition := range int32(3) { // each has another leader
			c.must(producer.ProduceSync(c.ctx, &kgo.Record{Topic: "old", Partition: partition}).FirstErr())
			c.expectAlter(c.client, "old", enable, kerr.InvalidConfig, "has records in partition")
			var all kadm.Offsets
			all.AddOffset("old", partition, 1, -1)
			deleted, err := c.admin.DeleteRecords(c.ctx, all)
			c.must(errors.Join(err, deleted.Error()))
		}
		c.expectAlter(c.client, "old", enable+".route.out=#", nil, "")
		c.must(producer.ProduceSync(c.ctx, &kgo.Record{Topic: "old", Value: []byte("a")}).FirstErr())
		c.want("out", "a")
		c.expectAlter(c.client, "old", enable+".route.out=b", nil, "") // it has records now
	})
}

func TestRelayTopicInTheBrokersSettings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Property("gracchus.create.topics", "orders:1:1:gracchus.relay.enable=true"+
			":gracchus.relay.route.eu=region:eu:gracchus.relay.failed.topic=lost:gracchus.relay.check.backoff.ms=100+200,eu,lost")})
		inside, outside := message("a", "region=eu"), message("b", "region=us")
		inside.Topic, outside.Topic = "orders", "orders"
		c.produce(inside, outside)
		c.want("eu", "a")
		c.want("lost", "b unrouted")
		if got := c.relaySettings("orders")[relayconfig.CheckBackoffMS]; got != "100,200" {
			t.Errorf("the waits are %q", got)
		}
	})
}

func TestFeatureIsOnWhenTheBrokerIsReady(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := simulator.Start(t).Client()
		resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).RequestWith(t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == "relay.version" && f.MaxVersionLevel == 2
		}) {
			t.Errorf("the features are %+v", resp.FinalizedFeatures)
		}
	})
}
