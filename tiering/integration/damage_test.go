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
	"github.com/gracchus-mq/gracchus/storage/damagetest"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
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
