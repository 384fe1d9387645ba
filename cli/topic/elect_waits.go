package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// confirmUnclean asks the user before an unclean election. First it warns of the partitions that wait, because the election gives up
// the records that only those replicas have. If such a replica returns, it sets its extra records aside.
func confirmUnclean(cmd *cobra.Command, c *connect.Flags, topics []string) error {
	err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		waits := admin.WaitsOfTopics(ctx, cl.Client.Client, topics...)
		for _, problem := range diagnose.Waits(waits.Sorted()) {
			output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("%s: %s The election gives up the records that only absent replicas have. "+
				"These set them aside if they return.", problem.AffectedText(), problem.What))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return cmdline.Confirm(cmd, "Give up records that only missing replicas have?")
}

// skippedWaits returns an error for each partition that still waits because the controller has skipped its unclean election.
// A controller of Kafka does not know about waits. It sees a leader, and so no need for an election.
func skippedWaits(waits admin.Waits, results kadm.ElectLeadersResults) (errs []error) {
	for _, w := range waits.Sorted() {
		r, listed := results[w.Topic][w.Partition]
		if !listed || errors.Is(r.Err, kerr.ElectionNotNeeded) {
			errs = append(errs, fmt.Errorf("partition %s-%d still waits, because the controller takes it for served, as Kafka does: "+
				"set unclean.leader.election.enable=true on the topic until it serves", w.Topic, w.Partition))
		}
	}
	return errs
}
