package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// onBoth runs a test twice: with an Apache ZooKeeper, and with the one embedded in broker 1.
func onBoth(t *testing.T, test func(t *testing.T, o harness.ClusterOptions)) {
	t.Run("ZooKeeper", func(t *testing.T) { test(t, harness.ClusterOptions{Session: steadySession}) })
	t.Run("embedded", func(t *testing.T) { test(t, harness.ClusterOptions{Embedded: true, Session: steadySession}) })
}

// each returns one client for each broker. The client contacts other brokers only if it must.
func each(t *testing.T, c *harness.Cluster, opts ...kgo.Opt) []*kgo.Client {
	t.Helper()
	var all []*kgo.Client
	for _, addr := range c.Addrs() {
		all = append(all, client(t, []string{addr}, opts...))
	}
	return all
}

// TestMembers checks that three brokers know each other, and that clients of each broker find
// the topics on all of them.
func TestMembers(t *testing.T) {
	onBoth(t, func(t *testing.T, o harness.ClusterOptions) {
		c := harness.StartCluster(t, o)
		clients := each(t, c)
		for i, broker := range clients {
			upTo(time.Minute).Until(t, fmt.Sprintf("broker %d knows all three and the controller", i+1), func() bool {
				m := describe(t.Context(), broker, "none")
				return m != nil && len(m.Brokers) == 3 && m.ControllerID > 0
			})
			resp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(t.Context(), broker)
			if err != nil {
				t.Fatal(err)
			}
			var told []string
			for _, b := range resp.Brokers {
				told = append(told, fmt.Sprintf("%s:%d", b.Host, b.Port))
			}
			if got, want := strings.Join(told, " "), strings.Join(c.Addrs(), " "); got != want {
				t.Errorf("broker %d tells of %s, want %s", i+1, got, want)
			}
		}

		// The topic has one replica for each partition, so every broker leads some of them.
		create(t, clients[1], "spread", 9, 1, nil)
		leads := map[int32]int{}
		upTo(time.Minute).Until(t, "the topic has a leader", func() bool {
			clear(leads)
			m := describe(t.Context(), clients[2], "spread")
			if m == nil {
				return false
			}
			for _, p := range m.Topics[0].Partitions {
				if p.Leader >= 0 {
					leads[p.Leader]++
				}
			}
			return leads[1]+leads[2]+leads[3] == 9
		})
		if leads[1] != 3 || leads[2] != 3 || leads[3] != 3 {
			t.Errorf("partitions by leader %v, want 3 for each broker", leads)
		}
		for _, broker := range clients {
			produce(t, broker, "spread", 9, 2)
		}
		for i, broker := range clients {
			for p, end := range ends(t, broker, "spread") {
				if end != 6 {
					t.Errorf("broker %d: partition %d ends at %d, want 6", i+1, p, end)
				}
			}
		}

		// Every broker creates topics automatically when a client produces to them.
		for i := range clients {
			topic := fmt.Sprintf("auto-%d", i)
			produce(t, client(t, c.Addrs()[i:i+1], kgo.AllowAutoTopicCreation()), topic, 1, 1)
		}
		for _, m := range c.Members {
			if m.ID != 1 {
				m.Terminate(20 * time.Second)
			}
		}
		c.Member(1).Terminate(20 * time.Second) // the last broker, which may have the embedded ZooKeeper
	})
}

// TestRacks checks that brokers report their racks to clients.
func TestRacks(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Embedded: true, Properties: []string{"broker.rack=a-rack"}})
	brokers, err := kadm.NewClient(client(t, c.Addrs())).ListBrokers(t.Context())
	if err != nil || len(brokers) != 1 || brokers[0].Rack == nil || *brokers[0].Rack != "a-rack" {
		t.Errorf("brokers %+v, error %v; want one with rack a-rack", brokers, err)
	}
}

// TestBounce stops or kills a broker and starts it again. The broker must rejoin the cluster at
// once, without waiting until its old registration expires.
func TestBounce(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterOptions{Session: steadySession})
	clients := each(t, c)
	create(t, clients[0], "t", 6, 1, nil)
	produce(t, clients[0], "t", 6, 1)
	for i, end := range []func(*harness.Member){
		func(m *harness.Member) { m.Terminate(20 * time.Second) },
		func(m *harness.Member) { m.Kill() },
	} {
		for _, m := range c.Members {
			end(m)
			m.Start()
			if strings.Contains(m.Output(), "waiting for the registration") {
				t.Errorf("broker %d waited for the end of its previous session", m.ID)
			}
		}
		produce(t, clients[i], "t", 6, 1)
	}
	for p, end := range ends(t, client(t, c.Addrs()), "t") { // connections to the restarted broker may have failed
		if end != 3 {
			t.Errorf("partition %d ends at %d, want 3", p, end)
		}
	}
}

// TestControllerKilled checks that another broker becomes controller in time, and that clients
// can then create topics.
func TestControllerKilled(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterOptions{})
	clients := each(t, c)
	create(t, clients[0], "before", 3, 1, nil)
	var old int
	upTo(time.Minute).Until(t, "broker 1 knows the controller", func() bool {
		old = controllerOf(t, clients[0])
		return old > 0
	})
	other := clients[old%3] // broker old+1
	c.Member(old).Kill()
	took := timeUntil(t, takeover, "another broker is the controller", func() bool {
		now := controllerOf(t, other)
		return now > 0 && now != old
	})
	t.Logf("a controller was there after %v", took.Round(time.Millisecond))
	create(t, client(t, c.Addrs()), "after", 3, 1, nil)
	c.Member(old).Start()
	produce(t, other, "before", 3, 1)
	produce(t, other, "after", 3, 1)
}

// TestEmbeddedRestart restarts the broker with the embedded ZooKeeper that all brokers use. The
// other brokers must keep their sessions.
func TestEmbeddedRestart(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterOptions{Embedded: true})
	clients := each(t, c)
	create(t, clients[0], "t", 6, 1, nil)
	produce(t, clients[0], "t", 6, 1)
	for _, end := range []func(*harness.Member){
		func(m *harness.Member) { m.Terminate(20 * time.Second) },
		func(m *harness.Member) { m.Kill() },
	} {
		end(c.Member(1))
		c.Member(1).Start()
		for _, broker := range clients {
			upTo(takeover).Until(t, "all brokers are known again, and there is a controller", func() bool {
				m := describe(t.Context(), broker, "none")
				return m != nil && len(m.Brokers) == 3 && m.ControllerID > 0
			})
		}
		produce(t, clients[1], "t", 6, 1)
	}
	create(t, client(t, c.Addrs()), "u", 3, 1, nil)
	produce(t, clients[2], "u", 3, 1)
}
