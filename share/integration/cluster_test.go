package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// cluster has whole brokers, the topic jobs, and the share group g, which starts at the earliest offset.
type cluster struct {
	*testing.T
	*simulator.Cluster          // nil after startReal
	addresses          []string // of the brokers
	dial               func(ctx context.Context, network, address string) (net.Conn, error)
	ctx                context.Context
	options            []kgo.Opt // of every client
	client             *kgo.Client
	admin              *kadm.Client
	jobs               [16]byte
}

var brokerProperties = map[string]string{
	"share.coordinator.state.topic.num.partitions": "2", "offsets.topic.num.partitions": "2", "group.share.assignment.interval.ms": "0",
	"group.share.min.heartbeat.interval.ms": "100", "group.share.heartbeat.interval.ms": "100",
}

// start starts simulated brokers.
func start(t *testing.T, partitions int, clientOptions []kgo.Opt, options ...simulator.Option) *cluster {
	t.Helper()
	options = append(options, simulator.Topic("jobs", partitions))
	for name, value := range brokerProperties {
		options = append(options, simulator.Property(name, value))
	}
	brokers := simulator.Start(t, options...)
	c := &cluster{T: t, Cluster: brokers, addresses: brokers.Addresses(), dial: brokers.Dial, options: clientOptions}
	c.connect()
	return c
}

// startReal starts brokers on the real clock.
func startReal(t *testing.T, brokers, partitions int) *cluster {
	t.Helper()
	options := []brokertest.Option{brokertest.Brokers(brokers), brokertest.Topic("jobs", partitions)}
	for name, value := range brokerProperties {
		options = append(options, brokertest.Property(name, value))
	}
	kafka := brokertest.Start(t, options...)
	c := &cluster{T: t, addresses: kafka.Addrs, dial: new(net.Dialer).DialContext}
	c.connect()
	return c
}

// connect creates the test's own client, and configures the group.
func (c *cluster) connect() {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
	c.Cleanup(cancel)
	c.ctx, c.client = ctx, c.newClient()
	c.admin = kadm.NewClient(c.client)
	c.jobs = c.describe("jobs").ID
	c.configure("share.auto.offset.reset=earliest")
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) newClient(options ...kgo.Opt) *kgo.Client {
	all := append([]kgo.Opt{kgo.SeedBrokers(c.addresses...), kgo.Dialer(c.dial), kgo.DefaultProduceTopic("jobs"), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond)}, c.options...)
	client, err := kgo.NewClient(append(all, options...)...)
	c.must(err)
	c.Cleanup(client.Close)
	return client
}

func (c *cluster) describe(topic string) kadm.TopicDetail {
	m, err := c.admin.Metadata(kadm.WithAuthorizedOps(c.ctx), topic) // with this option, kadm does not use its cache
	c.must(err)
	return m.Topics[topic]
}

// configure changes settings of the group, given as NAME=VALUE. Each broker has them afterwards.
func (c *cluster) configure(settings ...string) {
	c.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	for i := range c.addresses {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = append(req.Resources, resource)
		resp, err := req.RequestWith(c.ctx, c.client.Broker(i+1))
		c.must(err)
		c.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	}
}

// produce produces records whose values are the numbers from first on.
func (c *cluster) produce(first, n, size int) {
	c.Helper()
	var records []*kgo.Record
	for i := first; i < first+n; i++ {
		records = append(records, kgo.KeyStringRecord(strconv.Itoa(i), fmt.Sprintf("%-*d", size, i)))
	}
	c.must(c.client.ProduceSync(c.ctx, records...).FirstErr())
}

// status returns the reports of a broker.
func (c *cluster) status(client *kgo.Client, broker int) (report []sharestatus.Partition) {
	c.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g", ConfigNames: []string{sharestatus.ConfigName}}}
	resp, err := req.RequestWith(c.ctx, client.Broker(broker))
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	c.must(json.Unmarshal([]byte(*resp.Resources[0].Configs[0].Value), &report))
	return report
}

