package broker_test

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// waitLimit is gracchus.leader.election.wait.ms in these tests.
const waitLimit = 20 * time.Second

// TestLostDisks has a script for each rule of elections that needs whole brokers. Each begins with ten records in
// partition 0, which broker 1 leads. In the end all brokers start, and must have all records that no damage has destroyed.
func TestLostDisks(t *testing.T) {
	runLostDisks(t, nil, map[string]func(c *lostDisks){
		"the last replica returns with an empty disk": func(c *lostDisks) {
			c.stopInOrder(3, 2, 1)
			c.wipe(c.Nodes[0], "/a")
			c.startInOrder(1)
			c.awaitWait(false, 2, 3)
			time.Sleep(2 * waitLimit)
			c.awaitWait(false, 2, 3)
			c.kill(c.Nodes[0]) // its new logs must not pass for the old ones
			c.startInOrder(1, 3)
			c.awaitWait(false, 2)
		},
		"an eligible replica ends the wait": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			c.awaitELR(2)
			c.stopInOrder(1)
			c.wipe(c.Nodes[0], "/a")
			c.startInOrder(1, 2)
			c.awaitLeader(2)
		},
		"a lower minimum ends the ELR": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			c.awaitELR(2)
			c.setMinInSync(1)
			c.awaitELR()
		},
		"kill -9 and a clean restart wait for nothing": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			c.kill(c.Nodes[0])
			c.startInOrder(1)
			c.awaitLeader(1)
			c.stopInOrder(1)
			c.Nodes[0].Boots++
			c.startInOrder(1)
			c.awaitLeader(1)
		},
		"a replica that has caught up is no longer in doubt": func(c *lostDisks) {
			c.stopInOrder(2)
			c.wipe(c.Nodes[1], "/a")
			c.startInOrder(2)
			c.AwaitSettled()
			time.Sleep(time.Second)
			c.stopInOrder(3, 1)
			c.kill(c.Nodes[1])
			c.startInOrder(2)
			c.awaitLeader(2)
		},
		"an evicted replica has what the others have lost": func(c *lostDisks) {
			c.kill(c.Nodes[2])
			time.Sleep(time.Second)
			for _, b := range c.Nodes[:2] {
				c.kill(b)
				c.shorten(b, 0.5)
			}
			c.startInOrder(1, 2)
			c.awaitWait(true, 3)
		},
		"an empty disk still waits after a reboot": func(c *lostDisks) {
			c.stopInOrder(3, 2, 1)
			c.wipe(c.Nodes[0], "/a")
			c.startInOrder(1)
			c.awaitWait(false, 2, 3)
			c.Nodes[0].PowerOff(c.Random(1))
			c.startInOrder(1)
			c.awaitWait(false, 2, 3)
		},
		"a reboot does not explain the loss of a directory with synced records": func(c *lostDisks) {
			c.stopInOrder(3, 2, 1)
			c.startInOrder(1)
			c.awaitLeader(1)
			c.Nodes[0].PowerOff(c.Random(1))
			c.wipe(c.Nodes[0], "/a/"+simulator.MainPartition(0).String())
			c.startInOrder(1)
			c.awaitWait(false, 2, 3)
		},
		"the wait for a directory that the power failure has removed keeps its limit after kill -9": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			time.Sleep(time.Second)
			c.Nodes[0].PowerOff(c.Random(1))
			c.wipe(c.Nodes[0], "/a/"+simulator.MainPartition(0).String())
			c.startInOrder(1)
			c.awaitWait(true, 2, 3)
			c.kill(c.Nodes[0])
			c.startInOrder(1)
			c.awaitWait(true, 2, 3)
		},
		"an operator gives up, and the next loss waits again": func(c *lostDisks) {
			for range 2 {
				c.stopInOrder(3, 2, 1)
				c.wipe(c.Nodes[0], "/a")
				c.startInOrder(1)
				c.awaitWait(false, 2, 3)
				c.electUnclean()
				c.awaitLeader(1)
				time.Sleep(time.Second)
			}
			c.acknowledged = nil
		},
		"a replica sets aside what was given up, whatever its checkpoint says": func(c *lostDisks) {
			c.kill(c.Nodes[1]) // before its first checkpoint
			c.Within(electionTime, "it has left the ISR", func() bool {
				return c.EverywhereExcept(c.Nodes[1], func(p *cluster.Partition) bool { return len(p.ISR) == 2 })
			})
			c.stopInOrder(3, 1)
			c.wipe(c.Nodes[0], "/a")
			c.startInOrder(1)
			c.awaitWait(false, 2, 3)
			c.electUnclean()
			c.startInOrder(2)
			c.Within(electionTime, "ten records are aside", func() bool {
				files := c.Nodes[1].Broker().Parts().Store.Directories.AsideFiles()
				return len(files) == 1 && files[0].First == 0 && files[0].Last == 9
			})
			c.acknowledged = nil
		},
		"a reassignment does not delete the only replica": func(c *lostDisks) {
			c.stopInOrder(3)
			c.setMinInSync(1)
			c.stopInOrder(2, 1)
			c.wipe(c.Nodes[0], "/a")
			c.wipe(c.Nodes[2], "/a")
			c.startInOrder(1, 2)
			c.awaitWait(false, 3)
			c.reassign(1)
			time.Sleep(5 * time.Second)
			c.awaitWait(false, 3)
			c.reassign(1, 2, 3)
		},
	})
}

