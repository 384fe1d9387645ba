package client

import (
	"context"
	"errors"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// No error code tells a client that a partition waits. After a request has failed, the code in this file therefore asks the
// brokers about waiting partitions, to explain the failure.

// errWaits marks an error whose text names the waiting partitions.
var errWaits = errors.New("partitions wait for replicas")

// mayComeFromWait reports whether a partition that waits for replicas can cause an error.
func mayComeFromWait(err error) bool {
	if errors.As(err, new(*net.OpError)) {
		// The broker that a partition waits for is usually down. If it is also a bootstrap server, a retry may have dialed it.
		return true
	}
	return isOneOf(err, context.DeadlineExceeded, kgo.ErrRecordTimeout, kerr.NotLeaderForPartition, kerr.LeaderNotAvailable,
		kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator)
}

// describeWaits says which partitions wait for replicas, and what to do. Partitions that wait for the same brokers form
// one problem, and the text describes only the first problem. describeWaits returns "" if it finds none.
func (c *Config) describeWaits() string {
	ctx, cancel := context.WithTimeout(context.Background(), explanationTimeout)
	defer cancel()
	cl, failures := c.bootstrap(ctx) // a new client, because requests may be blocking the existing connections
	if failures != nil {
		return ""
	}
	defer cl.Close()
	waits := admin.WaitsOfTopics(context.Background(), cl.Client) // has a timeout of its own
	problems := diagnose.Waits(waits.Sorted())
	if len(problems) == 0 {
		return ""
	}
	return strings.TrimSuffix(problems[0].Line(), ".")
}
