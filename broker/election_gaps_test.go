package broker_test

import (
	"bytes"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/withdraw"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// A quiet partition gets a guess of 100,000 offsets for each missed leader epoch. The scripts miss at most ten.
const (
	leastGuess    = 100_000
	greatestGuess = 1_100_000
)

// TestGapsOfElections has scripts like those of TestLostDisks. In the end, no offset may have been acknowledged twice.
func TestGapsOfElections(t *testing.T) {
	runLostDisks(t, notDurable, map[string]func(c *lostDisks){
		"kill -9 and clean stops leave no gap": func(c *lostDisks) {
			for _, n := range c.Nodes {
				c.kill(n)
			}
			c.StartNodes()
			c.wantNextOffset(10, 10)
			c.stopInOrder(3, 2, 1)
			for _, n := range c.Nodes {
				n.Boots++
			}
			c.StartNodes()
			c.wantNextOffset(11, 11)
			c.wantLosses()
		},
		"a replica outside of the ISR takes over": func(c *lostDisks) {
			c.loseWhatOnlyTheISRHad()
			c.startInOrder(1, 2, 3)
			c.wantNextOffset(leastGuess, greatestGuess)
			c.wantLosses(replicastatus.PowerFailure)
		},
		"that replica loses its power as soon as it knows its gap": func(c *lostDisks) {
			c.crashDuringSuccession(c.Nodes[2])
		},
		"the replica that declines loses its power at that moment": func(c *lostDisks) {
			c.crashDuringSuccession(c.Nodes[0])
		},
		"an unclean election by command": func(c *lostDisks) {
			c.leaveOnlyReplicaBehind()
			c.startInOrder(3)
			c.electUnclean()
			c.wantGuessedGap()
		},
		"an unclean election by a controller that has just started": func(c *lostDisks) {
			c.setConfig("unclean.leader.election.enable", "true")
			c.leaveOnlyReplicaBehind()
			c.startInOrder(3)
			c.wantGuessedGap()
		},
		"an unclean election of an intact eligible replica": func(c *lostDisks) {
			c.stopInOrder(3, 2, 1)
			c.startInOrder(2)
			c.electUnclean()
			c.startInOrder(3)
			c.wantNextOffset(10, 10)
			c.wantLosses()
		},
		"the same by a controller that has just started": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			c.setConfig("unclean.leader.election.enable", "true")
			c.stopInOrder(1)
			c.startInOrder(2, 3)
			c.wantNextOffset(10, 10)
			c.wantLosses()
		},
		"an unclean election ends a wait": func(c *lostDisks) {
			c.loseWhatOnlyTheISRHad()
			c.startInOrder(1, 3)
			c.awaitWait(true, 2)
			c.electUnclean()
			c.wantNextOffset(leastGuess, greatestGuess)
			c.acknowledged = c.acknowledged[:10]
		},
		"two unclean elections in a row": func(c *lostDisks) {
			c.leaveOnlyReplicaBehind()
			c.startInOrder(3)
			c.electUnclean()
			c.setMinInSync(1)
			c.wantNextOffset(leastGuess, greatestGuess)
			c.stopInOrder(3)
			c.startInOrder(2)
			c.electUnclean()
			c.wantNextOffset(21*leastGuess, 40*leastGuess)
			c.destroyed[c.acknowledged[15]] = true
		},
		"the leader of the second has missed fewer epochs than that of the first": func(c *lostDisks) {
			c.stopInOrder(3)
			for range 3 {
				c.stopInOrder(1)
				c.startInOrder(1)
				c.Within(electionTime, "it is in sync", func() bool { return len(c.partition(2).ISR) == 2 })
				c.stopInOrder(2)
				c.startInOrder(2)
				c.Within(electionTime, "it is in sync", func() bool { return len(c.partition(1).ISR) == 2 })
			}
			c.wantNextOffset(10, 10)
			c.stopInOrder(2, 1)
			c.startInOrder(3)
			c.electUnclean()
			c.wantGuessedGap()
			c.stopInOrder(3)
			c.startInOrder(2)
			c.electUnclean()
			c.wantNextOffset(c.acknowledged[11].offset+1, 40*leastGuess)
			c.destroyed[c.acknowledged[11]] = true
		},
		"the leader of an unclean election is killed before its gap": func(c *lostDisks) {
			c.leaveOnlyReplicaBehind()
			c.startInOrder(3)
			c.allowLosses(c.Nodes[2], false)
			c.electUnclean()
			time.Sleep(10 * time.Second)
			if c.leaderOf(0) != nil {
				c.Violation("the partition serves although its loss is not recorded")
			}
			c.allowLosses(c.Nodes[2], true)
			c.kill(c.Nodes[2])
			c.startInOrder(3)
			c.wantGuessedGap()
		},
		"it loses its power after its gap": func(c *lostDisks) {
			c.leaveOnlyReplicaBehind()
			c.startInOrder(3)
			c.electUnclean()
			c.awaitLeader(3)
			c.Nodes[2].PowerOff(c.Random(1))
			c.startInOrder(3, 1, 2)
			c.wantNextOffset(2*leastGuess, greatestGuess)
			c.wantLosses(replicastatus.UncleanElection, replicastatus.PowerFailure)
		},
		"the loss cannot be recorded for a while": func(c *lostDisks) {
			c.allowLosses(c.Nodes[0], false)
			c.allLose(0.5)
			c.startInOrder(1, 2, 3)
			time.Sleep(waitLimit)
			if c.leaderOf(0) != nil {
				c.Violation("the partition serves although its loss is not recorded")
			}
			c.allowLosses(c.Nodes[0], true)
			c.wantNextOffset(leastGuess, greatestGuess)
			c.wantLosses(replicastatus.PowerFailure)
		},
		"the disks are full": func(c *lostDisks) {
			c.allLose(0.5)
			for _, n := range c.Nodes {
				n.Disk.SetCapacity(n.Disk.Used())
			}
			c.startInOrder(1, 2, 3)
			c.Within(electionTime, "a leader serves readers", func() bool { return c.leaderOf(0) != nil })
			for _, n := range c.Nodes {
				n.Disk.SetCapacity(1 << 40)
			}
			c.wantNextOffset(leastGuess, greatestGuess)
		},
		"all disks are lost, and only ZooKeeper knows how far the logs had come": func(c *lostDisks) {
			const end = 5_000_000
			c.loseAllDisksAt(end)
			c.wantNextOffset(end, 4*end)
		},
		"the same with short logs": func(c *lostDisks) {
			c.loseAllDisksAt(10)
			c.wantNextOffset(leastGuess, greatestGuess)
		},
		"an empty disk loses its power before it gets its roles": func(c *lostDisks) {
			c.restartWithoutRoles("/a")
		},
		"so does a disk that has lost a partition": func(c *lostDisks) {
			c.restartWithoutRoles("/a/" + simulator.MainPartition(0).String())
		},
		"a single replica gets its gap in a new epoch": func(c *lostDisks) {
			c.reassign(1)
			c.Within(electionTime, "one replica", func() bool { return len(c.partition(1).Replicas) == 1 })
			time.Sleep(time.Second)
			c.stopInOrder(3, 2)
			c.wantNextOffset(10, 10)
			epoch := c.partition(1).LeaderEpoch
			c.kill(c.Nodes[0])
			c.startInOrder(1)
			c.wantNextOffset(11, 11)
			if now := c.partition(1).LeaderEpoch; now != epoch {
				c.Violation("kill -9 has changed the epoch from %d to %d", epoch, now)
			}
			c.kill(c.Nodes[0])
			c.shorten(c.Nodes[0], 0.95)
			c.startInOrder(1)
			c.wantNextOffset(leastGuess, greatestGuess)
			if ofGap := c.Nodes[0].MainLog(0).Metadata.EpochAt(11); ofGap <= epoch {
				c.Violation("the lost record had epoch %d, and the gap has %d", epoch, ofGap)
			}
			c.startInOrder(2, 3)
			c.reassign(1, 2, 3)
		},
	})
}

