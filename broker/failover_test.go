package broker_test

import (
	"cmp"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
)

// failoverCase is an event in a cluster under load, and what clients may notice of it.
type failoverCase struct {
	name       string
	brokers    int  // [3]
	controller bool // the victim is the controller
	// fault begins the event, and returns its repair. other is neither the victim nor the controller.
	fault  func(s *simulator.Cluster, victim, other *simulator.Node) (repair func())
	length time.Duration // [3 s]

	timeout time.Duration // of the clients [30 s]
	backoff time.Duration // of the clients [20 ms]

	evictions int
	fenced    int           // brokers that run and refuse connections before the repair
	wait      time.Duration // the longest one of a produce
	loss      time.Duration // records with acks=1 may be lost for so long
}

// between returns both directions between a broker and hosts.
func between(b *simulator.Node, machines ...string) (ways [][2]string) {
	for _, other := range machines {
		if other != b.Name() {
			ways = append(ways, [2]string{b.Name(), other}, [2]string{other, b.Name()})
		}
	}
	return ways
}

var threeBrokers = []string{simulator.BrokerHost(1), simulator.BrokerHost(2), simulator.BrokerHost(3)}

func cutFrom(machines ...string) func(*simulator.Cluster, *simulator.Node, *simulator.Node) func() {
	return func(s *simulator.Cluster, victim, _ *simulator.Node) func() {
		return s.Cut(between(victim, machines...)...)
	}
}

func delayTo(delay time.Duration, machines ...string) func(*simulator.Cluster, *simulator.Node, *simulator.Node) func() {
	return func(s *simulator.Cluster, _, _ *simulator.Node) func() {
		for _, b := range s.Nodes {
			for _, way := range between(b, machines...) {
				s.Net.SetQuality(way[0], way[1], simnet.Quality{Delay: delay})
			}
		}
		return s.Net.Clear
	}
}

// TestFailoverInBubble checks a bound on the wait of clients in each event. The bounds are shorter than the
// session timeout, and the clients wait on a silent connection for longer than that.
func TestFailoverInBubble(t *testing.T) {
	const ms, second = time.Millisecond, time.Second
	kill := func(_ *simulator.Cluster, victim, _ *simulator.Node) func() { victim.Kill(); return victim.Start }
	breakLink := func(s *simulator.Cluster, victim, other *simulator.Node) func() {
		return s.Cut(between(victim, other.Name())...)
	}
	for _, c := range []failoverCase{
		// With this back-off, the first metadata after the crash must have the new leaders.
		{name: "kill", fault: kill, backoff: 5 * second, evictions: 1, wait: 300 * ms, loss: simulator.TimedInterval},
		{name: "kill the controller", controller: true, fault: kill, backoff: 5 * second, evictions: 1, wait: 300 * ms, loss: simulator.TimedInterval},
		{name: "kill two of five", brokers: 5, controller: true, evictions: 2, wait: 300 * ms, loss: simulator.TimedInterval,
			fault: func(_ *simulator.Cluster, victim, other *simulator.Node) func() {
				victim.Kill()
				other.Kill()
				return func() { victim.Start(); other.Start() }
			}},
		{name: "power loss", timeout: second, evictions: 1, wait: 2 * second, loss: simulator.TimedInterval,
			fault: func(s *simulator.Cluster, victim, _ *simulator.Node) func() {
				victim.PowerOff(s.Random(1))
				return victim.Start
			}},
		{name: "cut from ZooKeeper", fault: cutFrom(simulator.ZooKeeperHost), length: 9 * second, fenced: 1, wait: 500 * ms},
		{name: "controller cut from ZooKeeper", controller: true, fault: cutFrom(simulator.ZooKeeperHost), length: 9 * second, fenced: 1, wait: 500 * ms},
		{name: "cut from peers", fault: cutFrom(threeBrokers...), evictions: 1, fenced: 1, wait: 1500 * ms, loss: 600 * ms},
		{name: "controller cut from peers", controller: true, fault: cutFrom(threeBrokers...), evictions: 1, fenced: 1, wait: 1500 * ms, loss: 600 * ms},
		{name: "cut from peers and ZooKeeper", fault: cutFrom(append([]string{simulator.ZooKeeperHost}, threeBrokers...)...),
			evictions: 1, fenced: 1, wait: 2500 * ms, loss: 600 * ms},
		{name: "broken link", fault: breakLink, length: 6 * second, wait: 2300 * ms},
		{name: "broken link of the controller", controller: true, fault: breakLink, length: 6 * second, wait: 2300 * ms},

		{name: "ZooKeeper down", length: 10 * second, wait: 100 * ms,
			fault: func(s *simulator.Cluster, _, _ *simulator.Node) func() { s.ZooKeeper.Stop(); return s.ZooKeeper.Start }},
		{name: "slow ZooKeeper", fault: delayTo(700*ms, simulator.ZooKeeperHost), wait: 100 * ms},
		{name: "50 ms between brokers", fault: delayTo(50*ms, threeBrokers...), wait: 300 * ms},
		{name: "torn connections", wait: 1500 * ms, fault: func(s *simulator.Cluster, victim, _ *simulator.Node) func() {
			for _, way := range between(victim, threeBrokers...) {
				s.Net.Tear(way[0], way[1])
			}
			return func() {}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, c.run)
		})
	}
}