// TestLostEnds has the scripts in which a journal would bring the end of a log back, or would shorten the wait.
func TestLostEnds(t *testing.T) {
	runLostDisks(t, notDurable, map[string]func(c *lostDisks){
		"a checkpoint proves the loss without a reboot": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			time.Sleep(time.Second) // less than the interval of checkpoints
			c.kill(c.Nodes[0])
			c.shorten(c.Nodes[0], 0.5)
			c.Nodes[0].Boots--
			c.startInOrder(1)
			c.awaitWait(false, 2, 3)
		},
		"the wait after a reboot ends by itself": func(c *lostDisks) {
			for _, b := range c.Nodes {
				c.kill(b)
				c.shorten(b, 1)
			}
			c.startInOrder(1, 2)
			c.awaitWait(true, 3)
			time.Sleep(waitLimit / 2)
			c.awaitWait(true, 3)
			time.Sleep(waitLimit / 2)
			c.awaitLeader(1)
		},
		"a leader whose election has left a gap overrules": func(c *lostDisks) {
			time.Sleep(10 * time.Second) // for a checkpoint of the high watermarks
			for _, b := range c.Nodes {
				c.kill(b)
			}
			c.shorten(c.Nodes[0], 0.5)
			c.startInOrder(1)
			time.Sleep(waitLimit)
			c.awaitLeader(1) // its gap is not committed, because it is alone
			c.acknowledged = c.acknowledged[:5]
			c.startInOrder(2)
			c.awaitAside(2, 5, 9)
		},
	})
}

// runLostDisks runs scripts on brokers with these further properties.
func runLostDisks(t *testing.T, properties map[string]string, scripts map[string]func(c *lostDisks)) {
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newLostDisks(t, 1, slog.New(slog.DiscardHandler), properties)
				script(c)
				c.finish()
			})
		})
	}
}

// lostDisks has the steps of the scripts.
type lostDisks struct {
	*damagedCluster
	client *simulator.Wire
}

func newLostDisks(t *testing.T, seed uint64, logger *slog.Logger, further map[string]string) *lostDisks {
	properties := map[string]string{
		"min.insync.replicas": "2", "offsets.topic.num.partitions": "3", "offsets.topic.replication.factor": "3",
		"gracchus.leader.election.wait.ms": fmt.Sprint(waitLimit.Milliseconds()),
	}
	maps.Copy(properties, further)
	c := &lostDisks{damagedCluster: newDamagedCluster(t, seed, logger, properties)}
	c.client = c.NewWire()
	c.AwaitSettled()
	for range 10 {
		if err := c.write(c.client, 1, 0); err != nil {
			c.Violation("write: %v", err)
		}
	}
	c.client.Close()
	return c
}

