package relay_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

func three() []simulator.Option { return []simulator.Option{simulator.Brokers(3)} }

func TestRoutesTimersAndHalfMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, three(), ".check.backoff.ms=100,3600000")
		before := time.Now()
		c.produce(message("now"), message("later", "relay.delay.ms=300"), action("half", "yes"), action("half", "no"), action("half", "silent"),
			message("never", "relay.delay.ms=3600000", "relay.id=never"))
		c.read("checks", 3)
		if p := c.awaitScheduled(4); p.Undecided != 3 || p.Waiting != 1 {
			t.Errorf("the report is %+v", p)
		}
		c.produce(action("commit", "yes"), action("rollback", "no"), action("cancel", "never"), action("commit", "silent"), action("commit", "no"))
		if p := c.awaitPending(0); p.Failed["conflict"] != 1 {
			t.Errorf("the report is %+v", p)
		}
		c.want("out", "now", "later", "yes", "silent")
		c.want("failed", "no conflict")
		for _, r := range c.read("out", 4) {
			if string(r.Value) == "later" && (r.Timestamp.Sub(before) < 300*time.Millisecond || header(r, "relay.source") != "in:0:1") {
				t.Errorf("the timer came after %v with the headers %q", r.Timestamp.Sub(before), r.Headers)
			}
		}
		if originals := c.read("in", 11); string(originals[10].Value) != "no" { // a consumer skips the relay's state
			t.Errorf("the last original is %q", originals[10].Value)
		}
	})
}

func TestLeadersStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, three())
		var want []string
		for round := range 4 {
			for i := range 50 {
				id := fmt.Sprint(round, "-", i)
				c.produce(message("plain "+id), message("timer "+id, "relay.delay.ms=200"), action("half", id))
				want = append(want, "plain "+id, "timer "+id, id)
			}
			leader := c.leader()
			c.StopBroker(leader)
			for i := range 50 {
				c.produce(action("commit", fmt.Sprint(round, "-", i)))
			}
			c.StartBroker(leader)
		}
		c.awaitPending(0)
		c.want("out", want...)
		c.want("failed")
	})
}

func TestInvalidRecordsAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nil, ".max.delay.ms=1000", ".check.topic=")
		for want, headers := range map[string][]string{
			"no header \"relay.delay\"":    {"relay.delay=1"},
			"decimal number":               {"relay.delay.ms=-1"},
			"not \"99999999999999999999\"": {"relay.at.ms=99999999999999999999"},
			"not \"\"":                     {"relay.delay.ms="},
			"10001 headers":                slices.Repeat([]string{"a="}, 10_001),
			"cannot have both":             {"relay.delay.ms=1", "relay.at.ms=1"},
			"delay of 1001 ms":             {"relay.delay.ms=1", "relay.delay.ms=1001"},
			"which is 1000":                {fmt.Sprint("relay.at.ms=", time.Now().Add(time.Hour).UnixMilli())},
			"needs the header relay.id":    {"relay.action=commit"},
			"not \"Commit\"":               {"relay.action=Commit", "relay.id=a"},
			"1 to 255 bytes, not 256":      {"relay.id=" + strings.Repeat("x", 256)},
			"1 to 255 bytes, not 0":        {"relay.id="},
			"gracchus.relay.check.topic":   {"relay.action=half", "relay.id=a"},
		} {
			p := c.produceBatch(record.NewBuilder().SetCodec(record.Gzip, record.DefaultLevel), message("good"), message("bad", headers...))
			if p.ErrorCode != kerr.InvalidRecord.Code || len(p.ErrorRecords) != 1 || p.ErrorRecords[0].RelativeOffset != 1 ||
				!strings.Contains(*p.ErrorRecords[0].ErrorMessage, want) {
				t.Errorf("%.50q gets %+v, want INVALID_RECORD for the second record with %q", headers[0], p, want)
			}
		}
		if n := c.size("in"); n != 0 {
			t.Errorf("the relay topic has %d records", n)
		}
		ordinary := message("ordinary", "relay.nonsense=1")
		ordinary.Topic = "out"
		c.produce(ordinary)
	})
}

// With equal limits, such a record would fit neither into its target nor into the failed topic.
func TestRecordLeavesRoomForTheRelaysHeaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Property("message.max.bytes", "10000")})
		if p := c.produceBatch(record.NewBuilder(), kgo.SliceRecord(make([]byte, 9920))); p.ErrorCode != kerr.MessageTooLarge.Code {
			t.Errorf("a record at the limit gets %+v", p)
		}
		p := c.produceBatch(record.NewBuilder(), kgo.StringRecord(strings.Repeat("x", 9200)), kgo.StringRecord(strings.Repeat("y", 700)))
		c.must(kerr.ErrorForCode(p.ErrorCode))
		c.want("out", strings.Repeat("x", 20), strings.Repeat("y", 20))
	})
}