// TestDepartedReplicas shows when a broker that has moved with its volume does not wait for an absent replica.
func TestDepartedReplicas(t *testing.T) {
	runLostDisks(t, nil, map[string]func(c *lostDisks){
		"it has stopped before the last records": func(c *lostDisks) {
			c.writeOnBroker1Alone()
			for range 2 {
				c.moveWithVolume(1)
				c.awaitLeader(1)
			}
		},
		"it was killed before them": func(c *lostDisks) {
			c.kill(c.Nodes[2])
			c.Within(electionTime, "it has left the ISR", func() bool { return len(c.partition(1).ISR) == 2 })
			c.wantNextOffset(10, 10)
			c.kill(c.Nodes[1])
			c.Nodes[1].Boots++
			c.moveWithVolume(1)
			c.startInOrder(2)
			c.wantNextOffset(11, 11)
		},
		"nothing was written since": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			c.moveWithVolume(1)
			c.awaitWait(true, 2, 3)
		},
		"it was back, and may have caught up": func(c *lostDisks) {
			c.writeOnBroker1Alone()
			// Broker 3 is gone again before it joins the ISR, so the state of the partition does not change.
			registered := c.Nodes[0].Broker().Parts().View.Snapshot
			c.start(c.Nodes[2])
			c.WithinEvery(100*time.Microsecond, electionTime, "it has registered", func() bool { return len(registered().Brokers()) == 2 })
			c.kill(c.Nodes[2])
			c.moveWithVolume(1)
			c.awaitWait(true, 3)
		},
		"a controller of another kind may have seen it": func(c *lostDisks) {
			c.writeOnBroker1Alone()
			c.change(c.Nodes[0], session.Set(zkmeta.ControllerEpochPath, []byte("50"), session.AnyVersion))
			c.moveWithVolume(1)
			c.awaitWait(true, 2, 3)
		},
		"an earlier wait does not count": func(c *lostDisks) {
			c.stopInOrder(3, 2)
			c.moveWithVolume(1)
			time.Sleep(waitLimit)
			c.awaitLeader(1)
			if log, _ := c.Nodes[0].Broker().Parts().Replicas.DescribeLog(simulator.MainPartition(0)); log.Waited > 0 {
				c.Violation("a leader tells others that it has waited for %v", log.Waited)
			}
		},
	})
}

