package integration

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// A broker that takes an incomplete list for a complete one lets the offsets of the missing groups expire.
func TestEachBrokerNoticesASourceWithoutACoordinator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, map[string]string{"offsets.topic.replication.factor": "2", "offsets.topic.num.partitions": "2"})
		source.properties["log.dirs"] = "/a,/b"
		source.restartWith("offsets.topic.num.partitions", "2") // one in each directory
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.commit(0)
		members[1].follow(source)
		source.whileDown(func() { source.host.BadDisk.Store(new("/b")) })
		for id, member := range members {
			if got := member.refreshed().GroupsError; !strings.Contains(got, "has no leader at the source") {
				t.Errorf("broker %d reports %q", id, got)
			}
		}
	})
}
