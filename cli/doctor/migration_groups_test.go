package doctor

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func examineMigrationTo(t *testing.T, settings *config.Settings, toKafka bool) Report {
	t.Helper()
	cfg, err := client.Load("", "")
	if err != nil {
		t.Fatal(err)
	}
	r, err := ExamineMigration(t.Context(), MigrationConfig{Settings: settings, Client: cfg, ToKafka: toKafka, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestGroupsBeforeKafka(t *testing.T) {
	t.Parallel()
	address, settings := start(t, "gracchus.create.topics=jobs,dlq.jobs:1:1:errors.deadletterqueue.group.enable=true",
		"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
	cl, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	// beat repeats a heartbeat until the coordinator is ready.
	beat := func(req kmsg.Request) {
		t.Helper()
		poll.UntilNil(t, "a heartbeat succeeds", func() error {
			resp, err := cl.Request(t.Context(), req)
			consumer, _ := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
			share, _ := resp.(*kmsg.ShareGroupHeartbeatResponse)
			if err == nil && (consumer != nil && consumer.ErrorCode == 0 || share != nil && share.ErrorCode == 0) {
				return nil
			}
			return fmt.Errorf("got %+v, %v", resp, err)
		})
	}
	consumer := &kmsg.ConsumerGroupHeartbeatRequest{Group: "readers", MemberID: "a", RebalanceTimeoutMillis: 60000,
		SubscribedTopicNames: []string{"jobs"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	worker := &kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "b", SubscribedTopicNames: []string{"jobs"}}
	beat(consumer)
	beat(worker)
	thread := &admintest.StreamsMember{Group: "app", ID: "c", ProcessID: "p", Topology: admintest.CountingTopology("app", "jobs")}
	if err := thread.Heartbeat(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	alter := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "a/b",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "share.delivery.count.limit", Value: new("3")}}}}}
	if _, err := alter.RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	expect := func(want map[string]string, failures int) {
		t.Helper()
		r := examineMigrationTo(t, settings, true)
		for _, p := range r.Problems {
			if !slices.Equal(p.Affected, []string{want[p.Check.String()]}) {
				t.Errorf("got %+v, want %v", p, want)
			}
			if p.Level == diagnose.Failure {
				failures--
			}
		}
		if len(r.Problems) != len(want) || failures != 0 {
			t.Errorf("got %+v, want %v", r.Problems, want)
		}
	}
	expect(map[string]string{
		"consumer-protocol": "readers", "streams-protocol": "app", "share-group-members": "workers",
		"group-settings": "a/b", "dead-letter-settings": "dlq.jobs",
	}, 3)
	check(t, examineMigrationTo(t, settings, false))

	consumer.MemberEpoch, worker.MemberEpoch = -1, -1
	beat(consumer)
	beat(worker)
	if err := thread.Leave(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	expect(map[string]string{"share-group-state": "workers", "group-settings": "a/b", "dead-letter-settings": "dlq.jobs"}, 0)
}

func TestNewerTopicSettingsBeforeKafka(t *testing.T) {
	t.Parallel()
	_, settings := start(t, "gracchus.create.topics=plain,limited:1:1:max.decompressed.message.bytes=1000")
	problems := examineMigrationTo(t, settings, true).Problems
	if len(problems) != 1 || problems[0].Check != diagnose.CheckNewerTopicSettings || !slices.Equal(problems[0].Affected, []string{"limited"}) {
		t.Errorf("got %+v, want a warning about the topic limited", problems)
	}
}

func TestTransactionsBeforeKafka(t *testing.T) {
	t.Parallel()
	address, settings := start(t, "transaction.state.log.num.partitions=1")
	check(t, examineMigrationTo(t, settings, true))
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID("payments"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, _, err := cl.ProducerID(t.Context()); err != nil {
		t.Fatal(err)
	}
	problems := examineMigrationTo(t, settings, true).Problems
	if len(problems) != 1 || problems[0].Check.String() != "transactions-version-2" || !slices.Equal(problems[0].Affected, []string{"payments"}) {
		t.Errorf("the problems are %+v, want a warning about the id payments", problems)
	}
}

// Brokers list only the groups that the user may describe.
func TestGroupsBeforeKafkaWithoutRights(t *testing.T) {
	t.Parallel()
	_, settings := start(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer")
	if r := examineMigrationTo(t, settings, true); !slices.ContainsFunc(r.Problems, func(p diagnose.Problem) bool { return p.Check.String() == "groups-unknown" }) {
		t.Errorf("the problems are %+v", r.Problems)
	}
}