// A departure promises that the broker gets no record of that epoch. An evicted leader learns its next role from ZooKeeper.
func TestEvictedLeaderStopsFetching(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, brokers := failoverCluster(t, 3)
		c := &lostDisks{damagedCluster: &damagedCluster{Cluster: s}, client: s.NewWire()}
		defer s.Report()
		defer s.Close()
		defer c.client.Close()
		victim := brokers[1]
		led := victim.ID - 1
		repair := s.Cut(between(victim, threeBrokers...)...)
		s.Within(2*time.Second, "the broker is out", func() bool {
			return s.EverywhereExcept(victim, func(p *cluster.Partition) bool { return len(p.ISR) == 2 })
		})
		parts := victim.Broker().Parts()
		logger := slog.New(slog.DiscardHandler)
		host := withdraw.Broker{ID: victim.ID, Topics: parts.ZK.Topics, View: parts.View, Replicas: parts.Replicas, Logger: logger}
		c.wantNil(host.CheckRoles(t.Context()))
		defer s.Cut(between(victim, simulator.ZooKeeperHost)...)() // so it cannot register again
		repair()
		c.wantNil(c.write(c.client, c.leaderOf(led).ID, led))
		time.Sleep(simulator.SessionTimeout)
		if end := victim.MainLog(led).EndOffset(); end != 0 {
			t.Errorf("the evicted broker has replicated %d records", end)
		}
	})
}

// writeOnBroker1Alone commits a record in an epoch that began after the others had stopped.
func (c *lostDisks) writeOnBroker1Alone() {
	c.setMinInSync(1)
	c.stopInOrder(3, 2)
	c.Within(electionTime, "it is alone", func() bool { return len(c.partition(1).ISR) == 1 })
	// A controller that ends before it has stored the admissions makes all departures void.
	view := c.Nodes[0].Broker().Parts().View
	c.Within(electionTime, "it is the controller", func() bool { return view.Snapshot().ControllerID() == 1 })
	c.wantNextOffset(10, 10)
}

func (c *lostDisks) moveWithVolume(id int32) {
	c.kill(c.Nodes[id-1])
	c.Nodes[id-1].Boots++
	c.startInOrder(id)
}

// restartWithoutRoles removes a directory of the last replica of the ISR. Its first start ends after it has loaded its logs.
func (c *lostDisks) restartWithoutRoles(dir string) {
	c.stopInOrder(3, 2, 1)
	c.wipe(c.Nodes[0], dir)
	c.startInOrder(3)
	c.Cut(c.AllLinks(c.Nodes[0], func(machine string) bool { return machine == c.Nodes[2].Name() })...)
	c.start(c.Nodes[0])
	time.Sleep(500 * time.Millisecond)
	c.Nodes[0].PowerOff(c.Random(1))
	c.Net.Clear()
	c.startInOrder(1)
	c.awaitWait(false, 2)
}

// loseAllDisksAt lets partition 0 reach an offset, kills all brokers two seconds later, and starts them with empty disks.
func (c *lostDisks) loseAllDisksAt(end int64) {
	c.wantNil(c.leaderOf(0).MainLog(0).AppendGap(end, c.partition(1).LeaderEpoch))
	c.wantNextOffset(end, end)
	time.Sleep(2 * time.Second)
	for _, n := range c.Nodes {
		c.kill(n)
	}
	for _, n := range c.Nodes {
		c.wipe(n, "/a")
	}
	c.startInOrder(1, 2, 3)
}

// allLose is a power failure after which each broker has this share of its logs.
func (c *lostDisks) allLose(share float64) {
	for _, n := range c.Nodes {
		c.kill(n)
	}
	for _, n := range c.Nodes {
		c.shorten(n, share)
	}
}

