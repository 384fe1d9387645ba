package integration

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
)

func TestGroupsAndTheirLag(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Topic("orders", 3))
		ctx := t.Context()
		c.produce("orders", 0, 5)
		c.produce("orders", 1, 3)
		c.setOffsets(consumerGroup("billing"), "orders", 2, 7) // 7 is beyond the end
		c.setOffsets(consumerGroup("readers"), "orders", 1)
		c.setOffsets(shareGroup("workers"), "orders", 4, 1, 0)
		join := &kmsg.ConsumerGroupHeartbeatRequest{Group: "readers", MemberID: "a", RebalanceTimeoutMillis: 60000,
			SubscribedTopicNames: []string{"orders"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
		joined, err := join.RequestWith(ctx, c.client)
		must(t, cmp.Or(err, kerr.ErrorForCode(joined.ErrorCode)))
		listed, err := admin.ListGroups(ctx, c.client)
		must(t, err)
		consumers, queues := admin.SplitGroups(listed)
		expect(t, "[billing readers] [workers]", admin.Names(consumers), admin.Names(queues))

		simulator.Step(t, "describe", func() {
			all := admin.DescribeGroups(ctx, c.client, "billing", "readers", "workers", "none")
			expect(t, "classic consumer share true", all["billing"].Type, all["readers"].Type, all["workers"].Type, all["none"].Missing())
			found, failed := admin.DescribeQueues(ctx, c.client, append(listed, shareGroup("deleted"), shareGroup("billing")))
			expect(t, "[workers] []", admin.Names(found), failed)
		})
		simulator.Step(t, "members", func() {
			readers := admin.DescribeGroup(ctx, c.client, "readers")
			lags, err := admin.Lags(ctx, c.client, readers)
			must(t, err)
			expect(t, "[orders-0 1/5 orders-1 -1/3 orders-2 -1/0] 4", lagText(lags[0]), lags[0].Total())
			byTopic, err := admin.CountReaders(ctx, c.client, listed)
			expect(t, "map[orders:map[readers:1]] <nil>", byTopic, err)
			expect(t, "a 3", lags[0].Partitions[2].Member.ID, admin.CountPartitions(readers.Members[0].Assigned))
		})
		// Kafka 2.5 takes one group in an OffsetFetch request.
		for name, client := range map[string]*kgo.Client{"current": c.client, "Kafka 2.5": c.connect("root", kgo.MaxVersions(kversion.V2_5_0()))} {
			simulator.Step(t, name, func() {
				usual, err := admin.Lags(ctx, client, consumers...)
				must(t, err)
				direct, err := admin.LagsAt(ctx, client, consumers, c.metadata)
				must(t, err)
				for _, lags := range [][]admin.GroupLag{usual, direct} {
					expect(t, "[orders-0 2/5 orders-1 7/3] 3 [orders-0 1/5] 4", lagText(lags[0]), lags[0].Total(), lagText(lags[1]), lags[1].Total())
					// Neither group has an offset for the empty partition 2.
					expect(t, "map[] false map[orders:{1 3}] true", lags[0].Uncommitted, lags[0].IsPartial(), lags[1].Uncommitted, lags[1].IsPartial())
				}
			})
		}
		simulator.Step(t, "totals", func() {
			totals, uncommitted := admin.TotalLags(ctx, c.client, append(listed, consumerGroup("new")))
			expect(t, "map[billing:3 new:0 readers:4 workers:3] 1", totals, uncommitted)
		})
		simulator.Step(t, "without rights", func() {
			guest := c.connect("guest")
			usual, _ := admin.Lags(ctx, guest, consumers...)
			direct, _ := admin.LagsAt(ctx, guest, consumers, nil) // it needs no metadata
			_, failed := admin.DescribeQueues(ctx, guest, listed)
			for i, err := range []error{usual[0].Err, direct[0].Err, failed[0].Err} {
				if !errors.Is(err, kerr.GroupAuthorizationFailed) {
					t.Errorf("error %d is %v", i, err)
				}
			}
			totals, _ := admin.TotalLags(ctx, guest, listed)
			expect(t, "map[] -1", totals, usual[0].Total())
		})
		simulator.Step(t, "offsets", func() {
			for _, test := range []struct {
				group admin.Group
				want  string
			}{{consumerGroup("billing"), "2 2"}, {shareGroup("workers"), "3 4"}} {
				offsets, err := admin.GroupOffsets(ctx, c.kadm, test.group)
				must(t, err)
				expect(t, test.want, len(offsets["orders"]), offsets["orders"][0].At)
				failed, err := admin.SetGroupOffsets(ctx, c.kadm, test.group, kadm.Offsets{"orders": {9: {Topic: "orders", Partition: 9}}})
				if err != nil || len(failed) != 1 || failed[0].Partition != 9 {
					t.Errorf("a partition that does not exist gives %v, %v", failed, err)
				}
				deleted, err := admin.DeleteGroupOffsets(ctx, c.kadm, test.group, offsets.TopicsSet())
				must(t, err)
				offsets, _ = admin.GroupOffsets(ctx, c.kadm, test.group) // a consumer group ends with its last offset
				expect(t, "<nil> 0", deleted["orders"][0], len(offsets))
			}
		})
	})
}

// A client that reaches one of two brokers gets what that broker knows, and the reason why the rest is missing.
func TestUnreachableBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Brokers(2), simulator.Topic("orders", 2))
		ctx := t.Context()
		c.produce("orders", 0, 3)
		c.produce("orders", 1, 3)
		c.setOffsets(consumerGroup("a"), "orders", 1, 1)
		c.setOffsets(consumerGroup("b"), "orders", 1, 1) // the hashes of these names give them different coordinators
		metadata, err := c.metadata(ctx)
		must(t, err)
		brokers := admin.BrokerIDs(metadata)
		groups, err := admin.ListGroupsAt(ctx, c.client, brokers)
		must(t, err)

		errBlocked := errors.New("blocked")
		client := c.connect("root", kgo.SeedBrokers(simulator.MemberAddress(1)), kgo.RequestRetries(0), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != simulator.MemberAddress(1) {
				return nil, errBlocked
			}
			return c.Dial(ctx, network, address)
		}))
		reached, err := admin.ListGroupsAt(ctx, client, brokers)
		if len(reached) != 1 || !errors.Is(err, errBlocked) {
			t.Fatalf("got the groups %v, and %v", reached, err)
		}
		lags, err := admin.LagsAt(ctx, client, groups, c.metadata)
		expect(t, "true", errors.Is(err, errBlocked))
		for i, lag := range lags {
			if groups[i].Name == reached[0].Name {
				expect(t, "2 2 <nil>", len(lag.Partitions), lag.Total(), lag.Err)
			} else {
				expect(t, "-1 true", lag.Total(), errors.Is(lag.Err, errBlocked))
			}
		}
		found := admin.HeldBack(ctx, client, metadata, patience)
		if !errors.Is(found.LeaderErr, errBlocked) || !strings.HasPrefix(found.LeaderErr.Error(), "broker ") {
			t.Errorf("the search for transactions says %v", found.LeaderErr)
		}
		findings := admin.BrokerFindings(ctx, client, brokers)
		if len(findings.Own) != 1 || !slices.ContainsFunc(findings.UnknownFacts, func(u diagnose.UnknownFact) bool { return errors.Is(u.Err, errBlocked) }) {
			t.Errorf("got the findings %+v", findings)
		}
	})
}
