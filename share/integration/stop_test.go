package integration

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The share coordinator has too few replicas, so the acknowledgement waits for longer than a broker may drain.
func TestBrokerStopsWhileAnAcknowledgementWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1, nil, simulator.Brokers(2),
			simulator.Property("share.coordinator.state.topic.replication.factor", "2"), simulator.Property("share.coordinator.state.topic.min.isr", "2"))
		leader := int(c.describe("jobs").Partitions[0].Leader)
		c.subscribe("jobs")
		c.batchOf("jobs", 1, 5)
		m := c.member("m", leader, 2)
		m.fetch(m.fetchRequest(), "0-0×1")
		c.batchOf("jobs", 1, 5)
		c.StopBroker(3 - leader)

		req := m.fetchRequest(acks(0, 0, accept))
		req.Version, req.ShareSessionEpoch = 2, 1
		_, err := m.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 99))
		c.must(err)
		// The status may not show the request, because a leader without a coordinator soon hands out no records.
		// But the session expects the next epoch then, and says so when it refuses a wrong one.
		probe := c.member("m", leader, 2)
		probe.epoch = 99
		poll.Until(c, "the request", func() bool {
			message := probe.call(probe.fetchRequest()).(*kmsg.ShareFetchResponse).ErrorMessage
			return message != nil && strings.Contains(*message, "expects epoch 2,")
		})
		c.StopBroker(leader) // it fails the test unless the broker stops cleanly
	})
}
