package integration

import (
	"net/http"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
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
