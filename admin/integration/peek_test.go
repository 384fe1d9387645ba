package integration

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/peek"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// peek returns the jobs that a client sees, as partition:offset=key.
func (c *cluster) peek(client *kgo.Client, group string, q peek.Query) (string, peek.Result) {
	g := admin.DescribeGroup(c.t.Context(), c.client, group)
	queue := admin.Queues(c.t.Context(), c.client, []admin.Group{g}, patience)[0]
	q.Partition, q.Limit = -1, cmp.Or(q.Limit, 10)
	found := peek.List(c.t.Context(), client, g, &queue, q)
	var jobs []string
	for _, j := range found.Jobs {
		jobs = append(jobs, fmt.Sprintf("%d:%d=%s", j.Partition, j.Offset, j.Key))
	}
	return strings.Join(jobs, " "), found
}

func (c *cluster) configureGroup(group, name, value string) {
	c.t.Helper()
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}}
	resp, err := req.RequestWith(c.t.Context(), c.client)
	must(c.t, err)
	must(c.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

func (c *cluster) awaitJobs(client *kgo.Client, group string, q peek.Query, want string) (found peek.Result) {
	c.t.Helper()
	poll.UntilNil(c.t, "the group has the jobs", func() error {
		var got string
		if got, found = c.peek(client, group, q); got != want || len(found.UnknownFacts) > 0 {
			return fmt.Errorf("got %q and %v, want %q", got, found.UnknownFacts, want)
		}
		return nil
	})
	return found
}

func TestPeek(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Topic("jobs", 2))
		ctx := t.Context()
		producer := c.connect("root", kgo.TransactionalID("till"))
		for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
			must(t, producer.BeginTransaction())
			must(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Key: []byte{'a' + byte(i)}}).FirstErr())
			must(t, producer.EndTransaction(ctx, end))
		}
		c.produce("jobs", 1, 2500)
		must(t, c.client.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Partition: 1, Key: []byte("a")}).FirstErr())
		c.setOffsets(shareGroup("workers"), "jobs", 0, 0)

		simulator.Step(t, "transactions", func() {
			c.awaitJobs(c.client, "workers", peek.Query{Limit: 4}, "0:0=a 0:2=b 0:4=c 1:0=")
			c.configureGroup("workers", "share.isolation.level", "read_committed")
			found := c.awaitJobs(c.client, "workers", peek.Query{Limit: 3}, "0:0=a 0:4=c 1:0=")
			expect(t, "true false -1", found.More, found.Provisional, found.Jobs[2].KeySize)
		})
		simulator.Step(t, "key", func() {
			expect(t, "false", c.awaitJobs(c.client, "workers", peek.Query{Key: []byte("a")}, "0:0=a 1:2500=a").More)
			c.awaitJobs(c.client, "workers", peek.Query{From: 2499}, "1:2499= 1:2500=a")
		})
		simulator.Step(t, "no start offset", func() {
			c.setOffsets(shareGroup("new"), "jobs", -1, -1)
			expect(t, "true", c.awaitJobs(c.client, "new", peek.Query{}, "").Provisional)
			c.configureGroup("new", "share.auto.offset.reset", "earliest") // it has no effect if the first look has stored an offset
			expect(t, "true", c.awaitJobs(c.client, "new", peek.Query{Limit: 1}, "0:0=a").Provisional)
		})
		simulator.Step(t, "rights", func() {
			guest := c.connect("guest")
			await := func(q peek.Query, want error) {
				poll.UntilNil(t, "both partitions are refused", func() error {
					if got, found := c.peek(guest, "workers", q); got != "" || len(found.UnknownFacts) != 2 || !errors.Is(found.UnknownFacts[0].Err, want) {
						return fmt.Errorf("got %q and %v, want %v", got, found.UnknownFacts, want)
					}
					return nil
				})
			}
			allow := func(acls *kadm.ACLBuilder) {
				_, err := c.kadm.CreateACLs(ctx, acls.Allow("User:guest").ResourcePatternType(kadm.ACLPatternLiteral))
				must(t, err)
			}
			await(peek.Query{}, kerr.GroupAuthorizationFailed)
			allow(kadm.NewACLs().Groups("workers").Operations(kadm.OpDescribeConfigs))
			await(peek.Query{}, kerr.TopicAuthorizationFailed)
			allow(kadm.NewACLs().Topics("jobs").Operations(kadm.OpDescribe))
			found := c.awaitJobs(guest, "workers", peek.Query{Limit: 1}, "0:0=")
			expect(t, "[jobs] -2", found.Keyless, found.Jobs[0].KeySize)
			await(peek.Query{Key: []byte("a")}, kerr.TopicAuthorizationFailed)
		})
		simulator.Step(t, "one partition for each request", func() {
			q := sharestatus.JobsQuery{Topic: "jobs", Limit: 1}
			got := report.Ask[sharestatus.Jobs](ctx, c.client.SeedBrokers()[0].Request, kmsg.ConfigResourceTypeGroupConfig, q.Name(), "workers", "new")
			expect(t, "true", errors.Is(got["workers"].Err, report.ErrMissing))
		})
	})
}
