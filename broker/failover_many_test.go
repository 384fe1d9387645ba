package broker_test

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	manyRacks          = 3
	manyPartitionsEach = 3
	manyRest           = 3 * time.Second // before a fault
	manyLimit          = 2 * time.Minute // of each wait
)

// TestFailoverAmongMany checks and logs the simulated time until the partitions of a failed broker have new leaders.
// GRACCHUS_SIMULATED_BROKERS names the sizes of the clusters, such as "60,200". scripts/bench reads the
// lines with "figure:". This is no benchmark, because a bubble needs a test.
func TestFailoverAmongMany(t *testing.T) {
	sizes := cmp.Or(os.Getenv("GRACCHUS_SIMULATED_BROKERS"), "9")
	for size := range strings.SplitSeq(sizes, ",") {
		n, err := strconv.Atoi(size)
		if err != nil || n < manyRacks {
			t.Fatalf("GRACCHUS_SIMULATED_BROKERS has %q, want numbers from %d", size, manyRacks)
		}
		t.Run(size, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { measureAmongMany(t, n) })
		})
	}
}

func measureAmongMany(t *testing.T, n int) {
	c := startMany(t, n)
	defer c.Report()
	defer c.end()
	c.await("all brokers know each other", c.complete)
	c.createTopic()
	powerOff := func(b *simulator.Node) { b.PowerOff(c.Random(1)) }
	for _, event := range []struct {
		name   string
		victim func() *simulator.Node
		fault  func(*simulator.Node)
		limit  time.Duration
	}{
		{"kill -9", c.ordinary, (*simulator.Node).Kill, time.Second},
		{"power off", c.ordinary, powerOff, 2 * time.Second},
		{"kill -9 of the controller", c.controller, (*simulator.Node).Kill, time.Second},
		{"power off of the controller", c.controller, powerOff, 2 * time.Second},
	} {
		for _, b := range c.Nodes {
			b.Start() // only the last victim does not run
		}
		c.await("all replicas are in sync", func() bool { return c.complete() && c.Everywhere(simulator.InSync) })
		c.electPreferred()
		time.Sleep(manyRest)
		victim := event.victim()
		c.failed[victim] = true
		began := time.Now()
		event.fault(victim)
		c.await("others lead after "+event.name, func() bool {
			return c.EverywhereExcept(victim, func(p *cluster.Partition) bool { return p.Leader > 0 && p.Leader != victim.ID })
		})
		took := time.Since(began)
		t.Logf("figure: %d brokers: %s: %.3f s", n, event.name, took.Seconds())
		if took > event.limit {
			t.Errorf("%s: the new leaders took %v of simulated time, want at most %v", event.name, took, event.limit)
		}
	}
}

// manyCluster is a simulation with many brokers in racks.
type manyCluster struct {
	*simulator.Cluster
	failed map[*simulator.Node]bool
}

func startMany(t *testing.T, n int) manyCluster {
	s := simulator.New(t, simulator.Config{Seed: 1})
	for i := range int32(n) {
		properties := map[string]string{
			"broker.rack":                  fmt.Sprint("rack-", i%manyRacks),
			"zookeeper.session.timeout.ms": "18000", // the default; a shorter session could end before an eviction
		}
		s.AddNode(properties)
	}
	s.StartNodes()
	return manyCluster{s, map[*simulator.Node]bool{}}
}

// end kills the brokers, because so many clean stops take long.
func (c manyCluster) end() {
	for _, b := range c.Nodes {
		b.Kill()
	}
	c.Close()
}

// await ends the test if a condition does not come true. Unlike Within, it does not list the views of all brokers.
func (c manyCluster) await(what string, is func() bool) {
	poll.Within(manyLimit).Every(time.Millisecond).Until(c.T, what, is)
}

// complete reports whether each broker runs and knows all brokers.
func (c manyCluster) complete() bool {
	return !slices.ContainsFunc(c.Nodes, func(m *simulator.Node) bool {
		b := m.Broker()
		return b == nil || len(b.Parts().View.Snapshot().Brokers()) < len(c.Nodes)
	})
}

// createTopic gives each partition a replica in each rack.
func (c manyCluster) createTopic() {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = simulator.MainTopic
	topic.NumPartitions = int32(manyPartitionsEach * len(c.Nodes))
	topic.ReplicationFactor = manyRacks
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = int32(manyLimit.Milliseconds())
	req.Topics = append(req.Topics, topic)
	w := c.NewWire()
	defer w.Close()
	resp, err := w.Ask(c.controller().ID, req, simulator.CreateTopicsVersion, manyLimit)
	if err != nil {
		c.T.Fatal(err)
	}
	err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	if err != nil {
		c.T.Fatal(err)
	}
	for p := range topic.NumPartitions {
		c.Watched = append(c.Watched, simulator.MainPartition(p))
	}
}

// electPreferred gives the last victim its partitions back, so each broker leads some.
func (c manyCluster) electPreferred() {
	req := kmsg.NewPtrElectLeadersRequest()
	w := c.NewWire()
	defer w.Close()
	_, err := w.Ask(c.controller().ID, req, 1, manyLimit)
	if err != nil {
		c.T.Fatal(err)
	}
	c.await("the preferred replicas lead", func() bool {
		return c.Everywhere(func(p *cluster.Partition) bool { return p.Leader == p.Replicas[0] })
	})
}

func (c manyCluster) controller() *simulator.Node {
	return c.Nodes[c.Nodes[0].Broker().Parts().View.Snapshot().ControllerID()-1]
}

// ordinary returns a broker that is not the controller, and has not failed so far.
func (c manyCluster) ordinary() *simulator.Node {
	for _, b := range slices.Backward(c.Nodes) {
		if b != c.controller() && !c.failed[b] {
			return b
		}
	}
	c.T.Fatal("all brokers but the controller have failed before")
	return nil
}
