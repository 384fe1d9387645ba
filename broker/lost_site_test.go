package broker_test

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// TestSiteComesBackInBubble cuts the power of three brokers that are not durable. One broker stays away: each in turn, so also
// the controller. All partitions and groups must serve after one limit, although leaders and the controller change meanwhile.
// If the third broker returns during the wait, the wait ends, and its records survive.
func TestSiteComesBackInBubble(t *testing.T) { simulator.EachSeed(t, 6, 24, loseSite) }

func loseSite(t *testing.T, seed uint64, logger *slog.Logger) {
	c := newLostDisks(t, seed, logger, notDurable)
	absent := c.Nodes[seed%3]
	present := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *simulator.Node) bool { return n == absent })
	returnsInTime := seed/3%4 == 3
	c.losePowerUnderLoad(present)
	time.Sleep(waitLimit / 2)
	c.wantNoLeaders(present)
	if seed%2 == 0 {
		c.replaceController(present[0])
	}
	if returnsInTime {
		c.start(absent)
		c.Within(waitLimit/4, "all serve", c.allServe)
	} else {
		c.giveUpRecordsOf(absent, present)
		c.Within(waitLimit/2+electionTime, "all serve", c.allServe)
	}
	c.finish()
}

// With the defaults, the other two serve at once, and have all records.
func TestDurableSiteComesBackInBubble(t *testing.T) {
	simulator.EachSeed(t, 3, 9, func(t *testing.T, seed uint64, logger *slog.Logger) {
		c := newLostDisks(t, seed, logger, nil)
		absent := int(seed % 3)
		c.losePowerUnderLoad(slices.Delete(slices.Clone(c.Nodes), absent, absent+1))
		c.Within(10*time.Second, "all serve", c.allServe)
		clear(c.destroyed) // these records are only missing in the segments
		c.wantLosses()
		c.finish()
	})
}

// losePowerUnderLoad cuts the power of all brokers and ZooKeeper, and returns when two brokers run again.
func (c *lostDisks) losePowerUnderLoad(present []*simulator.Node) {
	c.Within(electionTime, "the groups commit", c.allGroupsCommit)
	for p := range int32(len(groupOfPartition)) {
		c.Watched = append(c.Watched, protocol.TopicPartition{Topic: "__consumer_offsets", Partition: p})
	}
	c.AwaitSettled()

	stop := make(chan struct{})
	var load sync.WaitGroup
	for p := range int32(simulator.MainPartitionCount) {
		load.Go(func() { c.writeUntil(stop, p) })
	}
	load.Go(func() {
		for !async.IsClosed(stop) {
			c.allGroupsCommit()
			time.Sleep(time.Second)
		}
	})
	time.Sleep(7 * time.Second) // more than the interval of checkpoints, so that they show the losses
	rnd := c.Random(1)
	for _, n := range c.Nodes {
		c.damage(n, func() { n.PowerOff(rnd) })
	}
	c.ZooKeeper.Stop()
	close(stop)
	load.Wait()

	c.ZooKeeper.Start()
	for _, n := range present {
		c.start(n)
	}
	c.Within(simulator.StartLimit, "two brokers run", func() bool { return c.Runs(present[0].ID) && c.Runs(present[1].ID) })
}

func (c *lostDisks) wantNoLeaders(nodes []*simulator.Node) {
	for _, n := range nodes {
		if b := n.Broker(); b != nil && slices.ContainsFunc(c.Watched, b.Leads) {
			c.Violation("broker %d leads before the limit", n.ID)
		}
	}
}

// replaceController forces an election of the controller.
func (c *lostDisks) replaceController(via *simulator.Node) {
	_, err := via.Broker().Parts().ZK.Session().Do1(c.T.Context(), 0, session.Delete(zkmeta.ControllerPath, session.AnyVersion))
	c.wantNil(err)
}

// giveUpRecordsOf notes that the records which only the absent node has may be lost.
func (c *lostDisks) giveUpRecordsOf(absent *simulator.Node, present []*simulator.Node) {
	only := c.recordsOn(absent)
	for _, n := range present {
		for r := range c.recordsOn(n) {
			delete(only, r)
		}
	}
	for r := range only {
		c.destroyed[r] = true
	}
}

// allServe reports whether each partition takes a record with acks=all, and each group a commit.
func (c *lostDisks) allServe() bool {
	defer c.client.Close()
	for p := range int32(simulator.MainPartitionCount) {
		leader := c.leaderOf(p)
		if leader == nil || c.write(c.client, leader.ID, p) != nil {
			return false
		}
	}
	return c.allGroupsCommit()
}

// leaderOf returns the node that leads a partition of the main topic, or nil.
func (c *lostDisks) leaderOf(partition int32) *simulator.Node {
	for _, n := range c.Nodes {
		if b := n.Broker(); b != nil && b.Leads(simulator.MainPartition(partition)) {
			return n
		}
	}
	return nil
}

// groupOfPartition has a group for each of the three partitions of __consumer_offsets.
var groupOfPartition = []string{"0", "1", "2"}

func (c *lostDisks) allGroupsCommit() bool {
	w := c.NewWire()
	defer w.Close()
	fails := func(group string) bool { return c.commit(w, group) != nil }
	return !slices.ContainsFunc(groupOfPartition, fails)
}

func (c *lostDisks) commit(w *simulator.Wire, group string) (err error) {
	const groupKind = 0
	var coordinator int32
	for _, n := range c.Nodes {
		if coordinator, err = w.CoordinatorOf(n.ID, groupKind, group); err == nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("find the coordinator: %w", err)
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: simulator.MainTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}
	resp, err := w.Ask(coordinator, req, 8, time.Second)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}
