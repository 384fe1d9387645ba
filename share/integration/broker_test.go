package integration

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

const accept, release, reject, renew = 1, 2, 3, 4

// batchOf appends one batch of n records to partition 0.
func (c *cluster) batchOf(topic string, n, size int) {
	c.Helper()
	b := record.NewBuilder()
	for range n {
		b.Append(time.Now().UnixMilli(), nil, make([]byte, size))
	}
	batch, err := b.Build()
	c.must(err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 60_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp := c.member("", int(c.describe(topic).Partitions[0].Leader), 9).call(req).(*kmsg.ProduceResponse)
	c.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func TestRequestsOfBothVersions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Property("metrics.listener", simulator.MetricsAddress))
		old, m := c.member("old", 1, 1), c.member("new", 1, 2)
		old.fetch(old.fetchRequest(), "fetch:-1") // nobody has subscribed
		c.subscribe("jobs")
		c.batchOf("jobs", 10, 10_000) // sent from the file

		req := m.fetchRequest()
		req.ShareAcquireMode, req.MaxRecords = 1, 4
		resp := m.fetch(req, "0-3×1")
		if b, rest, err := record.Next(resp.Topics[0].Partitions[0].Records); err != nil || len(rest) > 0 || b.CheckCRC() != nil || resp.AcquisitionLockTimeoutMillis != 30_000 {
			t.Fatalf("the records are not one whole batch (%v), or the lock lasts %d ms", err, resp.AcquisitionLockTimeoutMillis)
		}
		old.fetch(old.fetchRequest(), "4-9×1")
		old.acknowledge(false, acks(4, 4, renew), 42)
		old.acknowledge(false, acks(3, 4, accept), 121)
		old.acknowledge(false, acks(4, 6, accept, reject, accept), 0)
		m.acknowledge(false, acks(0, 0, renew), 42)
		m.acknowledge(true, acks(0, 0, renew), 0)

		for _, spoil := range []func(*kmsg.ShareFetchRequest){
			func(r *kmsg.ShareFetchRequest) { r.GroupID = nil },
			func(r *kmsg.ShareFetchRequest) { r.MemberID = nil },
			func(r *kmsg.ShareFetchRequest) { r.MemberID = kmsg.StringPtr(strings.Repeat("m", 37)) },
			func(r *kmsg.ShareFetchRequest) { r.ShareAcquireMode = 2 },
			func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true },
		} {
			req := m.fetchRequest()
			spoil(req)
			m.fetch(req, "request:42")
		}
		req = m.fetchRequest(acks(0, 1, renew, accept))
		req.IsRenewAck, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords = true, 0, 0, 0, 0
		m.fetch(req, "")

		old.conn.Close()
		m.fetch(m.fetchRequest(acks(0, 2, accept), acks(1, 3, accept)), "ack:42 7-9×2")
		time.Sleep(time.Millisecond) // so the next lock is younger
		m.fetch(m.fetchRequest(acks(0, 0, accept), acks(2, 3, release, accept)), "2-2×2")

		want := sharestatus.Partition{Topic: "jobs", StartOffset: 2, EndOffset: 10, Unacknowledged: 4, Accepted: 5, Redelivered: 4, Discarded: 1}
		got := c.status(c.client, 1)
		if len(got) != 1 || got[0].OldestLock == nil || got[0].OldestLock.Offset != 7 {
			t.Fatalf("the status %+v lacks the oldest lock", got)
		}
		want.OldestLock = got[0].OldestLock
		if got[0] != want || c.lag() != 4 {
			t.Errorf("the status is %+v and the lag %d", got, c.lag())
		}
		page, err := simulator.HTTPClient(c.dial).Get("http://" + simulator.MetricsAddress + "/metrics")
		c.must(err)
		defer page.Body.Close()
		text, err := io.ReadAll(page.Body)
		c.must(err)
		for _, line := range []string{
			`sessions 1`, `records{@,state="unacknowledged"} 4`, `deliveries_total{@} 14`, `redeliveries_total{@} 4`, `discarded_total{@} 1`,
			`acknowledgements_total{@,type="accept"} 5`, `acknowledgements_total{@,type="renew"} 2`, `blocked_dead_letters{@} 0`,
		} {
			if line = "gracchus_share_" + strings.Replace(line, "@", `group="g",topic="jobs",partition="0"`, 1) + "\n"; !strings.Contains(string(text), line) {
				t.Errorf("the metrics lack %s", line)
			}
		}
	})
}

