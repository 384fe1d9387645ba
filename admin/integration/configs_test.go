package integration

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestAlterAndDescribeConfigs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Topic("orders", 1))
		ctx, orders := t.Context(), admin.TopicResource("orders")
		// The brokers apply a change a moment after their response.
		await := func(want string) {
			t.Helper()
			poll.UntilNil(t, "the topic has the settings", func() error {
				values, err := orders.Describe(ctx, c.client)
				retention, segment := values["retention.ms"], values["segment.ms"]
				if got := fmt.Sprint(retention.Text(), " ", retention.Dynamic(), segment.Dynamic()); err != nil || got != want {
					return fmt.Errorf("got %s and %v, want %s", got, err, want)
				}
				return nil
			})
		}
		must(t, orders.Alter(ctx, c.client, []admin.Property{{Name: "retention.ms", Value: "5"}, {Name: "segment.ms", Value: "7"}}, nil))
		await("5 true true")
		must(t, orders.Validate(ctx, c.client, []admin.Property{{Name: "retention.ms", Value: "6"}}, nil))
		must(t, orders.Alter(ctx, c.client, nil, []string{"segment.ms"}))
		await("5 true false")

		err := orders.Validate(ctx, c.client, []admin.Property{{Name: "retention.ms", Value: "x"}}, nil)
		expect(t, "true", errors.Is(err, kerr.InvalidConfig))
		expect(t, "no ACL allows this user to do that to topic orders", orders.Alter(ctx, c.connect("guest"), nil, []string{"retention.ms"}))
		found, err := admin.DescribeConfigs(ctx, c.client, kmsg.ConfigResourceTypeTopic, []string{"other", "orders"})
		expect(t, "1 there is no topic other", len(found), err)
		missing := found["orders"]["no.such.name"]
		expect(t, " false", missing.Text(), missing.Dynamic())
	})
}