// produceBatch sends one batch to the relay topic on a single broker, and returns the response.
func (c *cluster) produceBatch(b *record.Builder, records ...*kgo.Record) kmsg.ProduceResponseTopicPartition {
	c.Helper()
	for _, r := range records {
		var headers []record.Header
		for _, h := range r.Headers {
			headers = append(headers, record.Header{Key: []byte(h.Key), Value: h.Value})
		}
		b.Append(time.Now().UnixMilli(), r.Key, r.Value, headers...)
	}
	batch, err := b.Build()
	c.must(err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 60_000
	req.Topics = []kmsg.ProduceRequestTopic{{TopicID: c.topicID("in"), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp, err := req.RequestWith(c.ctx, c.client.Broker(1))
	c.must(err)
	return resp.Topics[0].Partitions[0]
}

func TestLimitsOfPendingRecords(t *testing.T) {
	for want, c := range map[string]struct {
		options []simulator.Option
		setting string
	}{
		"gracchus.relay.max.pending is 2": {nil, ".max.pending=2"},
		"gracchus.relay.memory.bytes":     {[]simulator.Option{simulator.Property("gracchus.relay.memory.bytes", "150")}, ".max.pending=100"},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := start(t, c.options, c.setting, ".check.backoff.ms=3600000")
				c.awaitPending(0)
				fill := func() kmsg.ProduceResponseTopicPartition {
					return c.produceBatch(record.NewBuilder().SetProducer(77, 0, 0), action("half", "a"), action("half", "b"))
				}
				c.must(kerr.ErrorForCode(fill().ErrorCode))
				p := c.produceBatch(record.NewBuilder(), action("rollback", "a"), message("c"))
				if p.ErrorCode != kerr.PolicyViolation.Code || !strings.Contains(*p.ErrorMessage, want) {
					t.Fatalf("a third record gets %+v", p)
				}
				if p := fill(); p.ErrorCode != 0 || p.BaseOffset != 0 {
					t.Errorf("the retry of an appended batch gets %+v", p)
				}
				c.produce(action("rollback", "a"))
				c.awaitPending(1)
				c.produce(message("c"))
				c.want("out", "c")
			})
		})
	}
}

func TestTargetsThatRefuse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, three(), ".route.out=none")
		var failed []string
		for i := range 3 { // at least one of them has another leader than the relay topic
			strict := fmt.Sprint("strict-", i)
			req := kmsg.NewPtrCreateTopicsRequest()
			req.TimeoutMillis = 60_000
			req.Topics = []kmsg.CreateTopicsRequestTopic{{
				Topic: strict, NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(i + 1)}}},
				Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}, {Name: "max.message.bytes", Value: new("500")}},
			}}
			resp, err := req.RequestWith(c.ctx, c.client)
			c.must(errors.Join(err, kerr.ErrorForCode(resp.Topics[0].ErrorCode)))
			c.alter("in", ".route."+strict+"=#")
			failed = append(failed, "keyless refused "+strict, strings.Repeat("x", 20)+" too-large "+strict)
		}
		c.awaitSettings()
		c.client = c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.produce(message("a"), kgo.StringRecord("keyless"), message("b"), message(strings.Repeat("x", 1000)), message("c"))
		c.awaitPending(0)
		for i := range 3 {
			c.want(fmt.Sprint("strict-", i), "a", "b", "c")
		}
		c.want("failed", failed...)
	})
}

// Routes that match the same records share one batch. What one target does to it must not reach the next.
func TestTargetsShareABatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, three(), ".route.out=none")
		here := int32(c.leader())
		there := here%3 + 1
		targets := []struct {
			name, timestamps string
			replicas         []int32
		}{
			{"a", "LogAppendTime", []int32{here}},
			{"b", "CreateTime", []int32{there}},
			{"c", "CreateTime", []int32{here, there}},
			{"d", "CreateTime", []int32{here}},
		}
		for i, target := range targets {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.TimeoutMillis = 60_000
			req.Topics = []kmsg.CreateTopicsRequestTopic{{
				Topic: target.name, NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: target.replicas}},
				Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "message.timestamp.type", Value: &target.timestamps}},
			}}
			resp, err := req.RequestWith(c.ctx, c.client)
			c.must(errors.Join(err, kerr.ErrorForCode(resp.Topics[0].ErrorCode)))
			c.alter("in", ".route."+target.name+"=#")
			c.awaitSettings()
			c.produce(message(fmt.Sprint(i))) // so each target has another sequence number
			c.awaitPending(0)
		}
		values := []string{"0", "1", "2", "3", "4", "5"}
		c.produce(message("4"), message("5"))
		c.awaitPending(0)
		for i, target := range targets {
			c.want(target.name, values[i:]...)
			for j, r := range c.read(target.name, len(values[i:])) {
				if appendTime := r.Attrs.TimestampType() == 1; appendTime != (target.timestamps == "LogAppendTime") || r.ProducerEpoch != 0 {
					t.Errorf("record %d of %s has the timestamp type %d and the epoch %d", j, target.name, r.Attrs.TimestampType(), r.ProducerEpoch)
				}
			}
		}
		c.want("failed")
	})
}

