package broker

import (
	"net/http"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/tierstatus"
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
		c.continues(0, values)
	})
}
