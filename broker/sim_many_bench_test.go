package broker

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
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
	defer c.report(nil)
	defer c.end()
	c.await("all brokers know each other", c.complete)
	c.createTopic()
	powerOff := func(b *simBroker) { b.powerOff(c.random(1)) }
	for _, event := range []struct {
		name   string
		victim func() *simBroker
		fault  func(*simBroker)
		limit  time.Duration
	}{
		{"kill -9", c.ordinary, (*simBroker).kill, time.Second},
		{"power off", c.ordinary, powerOff, 2 * time.Second},
		{"kill -9 of the controller", c.controller, (*simBroker).kill, time.Second},
		{"power off of the controller", c.controller, powerOff, 2 * time.Second},
	} {
		for _, b := range c.brokers {
			b.start() // only the last victim does not run
		}
		c.await("all replicas are in sync", func() bool { return c.complete() && c.everywhere(inSync) })
		c.electPreferred()
		time.Sleep(manyRest)
		victim := event.victim()
		c.failed[victim] = true
		began := time.Now()
		event.fault(victim)
		c.await("others lead after "+event.name, func() bool {
			return c.others(victim, func(p *cluster.Partition) bool { return p.Leader > 0 && p.Leader != victim.id })
		})
		took := time.Since(began)
		t.Logf("figure: %d brokers: %s: %.3f s", n, event.name, took.Seconds())
		if took > event.limit {
			t.Errorf("%s: the new leaders took %v of simulated time, want at most %v", event.name, took, event.limit)
		}
	}
}

// simMany is a simulation with many brokers in racks.
type simMany struct {
	*simulation
	failed map[*simBroker]bool
}

func startMany(t *testing.T, n int) simMany {
	s := newSimulation(t, 0, 1, slog.New(slog.DiscardHandler), nil)
	s.replicated = nil
	for i := range int32(n) {
		properties := map[string]string{
			"broker.rack":                  fmt.Sprint("rack-", i%manyRacks),
			"zookeeper.session.timeout.ms": "18000", // the default; a shorter session could end before an eviction
		}
		s.brokers = append(s.brokers, &simBroker{s: s, id: i + 1, disk: vfstest.NewMem(), properties: properties})
	}
	for _, b := range s.brokers {
		b.start()
	}
	return simMany{s, map[*simBroker]bool{}}
}

// end kills the brokers, because so many clean stops take long.
func (c simMany) end() {
	for _, b := range c.brokers {
		b.kill()
	}
	c.close()
}

// await ends the test if a condition does not come true. Unlike within, it does not list the views of all brokers.
func (c simMany) await(what string, is func() bool) {
	began := time.Now()
	for !is() {
		if time.Since(began) > manyLimit {
			c.t.Fatalf("%s: not within %v", what, manyLimit)
		}
		time.Sleep(time.Millisecond)
	}
}

// complete reports whether each broker runs and knows all brokers.
func (c simMany) complete() bool {
	return !slices.ContainsFunc(c.brokers, func(m *simBroker) bool {
		b := m.broker()
		return b == nil || len(b.parts.view.Snapshot().Brokers()) < len(c.brokers)
	})
}

// createTopic gives each partition a replica in each rack.
func (c simMany) createTopic() {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = simTopic
	topic.NumPartitions = int32(manyPartitionsEach * len(c.brokers))
	topic.ReplicationFactor = manyRacks
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = int32(manyLimit.Milliseconds())
	req.Topics = append(req.Topics, topic)
	w := wire{process: c.clients}
	defer w.close()
	resp, err := w.ask(c.controller().id, req, wireCreateTopics, manyLimit)
	if err != nil {
		c.t.Fatal(err)
	}
	err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	if err != nil {
		c.t.Fatal(err)
	}
	for p := range topic.NumPartitions {
		c.replicated = append(c.replicated, simPartition(p))
	}
}

// electPreferred gives the last victim its partitions back, so each broker leads some.
func (c simMany) electPreferred() {
	req := kmsg.NewPtrElectLeadersRequest()
	w := wire{process: c.clients}
	defer w.close()
	_, err := w.ask(c.controller().id, req, 1, manyLimit)
	if err != nil {
		c.t.Fatal(err)
	}
	c.await("the preferred replicas lead", func() bool {
		return c.everywhere(func(p *cluster.Partition) bool { return p.Leader == p.Replicas[0] })
	})
}

func (c simMany) controller() *simBroker {
	return c.brokers[c.brokers[0].broker().parts.view.Snapshot().ControllerID()-1]
}

// ordinary returns a broker that is not the controller, and has not failed so far.
func (c simMany) ordinary() *simBroker {
	for _, b := range slices.Backward(c.brokers) {
		if b != c.controller() && !c.failed[b] {
			return b
		}
	}
	c.t.Fatal("all brokers but the controller have failed before")
	return nil
}