// awaitSettings waits until the leader of the relay topic has all earlier changes of settings. A broker
// applies the changes in order, and responds to a change when it has applied it.
func (c *cluster) awaitSettings() {
	c.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "in",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "index.interval.bytes", Value: new("4000")}},
	}}
	resp, err := req.RequestWith(c.ctx, c.client.Broker(c.leader()))
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

func TestTargetIsDeletedOrBecomesARelayTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Property("auto.create.topics.enable", "true")})
		c.create("deleted")
		c.create("relay")
		c.alter("in", ".route.deleted=#", ".route.relay=#")
		_, err := c.admin.DeleteTopic(c.ctx, "deleted")
		c.must(err)
		c.alter("relay", ".enable=true", ".failed.topic=failed", ".route.out=#")
		c.produce(message("a"))
		c.awaitPending(0)
		c.want("out", "a")
		c.want("failed", "a no-target deleted", "a no-target relay")
		if topics, err := c.admin.ListTopics(c.ctx); err != nil || topics.Has("deleted") {
			t.Errorf("the topics are %v, and the error is %v", topics.Names(), err)
		}
		enabled := message("b") // a topic that is enabled later works, too
		enabled.Topic = "relay"
		c.produce(enabled)
		c.want("out", "a", "b")
	})
}

func TestTargetWithTooFewReplicas(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, three())
		c.create("careful", "min.insync.replicas=3")
		c.alter("in", ".route.careful=#")
		stopped := c.leader()%3 + 1
		c.StopBroker(stopped)
		c.awaitSettings()
		c.produce(message("a"), message("b"))
		p := c.awaitStatus(func(p relaystatus.Partition) bool {
			return len(p.Blocked) == 1 && p.Blocked[0].Topic == "careful" && p.Blocked[0].Records == 2
		})
		if p.Ready != 2 {
			t.Errorf("the report is %+v", p)
		}
		c.want("out", "a", "b")
		c.StartBroker(stopped)
		c.awaitPending(0)
		c.want("careful", "a", "b")
	})
}

func TestTransactionalProducer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nil)
		c.client = c.newClient(kgo.TransactionalID("retries"))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			c.must(c.client.BeginTransaction())
			c.produce(message(fmt.Sprint("committed ", end), "relay.delay.ms=1"))
			c.awaitStatus(func(p relaystatus.Partition) bool { return p.Unread > 0 })
			c.want("out")
			c.must(c.client.EndTransaction(c.ctx, end))
		}
		c.awaitPending(0)
		c.want("out", "committed true")
	})
}

func TestOnlyTheRelayDeletesRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, three(), "segment.bytes=1048576", "max.message.bytes=20000")
		c.client = c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(19_000))
		c.produce(message("timer", "relay.delay.ms=3600000", "relay.id=timer"))
		var offsets kadm.Offsets
		offsets.AddOffset("in", 0, 1, -1)
		deleted, err := c.admin.DeleteRecords(c.ctx, offsets)
		c.must(err)
		if err := deleted.Error(); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("DeleteRecords gets %v", err)
		}
		var records []*kgo.Record
		for i := range 6000 { // so many decisions that the checkpoint exceeds max.message.bytes
			r := action("half", fmt.Sprint(i))
			r.Value = make([]byte, 500)
			records = append(records, r, action("rollback", fmt.Sprint(i)))
		}
		c.produce(records...)
		poll.Until(c, "a higher log start offset", func() bool {
			starts, err := c.admin.ListStartOffsets(c.ctx, "in")
			return err == nil && starts["in"][0].Offset > 0
		})
		c.StopBroker(c.leader())
		if p := c.awaitScheduled(1); p.Next[0].Offset != 0 {
			t.Errorf("the next leader reports %+v", p)
		}
		c.produce(action("commit", "0"))
		c.want("failed", "0 conflict")
	})
}
