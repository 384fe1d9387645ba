package relay_test

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// startWithACLs starts a broker with the topics of start. Its client is a super user. The users alice and
// peer have no rights yet.
func startWithACLs(t *testing.T) *cluster {
	t.Helper()
	c := startBrokers(t,
		simulator.User("admin", "secret"), simulator.User("alice", "secret"), simulator.User("peer", "secret"),
		simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("super.users", "User:admin"),
		simulator.Topic("out", 1), simulator.Topic("checks", 1), simulator.Topic("failed", 1))
	c.client = c.clientOf("admin")
	c.admin = kadm.NewClient(c.client)
	c.create("in", strings.Fields(enable+".route.out=#")...)
	return c
}

func (c *cluster) clientOf(user string, options ...kgo.Opt) *kgo.Client {
	return c.newClient(append(options, kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()))...)
}

func (c *cluster) allow(user string, op kadm.ACLOperation, topics ...string) {
	c.Helper()
	b := kadm.NewACLs().Allow("User:" + user).AllowHosts("*").Operations(op).ResourcePatternType(kadm.ACLPatternLiteral)
	if len(topics) == 0 {
		b.Clusters()
	} else {
		b.Topics(topics...)
	}
	results, err := c.admin.CreateACLs(c.ctx, b)
	c.must(err)
	for _, r := range results {
		c.must(r.Err)
	}
}

func TestRightsOfRoutes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startWithACLs(t)
		alice, denied := c.clientOf("alice"), kerr.TopicAuthorizationFailed
		c.allow("alice", kadm.OpAlterConfigs, "in")
		c.allow("alice", kadm.OpCreate, "new")
		expectCreate := func(want error, part string) {
			t.Helper()
			for _, validateOnly := range []bool{true, false} {
				c.expect(c.tryCreate(alice, validateOnly, "new "+enable+".route.checks=#")[0], want, part)
			}
		}
		const present = enable + ".route.out=# "
		c.expectAlter(alice, "in", present+"segment.ms=3600000", nil, "") // other people's routes stay
		c.expectAlter(alice, "in", present+".route.checks=#", denied, "READ on the relay topic in")
		expectCreate(denied, "READ on the relay topic new")

		c.allow("alice", kadm.OpRead, "in", "new")
		c.expectAlter(alice, "in", present+".check.max=3", nil, "") // other people's routes need no WRITE
		for setting, target := range map[string]string{
			".route.checks=#": "checks", ".alternate.topic=checks": "checks", ".failed.topic=checks": "checks", ".check.topic=checks": "checks",
			".route.out=a": "out", ".route.missing=#": "missing",
		} {
			c.expectAlter(alice, "in", present+setting, denied, "WRITE on the topic "+target)
		}
		c.allow("alice", kadm.OpWrite, "checks")
		c.expectAlter(alice, "in", present+".route.checks=#", nil, "")
		c.expect(c.tryAlter(alice, false, "in", ".route.out="), nil, "")
		expectCreate(denied, "WRITE on the topic failed")
		c.allow("alice", kadm.OpWrite, "failed")
		expectCreate(nil, "")

		// A producer needs no right to the targets.
		c.allow("peer", kadm.OpWrite, "in")
		c.must(c.clientOf("peer").ProduceSync(c.ctx, message("a")).FirstErr())
		poll.Until(c, "the forwarded record", func() bool { return c.size("checks") == 1 })
	})
}

// Each of these changes can bring records to the failed topic, or to another topic that alice may read.
func TestSteeringNeedsRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startWithACLs(t)
		alice, denied := c.clientOf("alice"), kerr.TopicAuthorizationFailed
		c.create("rest")
		c.create("unrelated")
		const present = enable + ".route.out=# .alternate.topic=rest .check.topic=checks .check.max=5 "
		c.alter("in", strings.Fields(present)...)
		c.allow("alice", kadm.OpAlterConfigs, "in", "out", "rest", "unrelated")
		c.allow("alice", kadm.OpDelete, "out", "unrelated")
		remove := func(topic string) outcome {
			deleted, err := kadm.NewClient(alice).DeleteTopics(c.ctx, topic)
			c.must(err)
			return outcome{deleted[topic].Err, deleted[topic].ErrMessage}
		}
		c.expect(c.tryAlter(alice, true, "out", "max.message.bytes=100"), nil, "") // she cannot read what fails

		c.allow("alice", kadm.OpRead, "failed")
		for _, setting := range []string{".route.out=#", ".alternate.topic=rest", ".check.topic=checks", ".check.max=5"} {
			name, _, _ := strings.Cut(setting, "=")
			c.expect(c.tryAlter(alice, false, "in", name+"="), denied, "READ on the relay topic in")
			c.expect(c.tryReplace(alice, false, "in", strings.Replace(present, setting, "", 1)), denied, "READ on the relay topic in")
		}
		for _, setting := range []string{".check.backoff.ms=100", ".max.delay.ms=0", ".delay.ms=1", "max.message.bytes=9000000", "compression.type=uncompressed"} {
			c.expectAlter(alice, "in", present+setting, denied, "READ on the relay topic in")
		}
		for _, setting := range []string{"max.message.bytes=100", "segment.bytes=100", "cleanup.policy=compact", "message.timestamp.before.max.ms=0"} {
			c.expectAlter(alice, "out", setting, denied, "READ on out or on that relay topic")
			c.expectAlter(alice, "rest", setting, denied, "READ on rest or on that relay topic")
		}
		c.expect(remove("out"), denied, "READ on out or on that relay topic")
		c.expectAlter(alice, "in", present+"min.insync.replicas=1", nil, "")
		c.expectAlter(alice, "out", "retention.ms=1000", nil, "")
		c.expectAlter(alice, "unrelated", "max.message.bytes=100", nil, "")
		c.expect(remove("unrelated"), nil, "")

		c.allow("alice", kadm.OpRead, "rest")
		c.expectAlter(alice, "rest", "max.message.bytes=100", nil, "")
		c.allow("alice", kadm.OpRead, "in")
		c.expect(c.tryAlter(alice, false, "in", ".alternate.topic="), nil, "")
		c.expect(remove("out"), nil, "")
	})
}

