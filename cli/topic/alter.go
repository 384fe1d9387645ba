package topic

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// alterCommand returns "topic alter", which makes one of three changes. The changes of tiered storage and of the replication
// factor are in other files, and both refuse --partitions. Only the change of the number of partitions is made here.
func alterCommand(c *connect.Flags) *cobra.Command {
	var partitions, factor int
	var planFlags *cluster.PlanFlags // set below, once the command exists
	var tiers tierFlags
	alter := &cobra.Command{
		Use:   "alter TOPIC... --partitions N | --replication-factor N | --tiered",
		Short: "Add partitions to topics, change their number of replicas, or make them tiered",
		Long: `Adds partitions to topics. The number of partitions can only grow.

Records with the same key then go to another partition than before. So the brokers
refuse a relay topic while it has half messages or timers with an id. To change the
configuration of a topic, use "gracchus config alter".

--tiered switches tiered storage on, also for the records that are there. It cannot be
switched off again, so on a terminal it asks first. Repeat it to change --local-retention.

--replication-factor adds or removes replicas. The flags for plans belong to it.
` + cluster.PlanHelp,
		Example: `  gracchus topic alter orders --partitions 6
  gracchus topic alter orders --replication-factor 3 --execute
  gracchus topic alter orders --tiered --local-retention 1h`,
		Args:              cmdline.AtLeast(1, "the name of a topic"),
		ValidArgsFunction: c.CompleteTopics(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("tiered") || cmd.Flags().Changed("local-retention") {
				return tiers.alter(cmd, c, args)
			}
			if cmd.Flags().Changed("replication-factor") {
				return cluster.AlterReplicationFactor(cmd, c, planFlags, args, factor)
			}
			return alterPartitions(cmd, c, args, partitions)
		},
	}
	alter.Flags().IntVarP(&partitions, "partitions", "p", 0, "`number` of partitions after the change")
	alter.Flags().IntVarP(&factor, "replication-factor", "r", 0, "`number` of replicas of each partition after the change")
	planFlags = cluster.AddPlanFlags(alter)
	tiers.add(alter)
	return cmdline.WithYes(alter)
}

// planFlagNames are the flags of "topic alter" that only make sense with --replication-factor. That change moves replicas, so the
// command first shows a plan of the moves.
var planFlagNames = []string{"execute", "throttle", "no-wait", "ignore-racks", "json"}

func alterPartitions(cmd *cobra.Command, c *connect.Flags, topics []string, partitions int) error {
	if partitions < 1 {
		return exit.Usagef("say how many partitions the topic shall have, with --partitions, or how many replicas, " +
			"with --replication-factor, or add --tiered")
	}
	if err := explain.Each(topics, admin.CheckMorePartitions); err != nil { // __remote_log_metadata must not grow
		return exit.With(exit.Usage, err)
	}
	for _, name := range planFlagNames {
		if cmd.Flags().Changed(name) {
			return exit.Usagef("--%s belongs to --replication-factor; --partitions has no plan, and acts at once", name)
		}
	}
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		altered, err := admin.SetPartitions(ctx, cl, partitions, topics...)
		if err != nil {
			return err
		}
		// More partitions can stop a Kafka Streams application that uses the topic.
		streamsWarnings := admin.StreamsGrowthWarnings(ctx, cl.Client.Client, topics)
		return explain.Each(topics, func(name string) error {
			if err := altered[name]; err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "topic %s has %s\n", name, text.Count(partitions, "partition"))
			output.Warn(cmd.ErrOrStderr(), admin.MorePartitionsWarning(name))
			output.WarnAll(cmd.ErrOrStderr(), streamsWarnings[name])
			return nil
		})
	})
}
