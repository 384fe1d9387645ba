package cluster

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// MoveDiskCommand returns the command "topic move-disk".
func MoveDiskCommand(c *connect.Flags) *cobra.Command {
	var broker int32
	var partitions []int32
	var dir string
	var execute bool
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "move-disk TOPIC... --broker ID --to DIRECTORY",
		Short: "Move replicas to another log directory of their broker",
		Long: `Moves the replicas that one broker has of topics to another of its log directories.

It only shows the plan, until you add --execute. After Ctrl-C the moves continue,
and the same command follows them again. A move to the old directory cancels them.`,
		Example:           `  gracchus topic move-disk orders --broker 1 --to /data/b --execute`,
		Args:              cmdline.AtLeast(1, "the name of a topic"),
		ValidArgsFunction: c.CompleteTopics(0),
		RunE: func(cmd *cobra.Command, topics []string) error {
			if !cmd.Flags().Changed("broker") || dir == "" {
				return exit.Usagef("name the broker with --broker, and its log directory with --to")
			}
			dir = path.Clean(dir)
			chosen := choosePartitions(topics, partitions)
			return withMoves(cmd, c, func(ctx context.Context, cl moves.Cluster) error {
				s, err := cl.Read(ctx)
				if err != nil {
					return err
				}
				if err := checkMovable(s, topics, partitions); err != nil {
					return err
				}
				planned, err := planDiskMoves(ctx, cl, s, broker, chosen, dir)
				if err != nil {
					return err
				}
				if !cmdline.WantsJSON(cmd) {
					if err := printDiskMoves(cmd, planned, execute); err != nil {
						return err
					}
				}
				if execute {
					if err := moveBetweenDisks(ctx, cmd, cl, broker, planned); err != nil {
						return err
					}
				}
				if cmdline.WantsJSON(cmd) {
					return output.JSON(cmd.OutOrStdout(), planned)
				}
				return nil
			})
		},
	})
	cmd.Flags().Int32Var(&broker, "broker", 0, "the `id` of the broker")
	cmd.Flags().StringVar(&dir, "to", "", "the absolute path of a log `directory` of that broker")
	cmd.Flags().Int32SliceVar(&partitions, "partition", nil, "`numbers` of the partitions, with commas (default all)")
	cmd.Flags().BoolVar(&execute, "execute", false, "move the replicas")
	return cmd
}

// planDiskMoves returns the moves of a broker's replicas to dir, for the partitions that chosen accepts. s is the state of the
// cluster. It fails if dir has too little free space.
func planDiskMoves(
	ctx context.Context, cl moves.Cluster, s *moves.State, broker int32, chosen func(plan.ID) bool, dir string,
) ([]moves.DiskMove, error) {
	if s.Broker(broker) == nil {
		return nil, exit.Errorf(exit.NotFound, "no broker %d runs; gracchus cluster shows the brokers", broker)
	}
	isChosenOnBroker := func(p plan.Partition) bool { return chosen(p.ID) && slices.Contains(p.Replicas, broker) }
	if !slices.ContainsFunc(s.Partitions, isChosenOnBroker) {
		return nil, exit.Errorf(exit.NotFound, "broker %d has no replica of these partitions", broker)
	}
	planned, free, err := cl.DiskMoves(ctx, broker, chosen, dir)
	if err != nil {
		return planned, err
	}
	var needed int64
	for _, m := range planned {
		needed += m.BytesLeft
	}
	usable := free - free/10          // a tenth of the free space must stay free
	if free >= 0 && needed > usable { // free is negative if it is unknown
		return nil, fmt.Errorf("no room for %s: %s has %s free, and must keep a tenth of that", plan.Size(needed), dir, plan.Size(free))
	}
	return planned, nil
}

func printDiskMoves(cmd *cobra.Command, planned []moves.DiskMove, execute bool) error {
	table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "FROM", "TO", "COPY")
	for _, m := range planned {
		table.Add(m.Topic, m.Partition, m.From, m.To, bytesCell(table, &m.BytesLeft))
	}
	err := table.Print()
	if len(planned) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "Nothing needs to move.")
	} else if !execute {
		fmt.Fprintln(cmd.ErrOrStderr(), "Nothing has changed. Add --execute to move the replicas.")
	}
	return err
}

// moveBetweenDisks starts the moves, and shows their progress until they are done or the user presses Ctrl-C.
func moveBetweenDisks(ctx context.Context, cmd *cobra.Command, cl moves.Cluster, broker int32, planned []moves.DiskMove) error {
	err := cl.StartDiskMoves(ctx, broker, planned)
	if err == nil {
		view := newMoveView(cmd.ErrOrStderr(), nil) // without a list of moves, the view takes its totals from the progress reports
		err = cl.FollowDiskMoves(ctx, broker, planned, func(p moves.Progress) { view.show(time.Now(), p) })
		view.screen.Print("") // erases the progress line
	}
	if err != nil && ctx.Err() != nil {
		return exit.Errorf(exit.Failed, "interrupted; the moves continue: the same command follows them again")
	}
	return err
}
