package broker_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
)

// Three brokers start one after the other and know each other. Each hosts its replicas, and any of
// them can stop and start again. If the controller stops, another broker is elected.
func TestThreeMembersInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		hosts, brokers := map[int]*simulator.Host{}, map[int]*simulator.Broker{}
		start := func(id int) {
			t.Helper()
			began := time.Now()
			brokers[id] = hosts[id].Start(t, simulator.MemberProperties(id))
			if took := time.Since(began); took > time.Second {
				t.Errorf("the start of broker %d took %v, want at most 1s", id, took)
			}
		}
		sees := func(id, controller int, ids ...int32) {
			t.Helper()
			if _, err := brokers[id].Parts().View.Wait(t.Context(), func(s *cluster.Snapshot) bool {
				var live []int32
				for _, b := range s.Brokers() {
					live = append(live, b.ID)
				}
				return int(s.ControllerID()) == controller && slices.Equal(live, ids)
			}); err != nil {
				t.Errorf("broker %d does not see the brokers %v with controller %d", id, ids, controller)
			}
		}
		for id := 1; id <= 3; id++ {
			hosts[id] = z.Host.Neighbour()
			start(id)
		}
		for id := 1; id <= 3; id++ {
			sees(id, 1, 1, 2, 3)
		}
		c := hosts[1].Client(t, kgo.SeedBrokers(simulator.MemberAddress(2)))
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 3, nil)
		simulator.Produce(t, c, "t", 3, "first")

		simulator.Stop(t, brokers[3])
		sees(2, 1, 1, 2)
		start(3)
		sees(3, 1, 1, 2, 3)
		simulator.Produce(t, c, "t", 3, "second")

		simulator.Stop(t, brokers[1])
		if _, err := brokers[2].Parts().View.Wait(t.Context(), func(s *cluster.Snapshot) bool { return s.ControllerID() > 1 }); err != nil {
			t.Fatal(err)
		}
		simulator.CreateTopic(t, c, "u", 2, nil)
		start(1)
		sees(1, int(brokers[2].Parts().View.Snapshot().ControllerID()), 1, 2, 3)
		simulator.Produce(t, c, "t", 3, "third")
		simulator.Produce(t, c, "u", 2, "first")

		for id := 1; id <= 3; id++ {
			began := time.Now()
			simulator.Stop(t, brokers[id])
			if took := time.Since(began); id == 3 && took > time.Second {
				t.Errorf("the stop of the last broker took %v, want at most 1s", took)
			}
		}
	})
}

// Two brokers cannot register the same address.
func TestRefusesTakenAddressInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		first := z.Host.Neighbour().Start(t, simulator.MemberProperties(1))
		defer simulator.Stop(t, first)

		properties := simulator.MemberProperties(2)
		properties["advertised.listeners"] = "PLAINTEXT://" + simulator.MemberAddress(1)
		properties["log.dirs"] = "/a"
		second := simulator.NewBroker(t, z.Host.Neighbour().Env(), properties)
		if err := second.Start(t.Context()); err == nil || !strings.Contains(err.Error(), simulator.MemberAddress(1)+" is registered by broker 1") {
			t.Errorf("broker 2 at the address of broker 1: error %v, want one that names broker 1", err)
		}
		live, _, err := first.Parts().ZK.Brokers.List(t.Context(), nil)
		if err != nil || len(live) != 1 || live[0].ID != 1 {
			t.Errorf("registered brokers %+v, error %v; want only 1", live, err)
		}
	})
}
