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

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestStateOfCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Topic("jobs", 2), simulator.Topic("dlq.workers", 1), simulator.Topic("payments", 1))
		ctx := t.Context()
		c.produce("jobs", 0, 6)
		c.produce("jobs", 1, 1)
		_, err := c.kadm.DeleteRecords(ctx, kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 2}}})
		must(t, err)
		guest := c.connect("guest")
		metadata, err := c.metadata(ctx)
		must(t, err)
		id := admin.BrokerIDs(metadata)[0]

		simulator.Step(t, "metadata", func() {
			named, err := admin.Metadata(ctx, c.client, "jobs", "none", "jobs")
			must(t, err)
			none, err := admin.Brokers(ctx, c.client)
			must(t, err)
			expect(t, "3 2 0 1", len(metadata.Topics), len(named.Topics), len(none.Topics), len(none.Brokers))
		})
		simulator.Step(t, "logs", func() {
			logs := admin.ListLogs(ctx, c.kadm, "jobs", "none")
			expect(t, "<nil> 2 6 5 -1 -1", logs.Err, logs.Start("jobs", 0), logs.End("jobs", 0), logs.Records("jobs"), logs.Records("none"), logs.End("jobs", 2))
			expect(t, "0", len(admin.ListLogs(ctx, c.kadm).Ends))
			offsets, err := admin.ListOffsets(ctx, c.client.Broker(int(id)), map[string][]int32{"jobs": {0, 7}}, admin.Earliest, admin.ReadUncommitted)
			expect(t, "map[jobs:map[0:2]] partition jobs-7: "+kerr.UnknownTopicOrPartition.Error(), offsets, err)
		})
		simulator.Step(t, "partitions", func() {
			all, err := admin.Partitions(ctx, c.client, c.client, metadata)
			partitions := slices.Collect(all)
			expect(t, "4 dlq.workers 1 <nil>", len(partitions), partitions[0].Topic, partitions[0].MinISR, err)
			all, err = admin.Partitions(ctx, guest, guest, metadata)
			partitions = slices.Collect(all)
			expect(t, "4 0 true", len(partitions), partitions[0].MinISR, errors.Is(err, kerr.TopicAuthorizationFailed))
		})
		simulator.Step(t, "broker", func() {
			broker := c.client.Broker(int(id))
			settings, err := admin.BrokerSettings(ctx, broker, id, "broker.id")
			must(t, err)
			expect(t, fmt.Sprint(1, id), len(settings), *settings[0].Value)
			_, err = admin.BrokerSettings(ctx, broker, id+1)
			expect(t, "true", errors.Is(err, kerr.InvalidRequest))
			expect(t, "true true", strings.HasPrefix(admin.BrokerVersion(ctx, broker, id), "Gracchus "), admin.BrokerVersion(ctx, guest.Broker(int(id)), id) == "")
			versions, err := admin.Versions(ctx, broker)
			must(t, err)
			expect(t, "true false", admin.HasFeature(versions, feature.Transaction, 2), admin.HasFeature(versions, feature.Transaction, 99))
			expect(t, "true false", admin.Knows(versions, kmsg.Fetch, 17), admin.Knows(versions, kmsg.Fetch, 99))
		})
		simulator.Step(t, "queue", func() {
			c.setOffsets(shareGroup("workers"), "jobs", 3, 0)
			alter := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: groupconfig.DeadLetterTopic, Value: new("dlq.workers")}}}}}
			_, err := c.kadm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: groupconfig.TopicEnable, Value: new("true")}}, "dlq.workers")
			must(t, err)
			altered, err := alter.RequestWith(ctx, c.client)
			must(t, cmp.Or(err, kerr.ErrorForCode(altered.Resources[0].ErrorCode)))
			c.produce("dlq.workers", 0, 4)
			c.setOffsets(consumerGroup(admin.PositionGroup("workers")), "dlq.workers", 1)
			groups := []admin.Group{admin.DescribeGroup(ctx, c.client, "workers")}
			var queues []diagnose.Queue
			poll.UntilNil(t, "the queue has a dead letter topic", func() error { // the broker learns of the settings through ZooKeeper
				queues = admin.Queues(ctx, c.client, groups, patience)
				if q := queues[0]; q.DeadLetterTopic == "" || q.DeadLetterTopicDisabled {
					return fmt.Errorf("got %+v", q)
				}
				return nil
			})
			admin.AddRetention(ctx, c.client, queues, patience)
			q := queues[0]
			p := q.Partitions[0]
			expect(t, "<nil> [] 3 4 4", q.Err, q.UnknownFacts, q.Dead, q.Total().Lag, q.Total().Ready)
			expect(t, "2 3 6 168h0m0s", p.LogStartOffset, p.StartOffset, p.EndOffset, p.Retention.Time)
			hidden := admin.Queues(ctx, guest, groups, patience)[0]
			expect(t, "true the settings", errors.Is(hidden.Err, kerr.GroupAuthorizationFailed), hidden.UnknownFacts[0].What)
		})
		simulator.Step(t, "transaction", func() {
			producer := c.connect("root", kgo.TransactionalID("till"))
			must(t, producer.BeginTransaction())
			must(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "payments"}, &kgo.Record{Topic: "payments"}).FirstErr())
			found := admin.HeldBack(ctx, c.client, metadata, patience)
			if len(found.List) != 1 {
				t.Fatalf("got %+v", found)
			}
			expect(t, "till Ongoing 2 <nil> <nil>", found.List[0].ID, found.List[0].State, found.List[0].HeldBack(), found.Err, found.LeaderErr)
		})
		simulator.Step(t, "relay", func() {
			_, err := c.kadm.CreateTopic(ctx, 1, 1, map[string]*string{
				"gracchus.relay.enable": new("true"), "gracchus.relay.failed.topic": new("payments"), "gracchus.relay.route.jobs": new("#"),
			}, "in")
			must(t, err)
			poll.UntilNil(t, "the relay reports", func() error { // the leader starts the relay in the background
				metadata, err := c.metadata(ctx)
				must(t, err)
				topics, err := admin.Relays(ctx, admin.TopicQuery{Client: c.client, Metadata: metadata, Patience: patience})
				if len(topics) != 1 || len(topics[0].Partitions) != 1 || !topics[0].Partitions[0].Counted() {
					return fmt.Errorf("got %+v, %v", topics, err)
				}
				expect(t, "in [{jobs #}] payments []", topics[0].Name, topics[0].Routes, topics[0].FailedTopic, topics[0].Missing)
				return nil
			})
		})
	})
}