// writeWithoutBroker3 lets brokers 1 and 2 commit the offsets 10 to 14.
func (c *lostDisks) writeWithoutBroker3() {
	c.stopInOrder(3)
	for offset := range int64(5) {
		c.wantNextOffset(10+offset, 10+offset)
	}
}

// loseWhatOnlyTheISRHad ends all brokers. Broker 3 is outside of the ISR with ten records, and the others have less.
func (c *lostDisks) loseWhatOnlyTheISRHad() {
	c.writeWithoutBroker3()
	for _, n := range c.Nodes[:2] {
		c.kill(n)
		c.shorten(n, 0.3)
	}
}

// leaveOnlyReplicaBehind stops all brokers. Broker 3 lacks five records, which the script gives up.
func (c *lostDisks) leaveOnlyReplicaBehind() {
	c.writeWithoutBroker3()
	c.stopInOrder(2, 1)
	for _, r := range c.acknowledged[10:] {
		c.destroyed[r] = true
	}
}

// crashDuringSuccession cuts the power of a node when broker 3 has stored where its gap must end.
func (c *lostDisks) crashDuringSuccession(victim *simulator.Node) {
	c.loseWhatOnlyTheISRHad()
	successor := c.Nodes[2]
	c.startInOrder(1, 2)
	c.start(successor) // without a wait, because the succession can be over when the start is
	c.WithinEvery(100*time.Microsecond, electionTime, "broker 3 knows its gap", func() bool {
		doubts, _ := vfs.ReadFile(successor.Disk, "/a/gracchus-log-doubts.json", 1<<20)
		return bytes.Contains(doubts, []byte(`"limits":{"t":{"0":`))
	})
	victim.PowerOff(c.Random(1))
	c.startInOrder(victim.ID)
	c.wantNextOffset(leastGuess, greatestGuess)
}

// wantNextOffset writes a record to partition 0 as soon as that is possible. Its offset must be in a range.
func (c *lostDisks) wantNextOffset(lowest, highest int64) {
	defer c.client.Close()
	written := c.Within(electionTime+simulator.SessionTimeout, "the partition takes a record", func() bool {
		leader := c.leaderOf(0)
		return leader != nil && c.write(c.client, leader.ID, 0) == nil
	})
	if offset := c.acknowledged[len(c.acknowledged)-1].offset; written && (offset < lowest || offset > highest) {
		c.Violation("the next record has offset %d, want %d to %d", offset, lowest, highest)
	}
}

// wantGuessedGap checks the outcome of an unclean election of broker 3.
func (c *lostDisks) wantGuessedGap() {
	c.awaitLeader(3)
	c.setMinInSync(1)
	c.wantNextOffset(leastGuess, greatestGuess)
	c.wantLosses(replicastatus.UncleanElection)
}

// wantLosses checks the causes of the losses that are reported for partition 0.
func (c *lostDisks) wantLosses(want ...replicastatus.Cause) {
	leader := c.leaderOf(0)
	if leader == nil {
		return // the script has failed already
	}
	losses, err := leader.Broker().Parts().Losses.List(c.T.Context())
	c.wantNil(err)
	var causes []replicastatus.Cause
	for _, l := range losses {
		if l.Topic == simulator.MainTopic && l.Partition == 0 {
			causes = append(causes, l.Cause)
		}
	}
	if !slices.Equal(causes, want) {
		c.Violation("the losses are %+v, want the causes %v", losses, want)
	}
}

// allowLosses sets whether ZooKeeper takes reports of losses.
func (c *lostDisks) allowLosses(via *simulator.Node, allowed bool) {
	if allowed {
		c.change(via, session.Delete(zkmeta.LossesPath, session.AnyVersion))
	} else {
		c.change(via, session.Create(zkmeta.LossesPath, nil, session.Persistent))
		readOnly := []session.ACL{{Perms: zkproto.PermRead, Scheme: "world", ID: "anyone"}}
		c.change(via, session.SetACL(zkmeta.LossesPath, readOnly))
	}
}

func (c *lostDisks) change(via *simulator.Node, op session.Op) {
	_, err := via.Broker().Parts().ZK.Session().Do1(c.T.Context(), 0, op)
	c.wantNil(err)
}

func (c *lostDisks) wantNil(err error) {
	if err != nil {
		c.Violation("%v", err)
	}
}

// partition returns what a broker knows about partition 0.
func (c *lostDisks) partition(broker int32) *cluster.Partition {
	p, _ := c.Nodes[broker-1].Broker().Parts().View.Snapshot().Partition(simulator.MainPartition(0))
	return p
}
