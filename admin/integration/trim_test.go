package integration

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
)

func TestTrim(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Topic("orders", 2))
		ctx := t.Context()
		c.produce("orders", 0, 5)
		c.produce("orders", 1, 2)

		_, err := (&admin.Trim{Topic: "orders", Offset: new(int64(3))}).Plan(ctx, c.client)
		expect(t, "true", errors.Is(err, kerr.OffsetOutOfRange))
		_, err = (&admin.Trim{Topic: "orders", Partitions: []int32{2}}).Plan(ctx, c.client)
		expect(t, "topic orders has no partition 2", err)

		trim := admin.Trim{Topic: "orders", Partitions: []int32{0}, Offset: new(int64(3))}
		plan, err := trim.Plan(ctx, c.client)
		expect(t, "[{orders 0 0 3 5 3 false}] <nil>", plan, err)
		expect(t, "1", len(trim.Execute(ctx, kadm.NewClient(c.connect("guest")), plan)))
		expect(t, "[]", trim.Execute(ctx, c.kadm, plan))
		expect(t, "true", plan[0].Trimmed)

		plan, err = (&admin.Trim{Topic: "orders"}).Plan(ctx, c.client)
		expect(t, "[{orders 0 3 5 5 2 false} {orders 1 0 2 2 2 false}] <nil>", plan, err)
	})
}
