package integration

import (
	"net/http"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

func TestTieredLostLogWaitsForARealListing(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		values := c.fill()
		c.store.Inject(func(r *http.Request) buckettest.Fault {
			if r.URL.Query().Has("list-type") {
				return buckettest.ErrorWithOK
			}
			return buckettest.None
		})
		c.restart("/a")
		c.reports(tierstatus.Continue, tierstatus.Unavailable, "InternalError")
		c.store.SetFault(buckettest.LabelledHTML)
		c.continues(0, values, replicastatus.MissingLog)
	})
}

// A lifecycle rule can archive objects.
func TestTieredUploadsGoOnAfterArchivedSegments(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		for _, key := range c.objects() {
			c.store.Archive(key)
		}
		c.write("more", 10)
		c.has(0, 40, 4)
	})
}

func TestTieredFailedUploadInADirectoryBucket(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.store.SetKind(buckettest.Directory)
		c.fail(http.MethodPut, "manifest", buckettest.Denied)
		values := c.write("kept", 35)
		c.reports(tierstatus.Upload, tierstatus.Denied, "")
		c.store.Inject(nil)
		c.has(0, 30, 3)
		c.recovers()
		c.readsFrom(0, values)
		c.deleteRecords(simulator.MainTopic, 20)
		c.has(20, 30, 1)
	})
}
