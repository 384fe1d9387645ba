package relay_test

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

func (c *cluster) expand(partitions int) outcome {
	c.Helper()
	results, err := c.admin.UpdatePartitions(c.ctx, partitions, "in")
	c.must(err)
	return outcome{results["in"].Err, results["in"].ErrMessage}
}

func TestNoNewPartitionsWhileDecisionsMayCome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, []simulator.Option{simulator.Brokers(2)}, ".check.backoff.ms=3600000")
		const later = "relay.delay.ms=3600000"
		c.produce(message("without an id", later), message("a", later, "relay.id=a"))
		c.expect(c.expand(4), kerr.PolicyViolation, "half messages or timers with an id (1)")
		if t.Failed() {
			return
		}
		c.produce(action("cancel", "a"), action("half", "b"), action("half", "c"))
		c.awaitPending(3)
		c.expect(c.expand(4), kerr.PolicyViolation, "half messages or timers with an id (2)")
		c.produce(action("rollback", "b"), action("commit", "c"))
		c.awaitPending(1)
		c.expect(c.expand(4), nil, "")
		c.expect(c.expand(5), nil, "") // both brokers lead now
	})
}

// The controller asks the leaders, and a broker's user need not be a super user.
func TestBrokersMayAskForTheReport(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startWithACLs(t)
		c.allow("peer", kadm.OpClusterAction)
		c.client = c.clientOf("peer")
		c.awaitPending(0)
		_, err := kadm.NewClient(c.client).DescribeTopicConfigs(c.ctx, "in")
		c.expect(outcome{err: err}, kerr.TopicAuthorizationFailed, "")
	})
}
