package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
)

// MoveTopicCommand returns the command "topic move".
func MoveTopicCommand(c *connect.Flags) *cobra.Command {
	var from, to, partitions []int32
	cmd := &cobra.Command{
		Use:   "move TOPIC...",
		Short: "Move the replicas of topics to other brokers",
		Long: `Spreads the replicas of topics evenly over the brokers of --to. With --from, it
moves only the replicas that are on those brokers. The replication factor stays.
If you name all replicas of one partition, the first becomes its leader.

` + PlanHelp,
		Example: `  gracchus topic move orders --to 4,5,6
  gracchus topic move orders --from 1 --execute
  gracchus topic move orders --partition 0 --to 2,3,4 --execute`,
		Args:              cmdline.AtLeast(1, "the name of a topic"),
		ValidArgsFunction: c.CompleteTopics(0),
	}
	flags := AddPlanFlags(cmd)
	cmd.Flags().Int32SliceVar(&to, "to", nil, "`ids` of the brokers that get the replicas, with commas")
	cmd.Flags().Int32SliceVar(&from, "from", nil, "`ids` of the brokers that lose their replicas, with commas")
	cmd.Flags().Int32SliceVar(&partitions, "partition", nil, "`numbers` of the partitions, with commas (default all)")
	cmd.RunE = func(cmd *cobra.Command, topics []string) error {
		named := slices.Concat(from, to)
		if len(named) == 0 {
			return exit.Usagef("say where the replicas go with --to, or which brokers they leave with --from")
		}
		if len(lists.Distinct(named)) < len(named) {
			return exit.Usagef("--from and --to name a broker twice")
		}
		chosen := choosePartitions(topics, partitions)
		return flags.run(cmd, c, moveJob{
			prepare: func(_ context.Context, _ moves.Cluster, s *moves.State) error {
				return checkMovable(s, topics, partitions)
			},
			plan: func(cl plan.Cluster) (plan.Plan, error) { return plan.Relocate(cl, chosen, from, to) },
		})
	}
	return cmd
}

// AlterReplicationFactor runs "topic alter --replication-factor". It plans the moves that add or remove replicas. The same command
// also has the flag --partitions, which must not be given with it.
func AlterReplicationFactor(cmd *cobra.Command, c *connect.Flags, flags *PlanFlags, topics []string, factor int) error {
	if cmd.Flags().Changed("partitions") {
		return exit.Usagef("change --partitions and --replication-factor with one command each")
	}
	if factor < 1 {
		return exit.Usagef("--replication-factor %d is not accepted: a partition has at least one replica", factor)
	}
	var allPartitions []int32 // an empty list stands for all partitions
	var raises []plan.MinISRChange
	return flags.run(cmd, c, moveJob{
		prepare: func(ctx context.Context, cl moves.Cluster, s *moves.State) error {
			if err := checkMovable(s, topics, allPartitions); err != nil {
				return err
			}
			// The plan refuses to lower the factor below min.insync.replicas.
			if err := cl.ReadMinISR(ctx, s, topics); err != nil {
				return err
			}
			output.WarnAll(cmd.ErrOrStderr(), minISRWarnings(s, factor))
			var err error
			raises, err = planMinISROfGrowingTopics(ctx, cmd.ErrOrStderr(), cl, s, topics, factor)
			return err
		},
		plan: func(cl plan.Cluster) (plan.Plan, error) {
			p, err := plan.SetReplicationFactor(cl, choosePartitions(topics, allPartitions), factor)
			p.MinISR = raises
			return p, err
		},
	})
}

// minISRWarnings says which topics may refuse writes because of a new replication factor. It looks at the partitions whose MinISR
// has been read.
func minISRWarnings(s *moves.State, factor int) (warnings []string) {
	for _, p := range s.Partitions {
		replicas := len(p.Replicas)
		isKeptWritable := protocol.IsOwnTopic(p.Topic) // the command lowers min.insync.replicas of an internal topic during its move
		switch {
		case factor < replicas && factor == p.MinISR && factor > 1:
			warnings = append(warnings, fmt.Sprintf("topic %s has min.insync.replicas=%d, so with %[2]d replicas it refuses writes with acks=all "+
				"while one of its brokers is down. To avoid that, lower the setting with gracchus config alter topic", p.Topic, p.MinISR))
		case factor > replicas && p.MinISR > replicas && !isKeptWritable:
			warnings = append(warnings, fmt.Sprintf("topic %s has min.insync.replicas=%d, so it refuses writes with acks=all "+
				"until new replicas have caught up. To avoid that, lower the setting for the time of the move", p.Topic, p.MinISR))
		}
	}
	return lists.Distinct(warnings)
}

// choosePartitions returns a filter that accepts the given partitions of each topic, or all of them if partitions is empty.
func choosePartitions(topics []string, partitions []int32) func(plan.ID) bool {
	return func(id plan.ID) bool {
		return slices.Contains(topics, id.Topic) && (len(partitions) == 0 || slices.Contains(partitions, id.Partition))
	}
}

// checkMovable returns an error unless all topics exist and have these partitions.
func checkMovable(s *moves.State, topics []string, partitions []int32) error {
	const noMessage = "" // these errors do not come from a broker, so explain.For gets no broker's message
	existing := s.Topics()
	return explain.Each(topics, func(topic string) error {
		if !slices.Contains(existing, topic) {
			return explain.For(kerr.UnknownTopicOrPartition, noMessage, "topic %s", topic)
		}
		for _, number := range partitions {
			id := plan.ID{Topic: topic, Partition: number}
			if !slices.ContainsFunc(s.Partitions, func(p plan.Partition) bool { return p.ID == id }) {
				return explain.For(kerr.UnknownTopicOrPartition, noMessage, "partition %s", id)
			}
		}
		return nil
	})
}
