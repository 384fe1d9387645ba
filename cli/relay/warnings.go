package relay

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// warnOfLostRelays warns of topics that have lost their relay settings when the cluster's metadata was restored from a backup. Such
// topics are missing from the list of relay topics. It reports whether there are any.
func warnOfLostRelays(ctx context.Context, cl connect.Cluster, out io.Writer, q admin.TopicQuery) bool {
	if len(q.Metadata.Brokers) == 0 {
		return false
	}
	id := q.Metadata.Brokers[0].NodeID // any broker reports on the whole cluster
	ctx, cancel := context.WithTimeout(ctx, q.Patience)
	defer cancel()
	// The error is ignored, because the user may lack the permission.
	problems, _, _ := admin.RestoreProblems(ctx, cl.Broker(int(id)), id)
	for _, p := range problems {
		if p.Check == diagnose.CheckRestoreLostRelay {
			output.Warn(out, fmt.Sprintf("%s %s Topics: %s", p.What, p.Do, strings.Join(p.Affected, ", ")))
			return true
		}
	}
	return false
}
