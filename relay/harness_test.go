package relay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

// cluster has the relay topic in, and the topics out, checks and failed.
type cluster struct {
	*testing.T
	*simulator.Cluster
	ctx        context.Context
	connection []kgo.Opt // how clients reach the brokers
	client     *kgo.Client
	admin      *kadm.Client
}

// startBrokers starts simulated brokers. The result has no client yet.
func startBrokers(t *testing.T, options ...simulator.Option) *cluster {
	t.Helper()
	brokers := simulator.Start(t, options...)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return &cluster{T: t, Cluster: brokers, ctx: ctx, connection: brokers.ClientOptions()}
}

// start starts simulated brokers. settings are those of the relay topic, as NAME=VALUE. A name that begins with
// a dot is a relay setting.
func start(t *testing.T, options []simulator.Option, settings ...string) *cluster {
	t.Helper()
	options = append(options, simulator.Topic("out", 3), simulator.Topic("checks", 1), simulator.Topic("failed", 1))
	c := startBrokers(t, options...)
	c.client = c.newClient()
	c.admin = kadm.NewClient(c.client)
	c.create("in", append([]string{".enable=true", ".failed.topic=failed", ".check.topic=checks", ".route.out=#"}, settings...)...)
	return c
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) newClient(options ...kgo.Opt) *kgo.Client {
	own := []kgo.Opt{
		kgo.DefaultProduceTopic("in"), kgo.ProducerLinger(0), kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond),
	}
	client, err := kgo.NewClient(slices.Concat(c.connection, options, own)...)
	c.must(err)
	c.Cleanup(client.Close)
	return client
}

func (c *cluster) topicID(name string) [16]byte {
	topics, err := c.admin.ListTopics(c.ctx, name)
	c.must(err)
	return topics[name].ID
}

func configs(settings []string) map[string]*string {
	values := map[string]*string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		if rest, isRelay := strings.CutPrefix(name, "."); isRelay {
			name = relayconfig.Prefix + rest
		}
		values[name] = &value
	}
	return values
}

// create creates a topic with one partition, and a replica on each broker. All brokers know it afterwards.
func (c *cluster) create(topic string, settings ...string) {
	c.Helper()
	_, err := c.admin.CreateTopic(c.ctx, 1, int16(len(c.Nodes)), configs(settings), topic)
	c.must(err)
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	for _, b := range c.client.SeedBrokers() {
		poll.Until(c, "a broker that knows the new topic", func() bool {
			resp, err := req.RequestWith(c.ctx, b)
			return err == nil && len(resp.Topics[0].Partitions) == 1 && resp.Topics[0].Partitions[0].Leader >= 0
		})
	}
}

func (c *cluster) alter(topic string, settings ...string) {
	c.Helper()
	var changes []kadm.AlterConfig
	for name, value := range configs(settings) {
		changes = append(changes, kadm.AlterConfig{Name: name, Value: value})
	}
	poll.Until(c, "a broker that knows the topic", func() bool {
		results, err := c.admin.AlterTopicConfigs(c.ctx, changes, topic)
		c.must(err)
		if errors.Is(results[0].Err, kerr.UnknownTopicOrPartition) {
			return false
		}
		c.must(results[0].Err)
		return true
	})
}

// message returns a record with headers NAME=VALUE. Its key is its value.
func message(value string, headers ...string) *kgo.Record {
	r := kgo.KeyStringRecord(value, value)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return r
}

func action(verb, id string) *kgo.Record { return message(id, "relay.action="+verb, "relay.id="+id) }

func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

func (c *cluster) try(records ...*kgo.Record) error {
	return c.client.ProduceSync(c.ctx, records...).FirstErr()
}

func (c *cluster) produce(records ...*kgo.Record) {
	c.Helper()
	c.must(c.try(records...))
}

// read returns the first n records of a topic. It waits for them.
func (c *cluster) read(topic string, n int) (records []*kgo.Record) {
	c.Helper()
	client := c.newClient(kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
	defer cancel()
	for len(records) < n {
		fetches := client.PollRecords(ctx, n-len(records))
		if ctx.Err() != nil {
			c.Fatalf("%s has %d records, want %d", topic, len(records), n)
		}
		records = append(records, fetches.Records()...)
	}
	return records
}

// want checks the records of a topic, in any order. Each is its value, and then its error and target.
func (c *cluster) want(topic string, want ...string) {
	c.Helper()
	var got []string
	for _, r := range c.read(topic, len(want)) {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%.20s %s %s", r.Value, header(r, "relay.error"), header(r, "relay.target"))))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		c.Errorf("%s has %q, want %q", topic, got, want)
	}
	if n := c.size(topic); n != int64(len(want)) {
		c.Errorf("%s has %d records, want %d", topic, n, len(want))
	}
}

func (c *cluster) size(topic string) (records int64) {
	c.Helper()
	poll.Until(c, "the end offsets", func() bool {
		ends, err := c.admin.ListEndOffsets(c.ctx, topic)
		records = 0
		ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
		return err == nil && ends.Error() == nil
	})
	return records
}

// leader waits until a broker knows a leader of the relay topic, and returns it.
func (c *cluster) leader() (id int) {
	c.Helper()
	poll.Until(c, "a leader", func() bool {
		m, err := c.admin.Metadata(kadm.WithAuthorizedOps(c.ctx), "in") // with this option, kadm does not use its cache
		c.must(err)
		id = int(m.Topics["in"].Partitions[0].Leader)
		return id > 0
	})
	return id
}

// awaitStatus waits until the leader's report satisfies done, and returns it.
func (c *cluster) awaitStatus(done func(relaystatus.Partition) bool) relaystatus.Partition {
	c.Helper()
	var report []relaystatus.Partition
	defer func() { c.Logf("the last report is %+v", report) }()
	poll.Until(c, "a report", func() bool {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "in", ConfigNames: []string{relaystatus.ConfigName}},
		}
		resp, err := req.RequestWith(c.ctx, c.client.Broker(c.leader()))
		if err != nil || len(resp.Resources[0].Configs) != 1 {
			return false
		}
		report = nil
		c.must(json.Unmarshal([]byte(*resp.Resources[0].Configs[0].Value), &report))
		return len(report) == 1 && report[0].State == relaystatus.Running && done(report[0])
	})
	return report[0]
}

func (c *cluster) awaitPending(n int64) relaystatus.Partition {
	c.Helper()
	return c.awaitStatus(func(p relaystatus.Partition) bool { return p.Pending() == n && p.Unread == 0 })
}

// awaitScheduled waits for n pending records that are all in the list of the next ones. That list can be older
// than the counts, and lacks a half message while its check is on the way.
func (c *cluster) awaitScheduled(n int) relaystatus.Partition {
	c.Helper()
	return c.awaitStatus(func(p relaystatus.Partition) bool {
		return p.Pending() == int64(n) && p.Unread == 0 && len(p.Next) == n
	})
}
