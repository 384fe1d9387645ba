package integration

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestFindRelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, simulator.Topic("failed", 1))
		ctx := t.Context()
		_, err := c.kadm.CreateTopic(ctx, 1, 1, map[string]*string{relayconfig.Enable: new("true"), relayconfig.FailedTopic: new("failed")}, "in")
		must(t, err)
		poll.UntilNil(t, "the relay topic is found", func() error {
			relay, err := admin.FindRelay(ctx, c.client, "in")
			if err == nil {
				expect(t, "failed", relay.FailedTopic)
			}
			return err
		})
		_, err = admin.FindRelay(ctx, c.client, "failed")
		expect(t, "topic failed is not a relay topic true", err, errors.Is(err, admin.ErrNotRelay))
		_, err = admin.FindRelay(ctx, c.client, "other")
		expect(t, "there is no topic other", err)
	})
}
