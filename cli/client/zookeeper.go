package client

import (
	"context"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// zooKeeperState is what the brokers say about their connections to ZooKeeper.
type zooKeeperState struct {
	brokersResponded bool   // at least one broker has reported its state
	lossMessage      string // says which broker has lost ZooKeeper, and what to do; "" if none has
}

func (z zooKeeperState) isLost() bool { return z.lossMessage != "" }

// mayLackZooKeeper reports whether err is one of the errors that a client gets when the brokers have lost ZooKeeper.
func mayLackZooKeeper(err error) bool {
	return isOneOf(err, context.DeadlineExceeded, os.ErrDeadlineExceeded, kerr.RequestTimedOut, kerr.NotController,
		kerr.UnknownServerError, kerr.CoordinatorNotAvailable, kerr.LeaderNotAvailable, kerr.BrokerNotAvailable)
}

// askAboutZooKeeper asks all brokers whether they are connected to ZooKeeper. It opens new connections, because
// the existing ones may be blocked by requests that wait for ZooKeeper. The answer only helps to explain another error, so
// after a failure the result is empty.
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
	query := report.Query{Kind: report.Problems}
	for _, r := range admin.Reports[diagnose.Findings](ctx, cl.Client, admin.BrokerIDs(metadata), query) {
		if r.Err == nil && !r.Report.Hidden { // a user without DESCRIBE on the cluster does not see the broker's own problems (Own)
			z.brokersResponded = true
		}
		if i := slices.IndexFunc(r.Report.Own, diagnose.Problem.IsLostZooKeeper); i >= 0 {
			z.lossMessage = "ZooKeeper is missing. " + r.Report.Own[i].What + " Start ZooKeeper, " +
				"or the broker that runs it (zookeeper.connect=embedded): without it, brokers can neither elect leaders nor change topics, " +
				"and new idempotent producers may be unable to start"
			break
		}
	}
	return z
}
