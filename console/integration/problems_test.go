package integration

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.wants("/problems", nothingWrong())
		c.createTopic("orders", 3, map[string]*string{"min.insync.replicas": new("2")})
		c.must(nil, c.admin.CommitAllOffsets(t.Context(), "billing", kadm.Offsets{"orders": {0: {Topic: "orders"}}}))
		time.Sleep(10 * time.Second) // the clock of the test
		const noHistory = "broker keeps a history only while its HTTP port (metrics.listener) is open."
		c.wants("/problems", "3 partitions have fewer replicas than min.insync.replicas", "orders-0 , orders-1 , orders-2", "Not checked: the lag of the groups on broker 1. A "+noHistory)
		c.wants("/activity", "The history of broker 1 is missing: a "+noHistory, "No topic has any traffic now.")
	})
}

// A broker that does not know the reports is named, and its disks are checked all the same. With the requests of
// an old Kafka, our broker responds like one.
func TestBrokerWithoutReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.createTopic("orders", 1, nil)
		c.options = []kgo.Opt{kgo.MaxVersions(kversion.V2_7_0())}
		c.wants("/problems", "growing lag on broker 1. Brokers of Kafka do not report this", "No problem in what was checked")
		c.wants("/topic?name=orders", "The history of broker 1 is missing: brokers of Kafka")
	})
}