// failoverCluster starts brokers with one topic. It returns them with the controller first.
func failoverCluster(t *testing.T, n int) (*simulator.Cluster, []*simulator.Node) {
	logger := slog.New(slog.DiscardHandler)
	if os.Getenv("GRACCHUS_CLUSTER_SEEDS") == "1" {
		logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	s := simulator.New(t, simulator.Config{Brokers: n, Seed: 1, Logger: logger})
	return s, startMembers(s)
}

// startMembers starts the brokers of a cluster, and creates one topic. It returns them with the controller first.
func startMembers(s *simulator.Cluster) []*simulator.Node {
	s.StartNodes()
	s.AwaitSettled()
	brokers := slices.Clone(s.Nodes)
	i := brokers[0].Broker().Parts().View.Snapshot().ControllerID() - 1
	brokers[0], brokers[i] = brokers[i], brokers[0]
	creator := s.NewWire()
	defer creator.Close()
	configs := map[string]string{"min.insync.replicas": "2"}
	if err := simulator.CreateSpreadTopic(creator, simulator.MainTopic, int32(len(brokers)), configs); err != nil {
		s.T.Error(err)
	}
	s.Watched = simulator.MainPartitions()
	s.AwaitSettled()
	s.Within(time.Second, "all are members", func() bool { return allAreMembers(s) })
	return brokers
}

func allAreMembers(s *simulator.Cluster) bool {
	return !slices.ContainsFunc(s.Nodes, func(m *simulator.Node) bool {
		b := m.Broker()
		if b == nil {
			return true
		}
		status := b.Parts().Failover.Status()
		return status.NotServing() != nil || len(status.Membership.Active()) != len(s.Nodes) || b.Parts().Failover.Unconfirmed()
	})
}

// countFenced returns the number of brokers that run, but refuse connections and are not ready.
func countFenced(s *simulator.Cluster) (n int) {
	w := s.NewWire()
	defer w.Close()
	for _, m := range s.Nodes {
		if b := m.Broker(); b != nil && errors.Is(w.Open(m.ID), syscall.ECONNREFUSED) && !b.Parts().Health.Serves(s.T.Context()).Yes {
			n++
		}
	}
	return n
}

func (c failoverCase) run(t *testing.T) {
	s, brokers := failoverCluster(t, cmp.Or(c.brokers, 3))
	victim, other := brokers[1], brokers[2]
	if c.controller {
		victim = brokers[0]
	}
	var known []int32
	for _, b := range brokers {
		if b != victim {
			known = append(known, b.ID)
		}
	}
	var producers []*simulator.TimedProducer
	var producing sync.WaitGroup
	stop := make(chan struct{})
	for partition := range int32(simulator.MainPartitionCount) {
		for _, acks := range []int16{-1, 1} {
			p := &simulator.TimedProducer{Cluster: s, Partition: partition, Acks: acks, Brokers: known,
				Timeout: cmp.Or(c.timeout, 30*time.Second), Backoff: cmp.Or(c.backoff, 20*time.Millisecond)}
			producers = append(producers, p)
			producing.Go(func() { p.Run(stop) })
		}
	}
	time.Sleep(time.Second)
	s.Note("the fault begins at broker %d", victim.ID)
	repair := c.fault(s, victim, other)
	time.Sleep(cmp.Or(c.length, 3*time.Second))
	if n := countFenced(s); n != c.fenced {
		s.Violation("%d brokers are fenced, want %d", n, c.fenced)
	}
	s.Note("the fault ends")
	repair()
	s.Within(10*time.Second, "all are members and in sync", func() bool { return allAreMembers(s) && s.Everywhere(simulator.InSync) })
	close(stop)
	producing.Wait()
	time.Sleep(time.Second) // the followers replicate the last records
	if b := other.Broker(); b != nil {
		if evictions := b.Parts().Failover.Status().Membership.Evictions; len(evictions) != c.evictions {
			s.Violation("the evictions are %+v, want %d", evictions, c.evictions)
		}
	}
	s.Close()
	for _, p := range producers {
		if p.Longest > c.wait || len(p.Acked) == 0 {
			s.Violation("partition %d, acks=%d: one of %d records took %v, want at most %v", p.Partition, p.Acks, len(p.Acked), p.Longest, c.wait)
		}
		if lost := p.Lost(victim); lost > 0 && (p.Acks != 1 || time.Duration(lost)*simulator.TimedInterval > c.loss) {
			s.Violation("partition %d, acks=%d: %d acknowledged records are lost", p.Partition, p.Acks, lost)
		}
	}
	s.Report()
}

// The controller does not tell a broker that comes back about topics that no longer exist.
func TestEvictedBrokerForgetsDeletedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, brokers := failoverCluster(t, 3)
		defer s.Report()
		defer s.Close()
		victim := brokers[1]
		if victim.ID == 1 {
			victim = brokers[2]
		}
		knows := func(b *simulator.Node) bool {
			_, known := b.Broker().Parts().View.Snapshot().Topic("gone")
			return known
		}
		client := s.NewWire()
		defer client.Close()
		if err := simulator.CreateSpreadTopic(client, "gone", 1, nil); err != nil {
			t.Fatal(err)
		}
		s.Within(time.Second, "the topic is known", func() bool { return knows(victim) })
		repair := s.Cut(between(victim, threeBrokers...)...)
		s.Within(2*time.Second, "the broker is out", func() bool {
			return s.EverywhereExcept(victim, func(p *cluster.Partition) bool { return len(p.ISR) == 2 })
		})
		if _, err := client.Ask(brokers[0].ID, &kmsg.DeleteTopicsRequest{TopicNames: []string{"gone"}, TimeoutMillis: 5000}, 3, 10*time.Second); err != nil {
			t.Fatal(err)
		}
		repair()
		s.Within(10*time.Second, "all are members", func() bool { return allAreMembers(s) })
		if knows(victim) {
			t.Error("the broker still knows the deleted topic")
		}
	})
}

