package client

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/report"
)

// zooKeeperState is what the brokers say about their connections to ZooKeeper.
type zooKeeperState struct {
	known bool   // a broker has told it
	lost  string // who has lost it, and what to do; "" if nobody has
}

// zooKeeperTimeout is how long the question about ZooKeeper may delay an error.
const zooKeeperTimeout = 3 * time.Second

// mayLackZooKeeper reports whether brokers without ZooKeeper can cause an error.
func mayLackZooKeeper(err error) bool {
	return isOneOf(err, context.DeadlineExceeded, os.ErrDeadlineExceeded, kerr.RequestTimedOut, kerr.NotController,
		kerr.UnknownServerError, kerr.CoordinatorNotAvailable, kerr.LeaderNotAvailable, kerr.BrokerNotAvailable)
}

// askAboutZooKeeper uses new connections, because the others may have requests that wait for ZooKeeper.
func (c *Config) askAboutZooKeeper() (z zooKeeperState) {
	ctx, cancel := context.WithTimeout(context.Background(), zooKeeperTimeout)
	defer cancel()
	k, err := kgo.NewClient(c.Options(c.Dial)...)
	if err != nil {
		return z
	}
	defer k.Close()
	metadata, err := admin.Brokers(ctx, k)
	if err != nil {
		return z
	}
	for _, r := range admin.Reports[report.Findings](ctx, k, admin.BrokerIDs(metadata), report.Query{Kind: report.Problems}) {
		z.known = z.known || r.Err == nil && !r.Report.Hidden
		if i := slices.IndexFunc(r.Report.Own, diagnose.Problem.IsLostZooKeeper); i >= 0 {
			z.lost = "ZooKeeper is missing. " + r.Report.Own[i].What + " Start ZooKeeper, or the broker that runs it (zookeeper.connect=embedded): without it, brokers can neither elect leaders nor change topics, and new idempotent producers may be unable to start"
			break
		}
	}
	return z
}
