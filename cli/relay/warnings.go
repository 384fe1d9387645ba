package relay

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// warnOfWeakTargets warns about those of the topics that do not take or keep all that a relay topic accepts.
func warnOfWeakTargets(ctx context.Context, cl *kgo.Client, out io.Writer, relay string, targets []string) {
	topics := []diagnose.RelayTopic{{Name: relay}}
	for _, name := range targets {
		topics[0].Routes = append(topics[0].Routes, diagnose.RelayRoute{Target: name})
	}
	admin.RelayTargets(ctx, admin.TopicQuery{Client: cl}, topics)
	for _, p := range diagnose.WeakTopics(&topics[0]) {
		output.Warn(out, p.What+" "+p.Do)
	}
}

// warnOfLostRelays names the relay topics that a list lacks after a restore. It reports whether there are any.
func warnOfLostRelays(ctx context.Context, cl connect.Cluster, out io.Writer, q admin.TopicQuery) bool {
	if len(q.Metadata.Brokers) == 0 {
		return false
	}
	id := q.Metadata.Brokers[0].NodeID
	ctx, cancel := context.WithTimeout(ctx, q.Patience)
	defer cancel()
	problems, _, _ := admin.Restore(ctx, cl.Broker(int(id)), id) // the user may lack this right
	for _, p := range problems {
		if p.Check == diagnose.CheckRestoreLostRelay {
			output.Warn(out, fmt.Sprintf("%s %s Topics: %s", p.What, p.Do, strings.Join(p.Affected, ", ")))
			return true
		}
	}
	return false
}