func (c *lostDisks) stopInOrder(ids ...int32) {
	for _, id := range ids {
		c.stop(c.Nodes[id-1])
	}
}

func (c *lostDisks) startInOrder(ids ...int32) {
	for _, id := range ids {
		c.start(c.Nodes[id-1])
		c.Within(simulator.StartLimit, "it runs", func() bool { return c.Runs(id) })
	}
}

// electionTime is how long an election may take. The sessions of killed brokers may have to end first.
const electionTime = simulator.SessionTimeout + 3*time.Second

func (c *lostDisks) awaitLeader(id int32) {
	c.Within(electionTime, fmt.Sprint("broker ", id, " leads"), func() bool {
		b := c.Nodes[id-1].Broker()
		return b != nil && b.Leads(simulator.MainPartition(0))
	})
}

// awaitWait waits until a broker reports that partition 0 waits for these brokers.
func (c *lostDisks) awaitWait(limited bool, awaited ...int32) {
	fits := func(w replicastatus.Wait) bool {
		return w.Partition == 0 && slices.Equal(w.For, awaited) && w.Until.IsZero() != limited
	}
	reports := func(m *simulator.Node) bool {
		b := m.Broker()
		return b != nil && !b.Leads(simulator.MainPartition(0)) && slices.ContainsFunc(b.Parts().Replicas.Waits(), fits)
	}
	what := fmt.Sprintf("the partition waits for %v, with a limit: %v", awaited, limited)
	c.Within(electionTime, what, func() bool { return slices.ContainsFunc(c.Nodes, reports) })
}

// awaitELR waits until DescribeTopicPartitions has these eligible leader replicas for partition 0.
func (c *lostDisks) awaitELR(want ...int32) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: simulator.MainTopic}}
	c.Within(time.Second, fmt.Sprint("the ELR is ", want), func() bool {
		resp, ok := c.ask(req, 0).(*kmsg.DescribeTopicPartitionsResponse)
		return ok && slices.Equal(resp.Topics[0].Partitions[0].EligibleLeaderReplicas, want)
	})
}

// ask sends a request to the controller. It returns nil after an error.
func (c *lostDisks) ask(req kmsg.Request, version int16) kmsg.Response {
	controller := cluster.NoLeader
	c.Within(electionTime, "a controller", func() bool {
		for _, m := range c.Nodes {
			if b := m.Broker(); b != nil {
				if _, active := b.Parts().Controller.Active(); active {
					controller = m.ID
				}
			}
		}
		return controller != cluster.NoLeader
	})
	defer c.client.Close()
	resp, err := c.client.Ask(controller, req, version, 15*time.Second)
	if err != nil {
		c.Violation("%T: %v", req, err)
		return nil
	}
	return resp
}

func (c *lostDisks) wantNoError(what string, code int16) {
	if code != 0 {
		c.Violation("%s: %v", what, kerr.ErrorForCode(code))
	}
}

func (c *lostDisks) setMinInSync(n int) { c.setConfig("min.insync.replicas", fmt.Sprint(n)) }

func (c *lostDisks) setConfig(name, value string) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: simulator.MainTopic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	if resp, ok := c.ask(req, 0).(*kmsg.IncrementalAlterConfigsResponse); ok {
		c.wantNoError("set "+name, resp.Resources[0].ErrorCode)
	}
}

func (c *lostDisks) electUnclean() {
	const unclean = 1
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType = unclean
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: simulator.MainTopic, Partitions: []int32{0}}}
	if resp, ok := c.ask(req, 1).(*kmsg.ElectLeadersResponse); ok {
		c.wantNoError("the unclean election", resp.Topics[0].Partitions[0].ErrorCode)
	}
}

func (c *lostDisks) reassign(replicas ...int32) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: simulator.MainTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 0, Replicas: replicas}},
	}}
	if resp, ok := c.ask(req, 0).(*kmsg.AlterPartitionAssignmentsResponse); ok {
		c.wantNoError("the reassignment", resp.Topics[0].Partitions[0].ErrorCode)
	}
}
