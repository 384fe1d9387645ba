package broker_test

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
)

// startWithEnsemble starts three brokers that see three ZooKeeper servers. The caller closes the cluster.
func startWithEnsemble(t *testing.T) *simulator.Cluster {
	properties := map[string]string{"zookeeper.connect": simulator.EnsembleConnect()}
	s := simulator.New(t, simulator.Config{Brokers: 3, Seed: 1, Properties: properties})
	for i := range simulator.FrontCount {
		s.ZooKeeper.StartFront(i)
	}
	startMembers(s)
	return s
}

// countListening tries 60 times within 15 s, and returns how often the broker has not refused the connection.
func countListening(s *simulator.Cluster, n *simulator.Node) (listened int) {
	w := s.NewWire()
	for range 60 {
		if !errors.Is(w.Open(n.ID), syscall.ECONNREFUSED) {
			listened++
		}
		w.Close()
		time.Sleep(250 * time.Millisecond)
	}
	return listened
}

// The others replace a broker that is cut off. It stays away, although ZooKeeper servers refuse its connections.
func TestIsolatedBrokerStaysAway(t *testing.T) {
	for name, fault := range map[string]func(*simulator.Cluster, *simulator.Node){
		"it reaches only a server that is down": func(s *simulator.Cluster, victim *simulator.Node) {
			s.ZooKeeper.StopFront(0, (*simnet.Process).Kill)
			s.Cut(between(victim, slices.Concat(threeBrokers, frontHosts()[1:])...)...)
		},
		"all servers refuse after it was replaced": func(s *simulator.Cluster, victim *simulator.Node) {
			s.Cut(between(victim, threeBrokers...)...)
			reachServers := s.Cut(between(victim, frontHosts()...)...)
			time.Sleep(4 * time.Second)
			s.ZooKeeper.Stop()
			reachServers()
		},
		"its peers return without ZooKeeper": func(s *simulator.Cluster, victim *simulator.Node) {
			repair := s.Cut(between(victim, slices.Concat(threeBrokers, frontHosts())...)...)
			time.Sleep(4 * time.Second)
			s.ZooKeeper.Stop()
			repair()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := startWithEnsemble(t)
				defer s.Report()
				defer s.Close()
				victim := s.Nodes[2]
				fault(s, victim)
				time.Sleep(3 * time.Second)
				if n := countListening(s, victim); n > 0 {
					t.Errorf("the replaced broker has listened in %d of 60 tries", n)
				}
				if active := s.Nodes[0].Broker().Parts().Failover.Status().Membership.Active(); len(active) != 2 {
					t.Errorf("the active members are %v, want two", active)
				}
				s.Net.Clear()
				s.ZooKeeper.Start()
				s.Within(20*time.Second, "all are members", func() bool { return allAreMembers(s) })
			})
		})
	}
}

// While ZooKeeper is down for all, nobody can be replaced. So all brokers go on, and acknowledge acks=1 at once.
func TestBrokersServeWithoutZooKeeper(t *testing.T) {
	for name, fault := range map[string]func(*simulator.Cluster){
		"all servers refuse, and a broker is cut from its peers": func(s *simulator.Cluster) {
			s.ZooKeeper.Stop()
			time.Sleep(time.Second)
			s.Cut(between(s.Nodes[2], threeBrokers...)...)
		},
		"one server is silent, and two refuse": func(s *simulator.Cluster) {
			s.ZooKeeper.StopFront(0, (*simnet.Process).PowerOff)
			s.ZooKeeper.Stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := startWithEnsemble(t)
				defer s.Report()
				defer s.Close()
				fault(s)
				for _, n := range s.Nodes {
					listened := countListening(s, n)
					if unconfirmed := n.Broker().Parts().Failover.Unconfirmed(); listened != 60 || unconfirmed {
						t.Errorf("broker %d has listened in %d of 60 tries; unconfirmed: %t", n.ID, listened, unconfirmed)
					}
				}
				s.Net.Clear()
				s.ZooKeeper.Start()
			})
		})
	}
}