// work runs members of the group until the test ends, or stop is called.
func (c *cluster) work(members int, handle func(*kgo.Record) kgo.AckStatus, options ...kgo.Opt) (stop func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	for range members {
		client := c.newClient(append([]kgo.Opt{kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs")}, options...)...)
		running.Go(func() {
			defer client.Close()
			for ctx.Err() == nil {
				fetches := client.PollFetches(ctx)
				fetches.EachRecord(func(r *kgo.Record) { r.Ack(handle(r)) })
				if fetches.Err() != nil && ctx.Err() == nil {
					time.Sleep(10 * time.Millisecond) // the client would repeat the fetch at once, and the clock would stand still
				}
			}
		})
	}
	stop = func() { cancel(); running.Wait() }
	c.Cleanup(stop)
	return stop
}

func number(r *kgo.Record) int {
	n, _ := strconv.Atoi(strings.TrimSpace(string(r.Value)))
	return n
}

func TestTwentyMembersAcceptEachRecordOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 3, nil)
		var mu sync.Mutex
		var seen [3000]int
		stop := c.work(20, func(r *kgo.Record) kgo.AckStatus {
			mu.Lock()
			defer mu.Unlock()
			seen[number(r)]++
			return kgo.AckAccept
		}, kgo.ShareMaxRecords(7), kgo.ShareMaxRecordsStrict())
		for i := 0; i < len(seen); i += 30 {
			c.produce(i, 30, 100)
		}
		poll.Until(c, "a lag of 0", func() bool { return c.lag() == 0 })
		stop()
		if i := slices.IndexFunc(seen[:], func(n int) bool { return n != 1 }); i >= 0 {
			t.Errorf("record %d was delivered %d times", i, seen[i])
		}
	})
}

func (c *cluster) read(topic string, n int) (records []*kgo.Record) {
	c.Helper()
	client := c.newClient(kgo.ConsumeTopics(topic))
	defer client.Close()
	for len(records) < n {
		records = append(records, client.PollFetches(c.ctx).Records()...)
		c.must(c.ctx.Err())
	}
	return records
}

func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

// The leaders of jobs and of the dead letter topic are different brokers.
func TestDeadLettersAndANewLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Brokers(3))
		leader := int(c.describe("jobs").Partitions[0].Leader)
		other := leader%3 + 1
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "dlq.jobs", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(other)}}}}}
		created, err := create.RequestWith(c.ctx, c.client)
		c.must(err)
		c.must(kerr.ErrorForCode(created.Topics[0].ErrorCode))
		enable := func(value string) {
			results, err := c.admin.AlterTopicConfigs(c.ctx, []kadm.AlterConfig{{Name: groupconfig.TopicEnable, Value: &value}}, "dlq.jobs")
			c.must(err)
			c.must(results[0].Err)
		}
		poll.Until(c, "the topic", func() bool {
			return !slices.ContainsFunc([]int{1, 2, 3}, func(id int) bool {
				req := kmsg.NewPtrMetadataRequest()
				req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("dlq.jobs")}}
				resp, err := req.RequestWith(c.ctx, c.client.Broker(id))
				return err != nil || resp.Topics[0].ErrorCode != 0
			})
		})
		enable("true")
		c.configure("errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
		c.subscribe("jobs")
		c.batchOf("jobs", 4, 5)

		wrong := c.member("wrong", other, 2)
		resp := wrong.fetch(wrong.fetchRequest(), "fetch:6")
		if hint := resp.Topics[0].Partitions[0].CurrentLeader; hint.LeaderID != -1 || len(resp.NodeEndpoints) != 0 {
			t.Errorf("the response names the leader %+v and the brokers %+v, want none: franz-go would follow an old one", hint, resp.NodeEndpoints)
		}

		enable("false")
		m := c.member("m", leader, 2)
		m.fetch(m.fetchRequest(), "0-3×1")
		m.acknowledge(false, acks(0, 2, reject, release, accept), 0)
		poll.Until(c, "blocked letters", func() bool {
			b := c.status(c.client, leader)[0].Blocked
			return b != nil && b.Letters == 1 && strings.Contains(b.Error, groupconfig.TopicEnable)
		})
		enable("true")
		if letter := c.read("dlq.jobs", 1)[0]; len(letter.Value) != 5 || header(letter, sharestatus.HeaderOffset) != "0" || header(letter, sharestatus.HeaderGroup) != "g" {
			t.Errorf("the letter is %+v", letter)
		}
		poll.Until(c, "a lag of 2", func() bool { return c.lag() == 2 })

		c.StopBroker(leader)
		var next int
		poll.Until(c, "a new leader", func() bool { next = int(c.describe("jobs").Partitions[0].Leader); return next > 0 && next != leader })
		m = c.member("m", next, 2)
		m.fetch(m.fetchRequest(), "1-1×2 3-3×1")
		m.acknowledge(false, acks(1, 1, accept), 0)
		m.acknowledge(false, acks(3, 3, accept), 0)
		poll.Until(c, "a lag of 0", func() bool { return c.lag() == 0 })
	})
}

func TestRetriesEndInADeadLetterTopicThatIsCreated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 2, nil, simulator.Property("errors.deadletterqueue.auto.create.topics.enable", "true"))
		c.configure("errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true", "gracchus.retry.backoff.ms=10,20", "share.delivery.count.limit=3")
		c.produce(0, 40, 0)
		c.work(2, func(r *kgo.Record) kgo.AckStatus {
			if number(r) == 17 {
				return kgo.AckRelease
			}
			return kgo.AckAccept
		})
		poll.Until(c, "a lag of 0", func() bool { return c.lag() == 0 })
		if letters := c.read("dlq.jobs", 1); len(letters) != 1 || number(letters[0]) != 17 || header(letters[0], sharestatus.HeaderDeliveryCount) != "3" {
			t.Errorf("the letters are %+v", letters)
		}
	})
}

