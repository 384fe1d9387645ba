package broker_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/internal/health"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

func TestSafeToStopInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		hosts, brokers := map[int]*simulator.Host{}, map[int]*simulator.Broker{}
		for id := 1; id <= 3; id++ {
			hosts[id] = z.Host.Neighbour()
			if got := health.New().SafeToStop(t.Context()); got.Yes {
				t.Error("a broker that does not run knows that it can stop")
			}
			brokers[id] = hosts[id].Start(t, simulator.MemberProperties(id))
		}
		c := hosts[1].Client(t, kgo.SeedBrokers(simulator.MemberAddress(2)))
		defer c.Close()

		// The report of each broker, with the partitions that would suffer.
		expect := func(id int, want ...string) {
			t.Helper()
			report := brokers[id].Parts().Health.SafeToStop(t.Context())
			var got []string
			for _, p := range report.JSON.(web.SafetyReport).Partitions {
				got = append(got, p.Topic)
			}
			if report.Yes != (len(want) == 0) || !slices.Equal(got, want) {
				t.Errorf("broker %d: %v, at risk %v, want %v\n%s", id, report.Yes, got, want, report.Text)
			}
			for _, topic := range want {
				if !strings.Contains(report.Text, "\n"+topic+"-0: ") {
					t.Errorf("broker %d does not name %s:\n%s", id, topic, report.Text)
				}
			}
		}
		inSync := func(topic string, n int) {
			t.Helper()
			for _, b := range brokers {
				if b.Parts().Health.State() != health.Running {
					continue
				}
				if _, err := b.Parts().View.Wait(t.Context(), func(s *cluster.Snapshot) bool {
					p, ok := s.Partition(protocol.TopicPartition{Topic: topic})
					return ok && len(p.ISR) == n
				}); err != nil {
					t.Fatal(err)
				}
			}
		}
		expect(1)
		simulator.CreateTopicOnBrokers(t, c, "two-of-three", "2", 1, 2, 3)
		simulator.CreateTopicOnBrokers(t, c, "at-most-its-replicas", "3", 1, 2)
		inSync("two-of-three", 3)
		inSync("at-most-its-replicas", 2)
		expect(1, "at-most-its-replicas")
		expect(2, "at-most-its-replicas")
		expect(3)
		simulator.CreateTopicOnBrokers(t, c, "only-here", "1", 3)
		inSync("only-here", 1)
		expect(3, "only-here")

		// A state that cannot be read does not show that the partition can do without the broker.
		zk, path := brokers[1].Parts().ZK.Session(), zkmeta.PartitionStatePath(protocol.TopicPartition{Topic: "only-here"})
		state, err := zk.Do1(t.Context(), 0, session.Get(path, nil))
		if err != nil {
			t.Fatal(err)
		}
		for _, data := range [][]byte{[]byte("damaged"), state.Data} {
			if _, err := zk.Do1(t.Context(), 0, session.Set(path, data, session.AnyVersion)); err != nil {
				t.Fatal(err)
			}
			if report := brokers[3].Parts().Health.SafeToStop(t.Context()); report.Yes || !strings.Contains(report.Text, "only-here") {
				t.Errorf("with the state %s: %s", data, report.Text)
			}
		}

		simulator.Stop(t, brokers[3])
		inSync("two-of-three", 2)
		expect(1, "at-most-its-replicas", "two-of-three")
		brokers[3] = hosts[3].Start(t, simulator.MemberProperties(3))
		inSync("two-of-three", 3)

		// Broker 3 cannot be reached any more, and nobody has noticed it yet.
		z.Host.Disconnect(simulator.MemberAddress(3))
		expect(1, "at-most-its-replicas", "two-of-three")
		for id := 1; id <= 3; id++ {
			simulator.Stop(t, brokers[id])
		}
	})
}
