package relay_test

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// startForLosses starts a cluster whose relay topic has one route, to the topic target with one partition.
func startForLosses(t *testing.T, brokers int, settings ...string) *cluster {
	c := startBrokers(t, simulator.Brokers(brokers), simulator.Topic("target", 1), simulator.Topic("failed", 1))
	c.client = c.newClient()
	c.admin = kadm.NewClient(c.client)
	c.create("in", append([]string{".enable=true", ".failed.topic=failed", ".route.target=#"}, settings...)...)
	return c
}

func withOneAndThreeBrokers(t *testing.T, test func(t *testing.T, brokers int)) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, brokers) }) })
	}
}

// passOn produces the numbers from first up to end, each in a batch of its own, and waits until they are forwarded.
func (c *cluster) passOn(first, end int) {
	c.Helper()
	for i := first; i < end; i++ {
		c.produce(message(fmt.Sprint(i)))
		c.awaitPending(0)
	}
	time.Sleep(time.Second) // the leader saves its last step
}

// losePower reboots all brokers. Each topic in kept loses the batches from that offset on, and the other data survives.
func (c *cluster) losePower(kept map[string]int64) {
	c.Helper()
	segments := map[*simulator.Node]map[string]string{}
	for _, n := range c.Nodes {
		segments[n] = map[string]string{}
		for topic := range kept {
			segments[n][topic] = path.Join(n.DirOf(protocol.TopicPartition{Topic: topic}), topic+"-0", "00000000000000000000.log")
		}
	}
	for _, n := range c.Nodes {
		n.Kill()
		n.Boots++
	}
	for _, n := range c.Nodes {
		for topic, end := range kept {
			size := 0
			for b := range simulator.BatchesOf(simulator.LogOf(n.Disk, protocol.TopicPartition{Topic: topic})) {
				if record.EntryEnd(b) <= end {
					size += len(b)
				}
			}
			f, err := n.Disk.OpenFile(segments[n][topic], os.O_RDWR, 0)
			c.must(err)
			c.must(f.Truncate(int64(size)))
			c.must(f.Close())
		}
	}
	time.Sleep(time.Minute) // the sessions expire
	for _, n := range c.Nodes {
		n.Start()
	}
	c.client = c.newClient()
	c.admin = kadm.NewClient(c.client)
	time.Sleep(10 * time.Second)
	c.awaitPending(0)
}

// wantInOrder checks all values of the topic target.
func (c *cluster) wantInOrder(want string) {
	c.Helper()
	var got []string
	for b := range simulator.BatchesOf(simulator.LogOf(c.Nodes[0].Disk, protocol.TopicPartition{Topic: "target"})) {
		for r, err := range b.Records(1 << 20) {
			c.must(err)
			got = append(got, string(r.Value))
		}
	}
	if !slices.Equal(got, strings.Fields(want)) {
		c.Errorf("the target has %v, want %s", got, want)
	}
	if failed := c.size("failed"); failed > 0 {
		c.Errorf("the failed topic ends at %d", failed)
	}
}

func TestTargetLosesRecords(t *testing.T) {
	withOneAndThreeBrokers(t, func(t *testing.T, brokers int) {
		c := startForLosses(t, brokers, "flush.messages=1")
		c.passOn(0, 10)
		c.losePower(map[string]int64{"target": 6})
		c.wantInOrder("0 1 2 3 4 5 6 7 8 9")
		c.losePower(map[string]int64{"target": c.size("target") - 1}) // it loses the repair too
		c.passOn(10, 11)
		c.wantInOrder("0 1 2 3 4 5 6 7 8 9 10")
	})
}

func TestRelayLosesSteps(t *testing.T) {
	for name, kept := range map[string]map[string]int64{"alone": {"in": 8}, "with its target": {"in": 8, "target": 3}} {
		t.Run(name, func(t *testing.T) {
			withOneAndThreeBrokers(t, func(t *testing.T, brokers int) {
				c := startForLosses(t, brokers)
				var timers []*kgo.Record
				for i := range 8 {
					timers = append(timers, message(fmt.Sprint(i), fmt.Sprint("relay.delay.ms=", 100*(i+1))))
				}
				c.client = c.newClient(kgo.ManualFlushing())
				for _, r := range timers { // one batch, so that no step lies between them
					c.client.Produce(c.ctx, r, nil)
				}
				c.must(c.client.Flush(c.ctx))
				c.awaitPending(0)
				c.losePower(kept)
				c.passOn(8, 9)
				c.wantInOrder("0 1 2 3 4 5 6 7 8")
			})
		})
	}
}

func TestLostRecordsWithoutOriginalsAreReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startForLosses(t, 1, "segment.ms=1000", "file.delete.delay.ms=5000", ".check.topic=failed")
		c.passOn(0, 3)
		filler := action("half", "filler")
		filler.Value = make([]byte, 10_000)
		c.client = c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.produce(filler, action("rollback", "filler"))
		time.Sleep(2 * time.Second)
		c.produce(action("rollback", "filler")) // rolls the segment
		poll.Until(c, "a higher log start offset", func() bool {
			starts, err := c.admin.ListStartOffsets(c.ctx, "in")
			return err == nil && starts["in"][0].Offset > filler.Offset
		})
		time.Sleep(time.Minute) // the broker stores the log start, or else it would find the originals again
		c.losePower(map[string]int64{"target": 1})
		c.passOn(3, 4)
		c.wantInOrder("0 3")
		losses, err := c.Nodes[0].Broker().Parts().Losses.List(c.ctx)
		c.must(err)
		losses = slices.DeleteFunc(losses, func(l replicastatus.Loss) bool { return l.Kind != replicastatus.LostForwardedRecords })
		if len(losses) != 1 || losses[0].Topic != "target" || losses[0].From != 1 || losses[0].To != 3 || !losses[0].Certain() {
			t.Errorf("the reports are %+v", losses)
		}
	})
}

// The relay's leader stays, and gets no further record.
func TestUncleanElectionOfATarget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBrokers(t, simulator.Brokers(3))
		c.client = c.newClient()
		c.admin = kadm.NewClient(c.client)
		wire := c.NewWire()
		c.must(simulator.CreateAssignedTopic(wire, "failed", [][]int32{{1}}, nil))
		c.must(simulator.CreateAssignedTopic(wire, "target", [][]int32{{2, 3}},
			map[string]string{"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}))
		c.must(simulator.CreateAssignedTopic(wire, "in", [][]int32{{1}}, map[string]string{
			"gracchus.relay.enable": "true", "gracchus.relay.failed.topic": "failed", "gracchus.relay.route.target": "#", "min.insync.replicas": "1",
		}))
		c.passOn(0, 2)
		c.StopBroker(3)
		c.passOn(2, 5)
		c.KillBroker(2)
		c.Nodes[2].Start()
		var got []string
		for _, r := range c.read("target", 5) {
			got = append(got, string(r.Value))
		}
		c.awaitPending(0)
		if last := c.read("target", 5)[4].Offset; !slices.Equal(got, []string{"0", "1", "2", "3", "4"}) || c.size("target") != last+1 {
			t.Errorf("the target has %v up to offset %d, and ends at %d", got, last, c.size("target"))
		}
	})
}