// A relay topic has control records between those of its producers.
func TestRelayTopicAsTheSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Topic("failed", 1))
		on, all, failed := "true", "#", "failed"
		created, err := c.admin.CreateTopic(c.ctx, 1, 1, map[string]*string{
			relayconfig.Prefix + "enable": &on, relayconfig.Prefix + "route.jobs": &all, relayconfig.Prefix + "failed.topic": &failed,
		}, "in")
		c.must(err)
		c.subscribe("in")
		m := c.member("m", 1, 2)
		m.topic = created.ID
		c.batchOf("in", 2, 1)
		c.read("jobs", 2)
		m.fetch(m.fetchRequest(), "0-1×1")
		m.acknowledge(false, acks(0, 1, accept), 0)
		poll.Until(c, "a start offset past the control records", func() bool {
			req := m.fetchRequest()
			req.MaxWaitMillis = 10
			m.fetch(req, "")
			s := c.status(c.client, 1)[0]
			return s.StartOffset > 2 && s.Lag() == 0
		})
	})
}

func TestFetchQuota(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil)
		c.subscribe("jobs")
		results, err := c.admin.AlterClientQuotas(c.ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: kmsg.StringPtr("raw")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 100}},
		}})
		c.must(err)
		c.must(results[0].Err)
		c.batchOf("jobs", 1, 100_000)
		c.batchOf("jobs", 1, 100_000)
		for _, want := range []string{"0-0×1", ""} { // a new connection does not help
			m := c.member("m"+strconv.Itoa(len(want)), 1, 2)
			if resp := m.fetch(m.fetchRequest(), want); resp.ThrottleMillis <= 0 {
				t.Errorf("%q comes without a pause", want)
			}
		}
	})
}

func TestRights(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		as := func(user string) kgo.Opt { return kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()) }
		c := start(t, 1, []kgo.Opt{as("admin")}, simulator.User("admin", "secret"), simulator.User("alice", "secret"),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("super.users", "User:admin"))
		c.subscribe("jobs")
		c.produce(0, 1, 0)
		allow := func(op kadm.ACLOperation, on func(*kadm.ACLBuilder, ...string) *kadm.ACLBuilder, name string) {
			results, err := c.admin.CreateACLs(c.ctx, on(kadm.NewACLs().Allow("User:alice").AllowHosts("*").Operations(op).ResourcePatternType(kadm.ACLPatternLiteral), name))
			c.must(err)
			c.must(results[0].Err)
		}
		c.options = nil
		alice := c.newClient(as("alice"))
		fetch := func(client *kgo.Client, id string) (resp *kmsg.ShareFetchResponse) {
			resp, err := (&member{id: id, topic: c.jobs}).fetchRequest().RequestWith(c.ctx, client.Broker(1))
			c.must(err)
			return resp
		}
		if code := fetch(alice, "a").ErrorCode; code != kerr.GroupAuthorizationFailed.Code {
			t.Errorf("without rights: %d", code)
		}
		allow(kadm.OpRead, (*kadm.ACLBuilder).Groups, "g")
		allow(kadm.OpDescribeConfigs, (*kadm.ACLBuilder).Groups, "g")
		if p := fetch(alice, "a").Topics[0].Partitions[0]; p.ErrorCode != kerr.TopicAuthorizationFailed.Code || len(p.Records) > 0 {
			t.Errorf("without READ on the topic: %+v", p)
		}
		fetch(c.client, "admin")
		if s := c.status(alice, 1); len(s) != 0 {
			t.Errorf("the status shows a topic without DESCRIBE: %+v", s)
		}
		allow(kadm.OpRead, (*kadm.ACLBuilder).Topics, "jobs")
		c.produce(1, 1, 0)
		if p := fetch(alice, "a").Topics[0].Partitions[0]; len(p.AcquiredRecords) != 1 || len(c.status(alice, 1)) != 1 {
			t.Errorf("with all rights: %+v", p)
		}
		members := func() report.Result[sharestatus.Group] {
			return report.Ask[sharestatus.Group](c.ctx, alice.Broker(1).Request, kmsg.ConfigResourceTypeGroupConfig, sharestatus.GroupName, "other")["other"]
		}
		if got := members(); !errors.Is(got.Err, kerr.ClusterAuthorizationFailed) {
			t.Errorf("a client gets the report of members: %+v", got)
		}
		allow(kadm.OpClusterAction, func(b *kadm.ACLBuilder, _ ...string) *kadm.ACLBuilder { return b.Clusters() }, "")
		poll.Until(c, "the report of members, with only the right of a broker", func() bool { return members().Err == nil })
	})
}
