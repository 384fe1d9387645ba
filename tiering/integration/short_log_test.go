package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// outrunFollower lets broker 1 write 75 records and upload 70, and kills it. Broker 2 is down, and has only 25.
func (c *tieredCase) outrunFollower() (values []string) {
	c.alter(simulator.MainTopic, "unclean.leader.election.enable=true")
	values = c.write("both", 25)
	c.Nodes[1].Kill()
	values = append(values, c.write("only", 50)...)
	c.has(0, 70, 7)
	c.leader.Kill()
	return values
}

// handsBack checks that broker 1 comes back, and serves the same records.
func (c *tieredCase) handsBack(values []string) {
	c.Nodes[0].Start()
	c.AwaitSettled()
	c.leader.Kill()
	defer c.leader.Start()
	c.awaitLeader(1)
	values = append(values, c.write("last", 40)...)
	end := c.leader.MainLog(0).EndOffset()
	c.await("the new records are uploaded", func() bool { return c.status().LocalStart > end-20 })
	c.readsFrom(0, values)
}

func TestTieredUncleanElectionKeepsUploadedRecords(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		values := c.outrunFollower()[:70]
		c.Nodes[1].Start()
		c.awaitLeader(2)
		next := c.skips(70, replicastatus.UncleanElection)
		values = append(values, c.write("late", 30)...)
		c.hasUploadedPast(0, next)
		c.readsFrom(0, values)
		c.handsBack(values)
	})
}

// The store is away, so the new leader gives up its records. One remote segment has both records that stay and records that are
// lost. The old leader diverges below its first local segment.
func TestTieredUncleanElectionWithoutTheStore(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		values := c.outrunFollower()[:25]
		c.store.SetFault(buckettest.Denied)
		c.Nodes[1].Start()
		c.awaitLeader(2)
		next := c.skips(25, replicastatus.UncleanElection)
		c.store.Inject(nil)
		values = append(values, c.write("late", 30)...)
		c.await("the gap is only remote", func() bool { return c.status().LocalStart > next })
		c.readsFrom(0, values)
		c.handsBack(values)

		c.AwaitSettled()
		c.deleteRecords(simulator.MainTopic, -1)
		c.emptied() // also of the segments that were given up
	})
}

// After the power failure of a site, the metadata topic can wait five minutes for an absent broker.
func TestShortLogWaitsForTheListOfSegments(t *testing.T) {
	// electWithoutList lets broker 2 lead while the only replica of the metadata topic is down.
	electWithoutList := func(c *tieredCase, outrun func() []string) (values []string) {
		c.reassign(metadataTopic, 3)
		c.alter(metadataTopic, "min.insync.replicas=1")
		values = outrun()
		c.Nodes[2].Kill()
		c.Nodes[1].Start()
		c.awaitLeader(2)
		time.Sleep(4 * time.Minute)
		return values
	}
	t.Run("the list comes back", func(t *testing.T) {
		runTiered(t, 3, func(c *tieredCase) {
			values := electWithoutList(c, c.outrunFollower)[:70]
			c.Nodes[2].Start()
			c.skips(70, replicastatus.UncleanElection)
			c.readsFrom(0, values)
		})
	})
	t.Run("the list stays away", func(t *testing.T) {
		runTiered(t, 3, func(c *tieredCase) {
			electWithoutList(c, c.outrunFollower)
			c.skips(25, replicastatus.UncleanElection)
		})
	})
	t.Run("the store has no later record", func(t *testing.T) {
		runTiered(t, 3, func(c *tieredCase) {
			electWithoutList(c, func() []string {
				c.alter(simulator.MainTopic, "unclean.leader.election.enable=true")
				c.fill()
				c.Nodes[1].Kill()
				c.write("only", 1)
				c.leader.Kill()
				return nil
			})
			if c.leader.MainLog(0).Tier.EndUnknown() {
				c.T.Error("the partition still waits")
			}
			c.skips(35, replicastatus.UncleanElection)
		})
	})
}

// The gap fills segments of its own, and begins the one with the later records.
func TestTieredSegmentsWithGaps(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		values := c.write("head", 10)
		c.check(c.leader.MainLog(0).AppendGap(5_000_000_000, 0))
		c.restart()
		time.Sleep(time.Hour)
		next := c.leader.MainLog(0).EndOffset()
		between := time.Now().Add(-time.Second)
		values = append(values, c.write("tail", 25)...)
		c.hasUploadedPast(0, next)
		c.readsFrom(0, values)

		p, err := c.parts().Replicas.Partition(simulator.MainPartition(0))
		c.check(err)
		for _, offset := range []int64{10, 3_000_000_000, next - 1} {
			read, err := p.Tiered(c.leader.MainLog(0)).ReadAndWait(c.T.Context(), replica.RemoteRead{Offset: offset, UpTo: next + 25, MinOne: true})
			c.check(err)
			batch, err := read.Range.AppendTo(nil)
			read.Range.Release()
			if c.check(err); record.Batch(batch).BaseOffset() != next {
				c.T.Errorf("a read at %d begins at %d, and not at the next record", offset, record.Batch(batch).BaseOffset())
			}
		}
		for offset, want := range map[int64]bool{5: false, 10: true} { // a consumer that must get no gap, while no record follows it
			read, err := p.Tiered(c.leader.MainLog(0)).ReadAndWait(c.T.Context(), replica.RemoteRead{Offset: offset, UpTo: 10 + 1<<31, MaxBytes: 1000, WithoutGaps: true})
			if c.check(err); read.AtLastGap != want || read.Range.Len != int(10-offset)*75 {
				c.T.Errorf("a read at %d without gaps gives %+v", offset, read)
			}
			read.Range.Release()
		}
		found, err := c.admin.ListOffsetsAfterMilli(c.T.Context(), between.UnixMilli(), simulator.MainTopic)
		if got, _ := found.Lookup(simulator.MainTopic, 0); err != nil || got.Offset != next {
			c.T.Errorf("a search by time finds %+v, error %v", got, err)
		}

		c.alter(simulator.MainTopic, fmt.Sprint("retention.ms=", (30*time.Minute).Milliseconds()))
		c.await("retention has passed the old records", func() bool { return c.status().Start > 10 })
		c.hasUploadedPast(c.status().Start, next)
		c.readsFrom(0, values[10:])
	})
}

// The log takes no record while it waits for its gap, so a transaction that begins meanwhile has lost nothing.
func TestTieredGapSparesLaterTransactions(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		producer := simulator.NewTxnClient(c.Cluster, "till", "")
		c.check(producer.Init())
		c.outrunFollower()
		c.store.SetFault(buckettest.Denied)
		c.Nodes[1].Start()
		c.awaitLeader(2)
		time.Sleep(time.Second)
		c.check(producer.Add(simulator.MainPartition(0)))
		log := c.leader.MainLog(0)
		if !log.Tier.EndUnknown() {
			c.T.Fatal("the transaction has begun too late for this test")
		}
		c.await("the gap is settled", func() bool { return !log.Tier.EndUnknown() && !log.Producers.HasUnsettledGap() })
		c.check(producer.End(true))
	}, "auto.leader.rebalance.enable=false") // a new coordinator would not trust the start time by another broker's clock
}