func TestClientIDOfTheRelayNeedsClusterAction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startWithACLs(t)
		c.allow("peer", kadm.OpClusterAction)
		c.allow("alice", kadm.OpWrite, "checks")
		quotas, err := c.admin.AlterClientQuotas(c.ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
		}})
		c.must(err)
		c.must(quotas[0].Err)
		for _, test := range []struct {
			user, clientID, topic string
			want                  error
			throttled             bool
		}{
			{"peer", protocol.RelayClientID, "out", nil, false},
			{"peer", "other", "out", kerr.TopicAuthorizationFailed, true},
			{"alice", protocol.RelayClientID, "out", kerr.TopicAuthorizationFailed, true},
			{"alice", protocol.RelayClientID, "checks", nil, true},
		} {
			b := record.NewBuilder()
			b.Append(time.Now().UnixMilli(), nil, make([]byte, 500_000))
			batch, err := b.Build()
			c.must(err)
			req := kmsg.NewPtrProduceRequest()
			req.Acks, req.TimeoutMillis = -1, 60_000
			req.Topics = []kmsg.ProduceRequestTopic{{TopicID: c.topicID(test.topic), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
			resp, err := req.RequestWith(c.ctx, c.clientOf(test.user, kgo.ClientID(test.clientID)).SeedBrokers()[0])
			c.must(err)
			got := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
			if !errors.Is(got, test.want) || resp.ThrottleMillis > 0 != test.throttled {
				t.Errorf("%+v: the error is %v, and the throttle time %d ms", test, got, resp.ThrottleMillis)
			}
		}
	})
}

func TestRightsToReadTargetsBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startWithACLs(t)
		c.allow("peer", kadm.OpClusterAction)
		quotas, err := c.admin.AlterClientQuotas(c.ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}},
		}})
		c.must(err)
		c.must(quotas[0].Err)
		value := make([]byte, 100_000) // if the first fetch counted against the quota, the second would be throttled
		_, _ = rand.Read(value)
		c.must(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "out", Value: value}).FirstErr())
		for _, test := range []struct {
			user, clientID string
			want           error
		}{
			{"peer", protocol.RelayClientID, nil},
			{"peer", "other", kerr.TopicAuthorizationFailed},
			{"alice", protocol.RelayClientID, kerr.TopicAuthorizationFailed},
		} {
			broker := c.clientOf(test.user, kgo.ClientID(test.clientID)).SeedBrokers()[0]
			list := kmsg.NewPtrListOffsetsRequest()
			list.Topics = []kmsg.ListOffsetsRequestTopic{
				{Topic: "out", Partitions: []kmsg.ListOffsetsRequestTopicPartition{kmsg.NewListOffsetsRequestTopicPartition()}},
			}
			listed, err := list.RequestWith(c.ctx, broker)
			c.must(err)
			fetch := kmsg.NewPtrFetchRequest()
			fetch.Topics = []kmsg.FetchRequestTopic{
				{TopicID: c.topicID("out"), Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}},
			}
			fetched, err := fetch.RequestWith(c.ctx, broker)
			c.must(err)
			if fetched.ThrottleMillis > 0 {
				t.Fatalf("%+v: the fetch is throttled", test)
			}
			for _, code := range []int16{listed.Topics[0].Partitions[0].ErrorCode, fetched.Topics[0].Partitions[0].ErrorCode} {
				if got := kerr.ErrorForCode(code); !errors.Is(got, test.want) {
					t.Errorf("%+v: the error is %v", test, got)
				}
			}
		}
	})
}
