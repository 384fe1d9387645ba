package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

func electCommand(c *connect.Flags) *cobra.Command {
	var unclean bool
	elect := cmdline.WithYes(&cobra.Command{
		Use:   "elect [TOPIC...]",
		Short: "Choose leaders of partitions",
		Long: `Makes the preferred replica of each partition its leader, if it is in sync.
Without a name, that concerns all topics.

With --unclean, partitions without a leader get one although no replica in sync
runs. Records that only the missing replicas have are lost. Use it if their
brokers are lost for ever. Gracchus chooses the replica with the most records,
and Kafka the first one that runs. On a terminal the command asks first.

--unclean also ends the wait of partitions whose leader may have lost records,
and names them first. If Kafka is the controller, that needs the topic's setting
unclean.leader.election.enable=true instead.`,
		Example: `  gracchus topic elect
  gracchus topic elect orders --unclean`,
		ValidArgsFunction: c.CompleteTopics(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			how := kadm.ElectPreferredReplica
			if unclean {
				how = kadm.ElectLiveReplica
				if err := confirmUnclean(cmd, c, args); err != nil {
					return err
				}
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				var partitions kadm.TopicsSet // nil means all
				if len(args) > 0 {
					found, err := admin.ExistingTopics(ctx, cl.Admin, args)
					if err != nil {
						return err
					}
					partitions = found.TopicsSet()
				}
				return electLeaders(ctx, cmd, cl, how, partitions)
			})
		},
	})
	elect.Flags().BoolVar(&unclean, "unclean", false, "choose among the replicas that run, also if they lack records")
	return elect
}

const afterUnclean = "records may be lost; gracchus doctor reports the partitions that lack some"

// electLeaders asks the controller for the elections, and prints how many partitions got another leader. It returns an error if
// some partition needed an election but got none.
func electLeaders(ctx context.Context, cmd *cobra.Command, cl connect.Cluster, how kadm.ElectLeadersHow, partitions kadm.TopicsSet) error {
	results, err := cl.Admin.ElectLeaders(ctx, how, partitions)
	if err != nil {
		return err
	}
	elected := 0
	var failed []error
	for _, topic := range results {
		for _, r := range topic {
			switch {
			case r.Err == nil:
				elected++
			case !errors.Is(r.Err, kerr.ElectionNotNeeded):
				failed = append(failed, explain.For(r.Err, r.ErrMessage, "partition %s-%d", r.Topic, r.Partition))
			}
		}
	}
	if how == kadm.ElectLiveReplica {
		// An unclean election should end a partition's wait for absent replicas. But if the controller is a Kafka broker, it sees a
		// leader and answers that no election is needed. So ask the brokers which partitions still wait, and count those that the
		// controller has skipped as failures.
		waits := admin.WaitsOfTopics(ctx, cl.Client.Client, partitions.Topics()...)
		failed = append(failed, skippedWaits(waits, results)...)
		if elected > 0 {
			output.Warn(cmd.ErrOrStderr(), afterUnclean)
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s got another leader\n", text.Count(elected, "partition"))
	if len(failed) > 0 {
		return fmt.Errorf("%s got none, such as: %w", text.Count(len(failed), "partition"), failed[0])
	}
	return nil
}
