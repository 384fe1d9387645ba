package integration

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestContentInDeadLettersNeedsRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := simulator.Start(t, simulator.User("alice", "secret"), simulator.User("bob", "secret"), simulator.Topic("jobs", 1),
			simulator.Property("share.coordinator.state.topic.num.partitions", "1"), simulator.Property("offsets.topic.num.partitions", "1"),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("allow.everyone.if.no.acl.found", "true"))
		clients := map[string]*kgo.Client{}
		for _, user := range []string{"alice", "bob"} {
			clients[user] = c.Client(kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()))
		}
		if _, err := kadm.NewClient(clients["bob"]).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:bob").Topics("jobs").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)); err != nil {
			t.Fatal(err)
		}
		start := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
		}}
		poll.UntilNil(t, "the queue begins", func() error {
			resp, err := start.RequestWith(t.Context(), clients["bob"])
			if err != nil {
				return err
			}
			if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		})
		denied := kerr.TopicAuthorizationFailed
		for _, step := range []struct {
			user, group, name, value string
			want                     error
		}{
			{"alice", "workers", groupconfig.DeadLetterTopic, "dlq.a", nil}, // these letters have no content
			{"alice", "workers", groupconfig.CopyRecord, "true", denied},
			{"bob", "workers", groupconfig.CopyRecord, "true", nil},
			{"alice", "workers", groupconfig.DeadLetterTopic, "dlq.b", denied},
			{"alice", "workers", "share.delivery.count.limit", "2", denied},
			{"alice", "workers", "share.record.lock.duration.ms", "15000", denied},
			{"alice", "workers", groupconfig.RetryBackoff, "10", nil},
			{"alice", "workers", groupconfig.Lock, "session", denied},
			{"alice", "workers", groupconfig.Prefetch, "1", denied},
			{"alice", "workers", groupconfig.Paused, "true", nil},
			{"alice", "workers", groupconfig.MessageTTL, "1000", denied},
			{"bob", "workers", groupconfig.MessageTTL, "1000", nil},
			{"alice", "workers", groupconfig.Paused, "false", nil},
			{"alice", "workers", groupconfig.Paused, "true", denied}, // now a record that waits becomes a letter
			{"alice", "workers", groupconfig.Order, "key", denied},
			{"alice", "workers", groupconfig.TopicPriority, "other", denied},
			{"alice", "workers", groupconfig.RetryBackoff, "5000", denied},
			{"alice", "workers", "share.partition.max.record.locks", "100", denied},
			{"alice", "other", groupconfig.DeadLetterTopic, "dlq.b", nil},
			{"alice", "other", groupconfig.CopyRecord, "true", nil},
		} {
			req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: step.group,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: step.name, Value: &step.value}},
			}}}
			resp, err := req.RequestWith(t.Context(), clients[step.user])
			if err != nil {
				t.Fatal(err)
			}
			if got := kerr.ErrorForCode(resp.Resources[0].ErrorCode); !errors.Is(got, step.want) {
				t.Errorf("%+v: got %v", step, got)
			}
		}
	})
}