// lag returns the lag of the group as its coordinator knows it, or −1.
func (c *cluster) lag() (lag int64) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}
	resp, err := req.RequestWith(c.ctx, c.client)
	if err != nil || resp.Groups[0].ErrorCode != 0 || len(resp.Groups[0].Topics) == 0 {
		return -1
	}
	for _, p := range resp.Groups[0].Topics[0].Partitions {
		if p.ErrorCode != 0 || p.Lag < 0 {
			return -1
		}
		lag += p.Lag
	}
	return lag
}

// subscribe makes the group initialize the partitions of a topic.
func (c *cluster) subscribe(topic string) {
	c.Helper()
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID, req.MemberID, req.SubscribedTopicNames = "g", "subscriber", []string{topic}
	poll.Until(c, "an assignment", func() bool {
		resp, err := req.RequestWith(c.ctx, c.client)
		if err != nil || resp.ErrorCode != 0 {
			return false
		}
		req.MemberEpoch = resp.MemberEpoch
		return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
	})
}

// member sends requests about partition 0 of a topic on a connection of its own.
type member struct {
	*cluster
	conn    net.Conn
	id      string
	topic   [16]byte
	version int16
	epoch   int32
}

func (c *cluster) member(id string, broker int, version int16) *member {
	conn, err := c.dial(c.ctx, "tcp", c.addresses[broker-1])
	c.must(err)
	c.Cleanup(func() { conn.Close() })
	return &member{cluster: c, conn: conn, id: id, topic: c.jobs, version: version}
}

// call also checks that kmsg encodes the response in the same way.
func (m *member) call(req kmsg.Request) kmsg.Response {
	m.Helper()
	req.SetVersion(m.version)
	deadline, _ := m.ctx.Deadline()
	m.conn.SetDeadline(deadline)
	err := protocol.WriteRequest(m.conn, 1, "raw", req)
	m.must(err)
	frame, err := protocol.ReadFrame(m.conn, 100<<20, nil)
	m.must(err)
	resp, body := req.ResponseKind(), frame[5:]
	m.must(resp.ReadFrom(body))
	if again := resp.AppendTo(nil); !bytes.Equal(again, body) {
		m.Fatalf("the response is\n%x, but kmsg writes\n%x", body, again)
	}
	return resp
}

type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acks(first, last int64, types ...int8) ackBatch {
	return ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

func (m *member) fetchRequest(batches ...ackBatch) *kmsg.ShareFetchRequest {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = kmsg.StringPtr("g"), &m.id, m.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords, req.BatchSize = 60_000, 1, 1<<20, 500, 500
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: batches}}}}
	return req
}

// fetch sends a request, and compares its error codes and acquired records with a text like "0-9×1".
func (m *member) fetch(req *kmsg.ShareFetchRequest, want string) *kmsg.ShareFetchResponse {
	m.Helper()
	resp := m.call(req).(*kmsg.ShareFetchResponse)
	var got []string
	if resp.ErrorCode != 0 {
		got = append(got, fmt.Sprint("request:", resp.ErrorCode))
	} else {
		m.epoch++
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				got = append(got, fmt.Sprint("fetch:", p.ErrorCode))
			}
			if p.AcknowledgeErrorCode != 0 {
				got = append(got, fmt.Sprint("ack:", p.AcknowledgeErrorCode))
			}
			for _, a := range p.AcquiredRecords {
				got = append(got, fmt.Sprintf("%d-%d×%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
		}
	}
	if strings.Join(got, " ") != want {
		m.Fatalf("the response is %q, want %q", got, want)
	}
	return resp
}

// acknowledge sends a ShareAcknowledge request, and returns the result of the partition.
func (m *member) acknowledge(renew bool, b ackBatch, want int16) kmsg.ShareAcknowledgeResponseTopicPartition {
	m.Helper()
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch, req.IsRenewAck = kmsg.StringPtr("g"), &m.id, m.epoch, renew
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: b.FirstOffset, LastOffset: b.LastOffset, AcknowledgeTypes: b.AcknowledgeTypes}},
	}}}}
	resp := m.call(req).(*kmsg.ShareAcknowledgeResponse)
	m.must(kerr.ErrorForCode(resp.ErrorCode))
	m.epoch++
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode != want {
		m.Fatalf("the acknowledgement has got %d, want %d", p.ErrorCode, want)
	}
	return p
}
