package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// streamsProperties let a broker assign tasks at once, and keep members that send no heartbeats.
var streamsProperties = []string{
	"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0", "group.streams.num.standby.replicas=1",
	"group.streams.session.timeout.ms=3600000", "group.streams.max.session.timeout.ms=3600000",
}

// fillStreams adds the streams group counter, whose third instance waits for its tasks, and one that lacks its source topic.
func fillStreams(t *testing.T, broker string) {
	t.Helper()
	threads := map[*admintest.StreamsMember]*kgo.Client{}
	join := func(clientID string, m *admintest.StreamsMember) {
		client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ClientID(clientID))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		threads[m] = client
	}
	// await lets the new members send heartbeats until their group is as wanted. Then they stay silent.
	await := func(group string, wanted func(admin.Group) bool) {
		defer clear(threads)
		poll.Every(20*time.Millisecond).Until(t, "the group "+group+" reaches its state", func() bool {
			for m, client := range threads {
				if err := m.Heartbeat(t.Context(), client); err != nil {
					t.Fatal(err)
				}
				if g := admin.DescribeGroup(t.Context(), client, group); len(g.Members) >= len(threads) && wanted(g) {
					return true
				}
			}
			return false
		})
	}
	counting := admintest.CountingTopology("counter", "orders")
	for i := range 4 {
		process := fmt.Sprintf("5c1f0e7a-93b2-4d6e-8a41-0b7d2f9c6e3%d", i/2)
		join(fmt.Sprintf("counter-%s-StreamThread-%d-consumer", process, i%2+1), &admintest.StreamsMember{
			Group: "counter", ID: fmt.Sprint("qX3vLr8TSk2mZc0aYw7HB", i), ProcessID: process, Topology: counting,
			Endpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: fmt.Sprintf("counter-%d.example", i/2), Port: 7070},
		})
	}
	await("counter", func(g admin.Group) bool { return g.State == "Stable" })
	join(evil, &admintest.StreamsMember{Group: "counter", ID: evil, ProcessID: evil, Topology: counting})
	await("counter", func(g admin.Group) bool { return g.State == "Reconciling" })
	join(evil, &admintest.StreamsMember{Group: "unready", ID: evil, ProcessID: evil, Topology: admintest.CountingTopology("unready", "payments")})
	await("unready", func(g admin.Group) bool { return g.State == admin.NotReady })
}
