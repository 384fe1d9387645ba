package client

import (
	"context"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/report"
)

// zooKeeperState is what the brokers say about their connections to ZooKeeper.
type zooKeeperState struct {
	known bool   // a broker has told it
	lost  string // who has lost it, and what to do; "" if nobody has
}

// mayLackZooKeeper reports whether brokers without ZooKeeper can cause an error.
func mayLackZooKeeper(err error) bool {
	return isOneOf(err, context.DeadlineExceeded, os.ErrDeadlineExceeded, kerr.RequestTimedOut, kerr.NotController,
		kerr.UnknownServerError, kerr.CoordinatorNotAvailable, kerr.LeaderNotAvailable, kerr.BrokerNotAvailable)
}

// askAboutZooKeeper uses new connections, because the others may have requests that wait for ZooKeeper.
func (c *Config) askAboutZooKeeper() (z zooKeeperState) {
	ctx, cancel := context.WithTimeout(context.Background(), explanationTimeout)
	defer cancel()
	cl, failures := c.bootstrap(ctx)
	if failures != nil {
		return z
	}
	defer cl.Close()
	metadata, err := admin.Brokers(ctx, cl.SeedBrokers()[0])
	if err != nil {
		return z
	}
	for _, r := range admin.Reports[report.Findings](ctx, cl.Client, admin.BrokerIDs(metadata), report.Query{Kind: report.Problems}) {
		z.known = z.known || r.Err == nil && !r.Report.Hidden
		if i := slices.IndexFunc(r.Report.Own, diagnose.Problem.IsLostZooKeeper); i >= 0 {
			z.lost = "ZooKeeper is missing. " + r.Report.Own[i].What + " Start ZooKeeper, or the broker that runs it (zookeeper.connect=embedded): without it, brokers can neither elect leaders nor change topics, and new idempotent producers may be unable to start"
			break
		}
	}
	return z
}
