package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestTieredRetentionByTime(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.alter(simulator.MainTopic, "retention.ms=60000")
		values := c.write("aged", 15)
		time.Sleep(40 * time.Second)
		values = append(values, c.write("late", 20)...)
		c.has(0, 30, 3)
		c.has(10, 30, 2)
		c.readsFrom(10, values)
		c.has(35, 35, 0)
		c.segmentsBecome(deleted, deleted, deleted, deleted)
		c.metrics(map[string]int{"remotedeleterequests_total": 4, "remotedeleteerrors_total": 0, "remotelogsizebytes": 0})
	})
}

func TestTieredRetentionNeedsThePolicyDelete(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		for _, policy := range []string{"", "compact"} {
			setInZooKeeper(c.T, c.leader.Broker(), simulator.MainTopic, map[string]string{"remote.storage.enable": "true", "cleanup.policy": policy, "retention.bytes": "1"})
			c.has(0, 30, 3)
			c.recovers()
		}
	})
}

// Each byte counts once: if it is both local and remote (KAFKA-20732), and if two leaders have uploaded it.
func TestTieredRetentionByBytes(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		c.alter(simulator.MainTopic, "retention.bytes=3000", "local.retention.bytes=3000") // 40 records
		values := c.write("head", 2)
		c.check(c.Nodes[1].MainLog(0).Tier.RollIfOlder(0, time.Now())) // its segments begin at 2, 12, 22 and so on
		values = append(values, c.write("more", 33)...)
		c.has(0, 0, 3)
		c.leader.Kill()
		c.awaitLeader(2)
		c.has(0, 0, 4) // 22 to 29 are in two remote segments
		values = append(values, c.write("next", 14)...)
		c.has(0, 2, 5)
		c.restart()
		c.has(0, 2, 5)
		values = append(values, c.write("last", 1)...)
		c.has(10, 10, 4)
		c.readsFrom(10, values)
	})
}

func TestTieredDeleteRecords(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		values := c.fill()
		c.store.SetFault(buckettest.Denied)
		c.deleteRecords(simulator.MainTopic, 19)
		c.reports(tierstatus.Delete, tierstatus.Denied, "")
		c.segmentsBecome(deleting, uploaded, uploaded)
		c.metrics(map[string]int{"remotedeletelagsegments": 1, "remotedeletelagbytes": 750})
		simulator.Scrape(c.T, c.leader.Broker()).ExpectEqualSums(c.T, ".*remotedeleteerrors_total", ".*remotedeleterequests_total")
		c.restart()
		c.store.Inject(nil)
		c.has(19, 30, 2)
		c.readsFrom(19, values)

		c.store.SetFault(buckettest.Denied)
		values = append(values, c.write("more", 30)...)
		c.deleteRecords(simulator.MainTopic, 55) // above all remote segments
		c.store.Inject(nil)
		c.has(55, 60, 1)
		c.readsFrom(55, values)
		c.recovers()
	})
}

func TestTieredStartIsSavedBeforeADeletion(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		c.alter(simulator.MainTopic, "retention.bytes=1900")
		c.write("last", 1)
		c.WithinEvery(time.Millisecond, someRounds, "an object is deleted", func() bool { return len(c.objects()) < 9 })
		c.leader.PowerOff(c.Random(1))
		if data, err := vfs.ReadFile(c.leader.Disk, "/a/log-start-offset-checkpoint", 1000); !strings.Contains(string(data), "t 0 10 ") {
			c.T.Errorf("the checkpoint has %q, error %v", data, err)
		}
	})
}

func TestTieredLeaderThatMissedADeletion(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		c.alter(simulator.MainTopic, "unclean.leader.election.enable=true")
		values := c.fill()
		c.Nodes[1].Terminate()
		time.Sleep(someRounds)
		c.deleteRecords(simulator.MainTopic, 20)
		c.has(20, 30, 1)
		c.leader.Kill()
		c.Nodes[1].Restart()
		c.awaitLeader(2)
		next := c.skips(35, replicastatus.UncleanElection)
		values = append(values, c.write("more", 15)...)
		c.hasUploadedPast(20, next)
		c.readsFrom(20, values)
	})
}

func (c *tieredCase) deletionRequests() int {
	requests, err := c.parts().ZK.RemoteDeletions.List(c.T.Context())
	c.check(err)
	return len(requests)
}

func TestTieredTopicDeletionOutlivesOutageAndKill(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		old := c.objects()
		c.store.SetFault(buckettest.Denied)
		simulator.DeleteTopic(c.T, c.kafka, simulator.MainTopic)
		c.segmentsBecome(deleting, deleting, deleting)
		c.create()
		values := c.write("anew", 15)
		c.restart()
		c.store.Inject(nil)
		c.has(0, 10, 1)
		c.store.SetObject(old[0], []byte("a late upload"))
		c.await("the request is gone", func() bool { return c.deletionRequests() == 0 })
		c.has(0, 10, 1)
		c.readsFrom(0, values)
		ofOldTopic := []lifecycle{deleted, deleted, deleted}
		if got := c.segments(); len(got) <= len(ofOldTopic) || !slices.Equal(got[:len(ofOldTopic)], ofOldTopic) {
			c.T.Errorf("the segments are %q, want %q and then those of the new topic", got, ofOldTopic)
		}
	})
}

// An operator has cancelled a deletion, and the broker that noted it is gone.
func TestTieredDeletionWaitsUntilTheTopicIsGone(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		topic, _ := c.parts().View.Snapshot().Topic(simulator.MainTopic)
		c.check(c.parts().ZK.RemoteDeletions.Add(c.T.Context(), zkmeta.RemoteDeletion{ID: topic.ID, Topic: simulator.MainTopic, Partitions: 1, Broker: 9}))
		c.has(0, 30, 3)
		simulator.DeleteTopic(c.T, c.kafka, simulator.MainTopic)
		c.emptied()
	})
}

// No broker deletes a replica of the topic, because its only one is lost and decommissioned.
func TestTieredTopicDeletionWithoutItsBroker(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		c.fill()
		c.reassign(metadataTopic, 1)
		c.reassign(simulator.MainTopic, 3)
		c.Nodes[2].Terminate()
		simulator.DeleteTopic(c.T, c.kafka, simulator.MainTopic)
		c.check(moves.Cluster{Client: c.kafka, Timeout: time.Minute}.ReleaseFromDeletions(c.T.Context(), 3))
		c.await("the store is empty", func() bool { return len(c.objects()) == 0 })
	})
}

func TestTieredMovesDeleteNothing(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		values, objects := c.fill(), c.objects()
		c.reassign(simulator.MainTopic, 3)
		c.awaitLeader(3)
		c.metrics(map[string]int{"buildremotelogauxstaterequests_total": 1, "buildremotelogauxstateerrors_total": 0})
		to := c.leader.Move(simulator.MainPartition(0))
		c.await("the log has moved", func() bool { return to != "" && c.leader.DirOf(simulator.MainPartition(0)) == to })
		values = append(values, c.write("more", 10)...)
		c.has(0, 40, 4)
		c.readsFrom(0, values)
		if n := c.deletionRequests(); n > 0 || !slices.Equal(c.objects()[:len(objects)], objects) {
			c.T.Errorf("%d requests for a deletion; the store has %q, and had %q", n, c.objects(), objects)
		}
	}, "log.dirs=/a,/b")
}
