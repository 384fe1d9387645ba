package integration

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

const (
	metadataFolder = "/a/" + metadataTopic + "-0"
	epochsFile     = "/a/t-0/leader-epoch-checkpoint"
)

func TestTieredLossesAreRepaired(t *testing.T) {
	if testing.Short() {
		t.Skip("it is a long simulation")
	}
	for name, lose := range map[string]func(*tieredCase){
		"metadata log":        func(c *tieredCase) { c.restart(metadataFolder) },
		"metadata topic":      func(c *tieredCase) { c.check(c.parts().ZK.Topics.RequestDeletion(c.T.Context(), metadataTopic)) },
		"first records":       func(c *tieredCase) { c.deleteRecords(metadataTopic, 3); c.restart() },
		"epochs":              func(c *tieredCase) { c.restart(epochsFile) },
		"epochs and metadata": func(c *tieredCase) { c.restart(epochsFile, metadataFolder) },
	} {
		t.Run(name, func(t *testing.T) {
			runTiered(t, 1, func(c *tieredCase) {
				values := c.write("head", 15)
				c.has(0, 10, 1)
				c.restart()
				values = append(values, c.write("next", 20)...)
				c.has(0, 30, 3)
				c.store.SetFault(buckettest.Denied)
				lose(c)
				c.reports(tierstatus.Load, tierstatus.Denied, "")
				c.store.Inject(nil)
				values = append(values, c.write("more", 10)...)
				c.has(0, 40, 4)
				c.readsFrom(0, values)
				c.recovers()
			})
		})
	}
}

// The catalogs have read records that the metadata topic then loses.
func TestTieredMetadataLostWhileFollowed(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		c.reassign(metadataTopic, 3)
		c.alter(metadataTopic, "min.insync.replicas=1")
		values := c.fill()
		c.leader = c.Nodes[2]
		c.restart(metadataFolder)
		c.segmentsBecome(uploaded, uploaded, uploaded)
		c.readsFrom(0, values)
	})
}

// loseAll empties the metadata topic and the store, and returns what the store had.
func (c *tieredCase) loseAll() map[string][]byte {
	objects := map[string][]byte{}
	for _, key := range c.objects() {
		objects[key] = c.store.Object(key)
		c.store.DeleteObject(key)
	}
	c.restart(metadataFolder)
	c.reports(tierstatus.Load, tierstatus.Missing, "offsets 0 to 29")
	return objects
}

func TestTieredEmptyStoreKeepsTheStart(t *testing.T) {
	simulator.SkipLong(t)
	runTiered(t, 1, func(c *tieredCase) {
		values, objects := c.fill(), c.loseAll()
		values = append(values, c.write("more", 10)...)
		c.has(0, 40, 1)
		for key, data := range objects {
			c.store.SetObject(key, data)
		}
		time.Sleep(9 * time.Minute)
		c.recovers()
		c.readsFrom(0, values)
	})
}

func TestTieredEpochsThatCannotBeRestored(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		for _, key := range c.objects()[6:] {
			c.store.DeleteObject(key)
		}
		c.restart(epochsFile, metadataFolder)
		c.reports(tierstatus.Load, tierstatus.Missing, "delete the records before offset 30")
		c.has(0, 30, 2)
		c.deleteRecords(simulator.MainTopic, 30)
		c.write("more", 10)
		c.has(30, 40, 1)
		c.recovers()
	})
}

// An upload fails although its objects are complete. The search for a missing range finds them before their deletion is recorded.
func TestTieredSearchLeavesAFailedUploadAlone(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		values := c.fill()
		c.store.SetFault(buckettest.Denied)
		c.restart(metadataFolder)
		c.reports(tierstatus.Load, tierstatus.Denied, "")
		c.store.SetDelay(time.Second) // local retention runs during the deletion
		failed := ""                  // the first manifest
		c.store.Inject(func(r *http.Request) buckettest.Fault {
			switch key := buckettest.Key(r); {
			case r.Method == http.MethodPut && strings.HasSuffix(key, "manifest") && (failed == "" || failed == key):
				failed = key
				return buckettest.LostResponse
			case r.Method == http.MethodGet && failed == "":
				return buckettest.Denied
			}
			return buckettest.None
		})
		values = append(values, c.write("more", 10)...)
		c.segmentsBecome(abandoned, uploaded, uploaded, uploaded, uploaded)
		c.has(0, 40, 4)
		c.readsFrom(0, values)
	})
}

// The operator gives up the remote records, which cannot be read. Their segments stay until retention deletes them.
func TestTieredOnlyReplicaLosesItsLog(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		c.loseWhileDenied(logFolder)
		c.restart(unknownEndFile)
		next := c.skips(0, replicastatus.MissingLog)
		c.store.Inject(nil)
		values := c.write("anew", 25)
		c.has(0, next+19, 5)
		c.readsFrom(0, values)
	})
}

func TestTieredBrokerWithoutRights(t *testing.T) {
	runTiered(t, 2, func(c *tieredCase) {
		c.reassign(metadataTopic, 2)
		c.alter(metadataTopic, "min.insync.replicas=1")
		c.reassign(simulator.MainTopic, 1)
		c.fill()
		acl := kadm.NewACLs().Topics(metadataTopic).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:other").AllowHosts("*").Operations(kadm.OpAll)
		_, err := c.admin.CreateACLs(c.T.Context(), acl)
		c.check(err)
		c.restart()
		c.reports(tierstatus.Load, tierstatus.Metadata, "give the brokers' user the rights READ and WRITE")
		if offset, err := c.lastTiered(); !kerr.IsRetriable(err) {
			c.T.Errorf("before the list is loaded, the last tiered offset is %d, error %v", offset, err)
		}
		_, err = c.admin.CreateACLs(c.T.Context(), acl.Allow("User:ANONYMOUS").Operations(kadm.OpRead, kadm.OpWrite))
		c.check(err)
		c.recovers()
		if offset, err := c.lastTiered(); offset != 29 || err != nil {
			c.T.Errorf("the last tiered offset is %d, error %v; want 29", offset, err)
		}
		c.write("more", 10)
		c.has(0, 40, 4)
	}, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true")
}
