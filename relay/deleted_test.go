package relay_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

func TestRelayTopicIsDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Property("gracchus.relay.memory.bytes", "6400")}, ".check.backoff.ms=3600000")
		c.awaitPending(0)
		c.produce(action("half", "decided"), action("rollback", "decided"), action("half", "undecided"))
		c.awaitPending(1)
		// fill sends timers until the broker's memory for pending records is full.
		fill := func(pending int64) int64 {
			for ; ; pending++ {
				timer := message("timer", "relay.delay.ms=3600000", fmt.Sprint("relay.id=", pending))
				err := kerr.ErrorForCode(c.produceBatch(record.NewBuilder(), timer).ErrorCode)
				if errors.Is(err, kerr.PolicyViolation) {
					return pending
				}
				c.must(err)
				c.awaitPending(pending + 1)
			}
		}
		before := fill(1)

		_, err := c.admin.DeleteTopic(c.ctx, "in")
		c.must(err)
		poll.Until(c, "the end of the deletion", func() bool { // the name stays taken for a moment after the response
			_, err = c.admin.CreateTopic(c.ctx, 1, 1, configs([]string{".enable=true", ".failed.topic=failed", ".route.out=#"}), "in")
			return !errors.Is(err, kerr.TopicAlreadyExists)
		})
		c.must(err)
		c.client = c.newClient()
		if p := c.awaitPending(0); len(p.Next) > 0 || c.size("in") != 0 {
			t.Errorf("the new topic has %d records, and its report is %+v", c.size("in"), p)
		}
		// The new topic knows neither the old records nor the old decisions.
		c.produce(action("commit", "undecided"), action("commit", "decided"), action("cancel", "1"))
		c.awaitPending(0)
		c.want("failed", "undecided unknown-id", "decided unknown-id", "1 unknown-id")
		c.want("out")
		if after := fill(0); after < before || before < 50 {
			t.Errorf("the memory had room for %d records, and has room for %d after the deletion", before, after)
		}
	})
}