// A restart does not repair a network. The new process knows no topic, and must not tell that to clients.
func TestRestartWhileCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, brokers := failoverCluster(t, 3)
		defer s.Report()
		defer s.Close()
		victim := brokers[1]
		repair := s.Cut(between(victim, threeBrokers...)...)
		s.Within(2*time.Second, "the broker is fenced", func() bool { return countFenced(s) == 1 })
		victim.Terminate()
		victim.Restart()
		// The start gives up its wait for metadata after 30 s. The others can evict the broker a second later, which ends the request.
		time.Sleep(time.Second)
		client := s.NewWire()
		client.Timeout = 29*time.Second + 900*time.Millisecond
		defer client.Close()
		if _, err := client.Leaders(victim.ID); !errors.Is(err, os.ErrDeadlineExceeded) || !s.Runs(victim.ID) {
			t.Errorf("metadata has the error %v, want no response, also after the start", err)
		}
		// It must not win the next election either, although it is nearest to ZooKeeper.
		s.Net.SetQuality(brokers[2].Name(), simulator.ZooKeeperHost, simnet.Quality{Delay: 50 * time.Millisecond})
		brokers[0].Terminate()
		<-brokers[0].Ended()
		s.Within(5*time.Second, "the healthy broker is the controller", func() bool {
			_, active := brokers[2].Broker().Parts().Controller.Active()
			return active
		})
		brokers[0].Restart()
		repair()
		s.Within(15*time.Second, "all are members", func() bool { return allAreMembers(s) })
	})
}
