package cli

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
)

// In the other tests, all brokers learn of a change at once. Here one of them learns of it late.
func TestCommandsWaitForASlowBroker(t *testing.T) {
	hasRelay := func(p broker.Parts) bool {
		_, exists := p.View.Snapshot().Topic("in")
		return exists
	}
	isPaused := func(p broker.Parts) bool { return p.Configs.Groups().Watcher.Settings("workers").Queue.Paused }
	for _, test := range []struct {
		command string
		knows   func(broker.Parts) bool
	}{
		{"relay create in --route out=#", hasRelay},
		{"group create-queue workers --topic jobs --paused", isPaused},
		{"group pause workers", isPaused},
	} {
		t.Run(test.command, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := useCluster(t, simulator.Brokers(3), simulator.Topic("jobs", 1))
				succeedLine(t, "", "group create-queue workers --topic jobs")
				slow := slowDownBroker(c)
				if got := runInto(t.Context(), io.Discard, strings.Fields(test.command)...); got.code != 0 {
					t.Fatalf("exit code %d: %s", got.code, got.err)
				}
				if !test.knows(slow.Broker().Parts()) {
					t.Error("the command has returned before the slow broker knew its change")
				}
			})
		})
	}
}

// slowDownBroker delays all messages that one broker gets from ZooKeeper and from the other brokers. It chooses neither the
// controller nor the broker at which commands begin.
func slowDownBroker(c *simulator.Cluster) *simulator.Node {
	slow := c.Nodes[2]
	if _, isController := slow.Broker().Parts().Controller.Active(); isController {
		slow = c.Nodes[1]
	}
	for _, link := range c.AllLinks(slow, func(host string) bool { return host != simulator.ClientHost }) {
		if from, to := link[0], link[1]; to == slow.Name() {
			c.Net.SetQuality(from, to, simnet.Quality{Delay: 200 * time.Millisecond})
		}
	}
	return slow
}
