package integration

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

func TestUploadWaitsForTheRepair(t *testing.T) {
	runTiered(t, 2, func(c *tieredCase) {
		c.fail(http.MethodPut, "", buckettest.Denied) // no upload ends before the damage
		values := c.write("fill", 35)
		time.Sleep(someRounds)
		c.Nodes[1].Stop()
		tp := simulator.MainPartition(0)
		c.check(damagetest.FlipIn(c.leader.Disk, c.leader.DirOf(tp)+"/"+tp.String()+"/00000000000000000000.log", "fill 05"))
		c.store.Inject(nil)
		c.await("the upload finds the damage", func() bool { return c.logged.Contains("a file is damaged") })
		c.has(0, 0, 0)
		c.Nodes[1].Start()
		if !c.leftDisks(0, 29, c.Nodes...) {
			return
		}
		c.readsFrom(0, values)
	})
}

// Each upload has two batches in the metadata topic: one for its start, and one for its end.
func TestRemoteSegmentsOutlastASkipOfTheirMetadata(t *testing.T) {
	for lost := range 6 {
		t.Run(fmt.Sprint("batch ", lost), func(t *testing.T) {
			runTiered(t, 1, func(c *tieredCase) {
				values := c.fill()
				batches, err := damagetest.ReadLog(c.leader.Disk, metadataFolder)
				c.check(err)
				c.leader.Stop()
				c.check(damagetest.FlipIn(c.leader.Disk, metadataFolder+"/00000000000000000000.log", string(batches[lost][record.HeaderSize:])))
				c.restart()
				c.await("the load finds the damage", func() bool { return c.logged.Contains("a file is damaged") })
				time.Sleep(someRounds)
				client := c.client()
				defer client.Close()
				skip, err := admin.PlanDamageSkip(c.T.Context(), client, protocol.TopicPartition{Topic: metadataTopic})
				c.check(err)
				_, err = skip.Run(c.T.Context(), client)
				c.check(err)
				values = append(values, c.write("more", 10)...)
				c.has(0, 40, 4)
				c.readsFrom(0, values)
				c.recovers()
			})
		})
	}
}

// fillAndDamageEpochs writes epoch 0 from offset 0, epoch 1 from 15, and epoch 2 from 30, where the disk begins. Then it restarts the
// leader with another list of epochs, which no batch on the disk contradicts.
func (c *tieredCase) fillAndDamageEpochs(list string) []string {
	values := c.write("zero", 15)
	c.restart()
	values = append(values, c.write("once", 15)...)
	c.restart()
	values = append(values, c.write("last", 5)...)
	c.has(0, 30, 3)
	c.leader.Kill()
	c.check(vfs.WriteFile(c.leader.Disk, epochsFile, []byte(list), true))
	c.restart()
	return values
}

func TestEpochsOfRemoteRecordsAreCorrected(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		const olderVersion = "0\n1\n0 0\n"
		c.readsFrom(0, c.fillAndDamageEpochs(olderVersion))
		c.recovers()
		c.await("the log names the file", func() bool { return c.logged.Contains("file=" + epochsFile) })
	})
}

// An unclean election at offset 20 would leave the same list, so the operator decides.
func TestEpochsThatLookLikeAnUncleanElectionStay(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		values := c.fillAndDamageEpochs("0\n3\n0 0\n1 15\n2 20\n")
		c.reports(tierstatus.Load, tierstatus.Missing, "offsets 20 to 29")
		c.restart(epochsFile)
		c.readsFrom(0, values)
		c.recovers()
	})
}
