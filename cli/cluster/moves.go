package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ListedMoves is the result of "cluster moves --json".
type ListedMoves struct {
	moves.Progress
	ThrottledBrokers []int32 `json:"throttledBrokers"`
}

func movesCommand(c *connect.Flags) *cobra.Command {
	return cmdline.WithJSON(&cobra.Command{
		Use:     "moves",
		Short:   "List the partitions that are moving",
		Long:    "Lists the partitions that are moving, with the bytes that are left. It changes nothing.",
		Example: `  gracchus cluster moves`,
		Args:    cmdline.Exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withMoves(cmd, c, func(ctx context.Context, cl moves.Cluster) error {
				progress, err := cl.Progress(ctx)
				if err != nil {
					return err
				}
				throttled, err := moves.NewMover(cl).Throttle.Brokers(ctx)
				if err != nil {
					return err
				}
				if cmdline.WantsJSON(cmd) {
					return output.JSON(cmd.OutOrStdout(), ListedMoves{progress, throttled})
				}
				table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "FROM", "TO", "COPY", "LEFT")
				for _, m := range progress.Moves {
					table.Add(m.Topic, m.Partition, plan.List(m.From), plan.List(m.To), bytesCell(table, &m.Bytes), bytesCell(table, &m.BytesLeft))
				}
				if err := table.Print(); err != nil {
					return err
				}
				out := cmd.ErrOrStderr()
				switch {
				case len(progress.WaitingFor) > 0:
					fmt.Fprintln(out, waitingText(progress.WaitingFor))
				case len(progress.NoRoom) > 0:
					fmt.Fprintln(out, noRoomText(progress.NoRoom))
				case len(progress.Moves) > 0:
					// The table says everything.
				case len(throttled) > 0:
					fmt.Fprintf(out, "No partition is moving, but a throttle is left on %s. gracchus cluster resume removes it.\n",
						brokersText(throttled))
				default:
					fmt.Fprintln(out, "No partition is moving.")
				}
				return nil
			})
		},
	})
}

// EndedMoves is the result of "cluster resume --json" and "cluster cancel --json".
type EndedMoves struct {
	Moves            []plan.Move `json:"moves"`
	ThrottledBrokers []int32     `json:"throttledBrokers"` // brokers that are down, so their throttle could not be removed
}

// newEndedMoves never leaves Moves nil, so that the JSON has [] instead of null.
func newEndedMoves(ended []plan.Move, stillThrottled []int32) EndedMoves {
	return EndedMoves{Moves: append([]plan.Move{}, ended...), ThrottledBrokers: stillThrottled}
}

func resumeCommand(c *connect.Flags) *cobra.Command {
	var throttle string
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "resume",
		Short: "Follow the running moves to their end, and remove the throttle",
		Long: `Shows the progress of the running moves until they end. Then it removes their
throttle and elects the preferred leaders. Use it after Ctrl-C or --no-wait, on
any machine. --throttle changes the speed.`,
		Example: `  gracchus cluster resume
  gracchus cluster resume --throttle 500MB`,
		Args: cmdline.Exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			changesRate := cmd.Flags().Changed("throttle")
			rate, err := parseThrottle(throttle)
			if changesRate && err != nil { // without the flag, throttle is "", which does not parse
				return err
			}
			return withMoves(cmd, c, func(ctx context.Context, cl moves.Cluster) error {
				mover := moves.NewMover(cl)
				// Take over the moves of an earlier command. Those that have ended meanwhile may still need an election.
				running, throttledPartitions, err := mover.Adopt(ctx)
				if err != nil {
					return err
				}
				if changesRate {
					if err := mover.Throttle.ChangeRate(ctx, rate); err != nil {
						return err
					}
				}
				stillThrottled, err := finishMoves(ctx, cmd, cl, running, throttledPartitions)
				if err != nil {
					return err
				}
				warnOfWeakInternalTopics(ctx, cmd.ErrOrStderr(), cl)
				if !cmdline.WantsJSON(cmd) {
					return nil // finishMoves has printed the text for people
				}
				return output.JSON(cmd.OutOrStdout(), newEndedMoves(running, stillThrottled))
			})
		},
	})
	cmd.Flags().StringVar(&throttle, "throttle", "", "a new limit for each broker, in `bytes` a second, such as 50MB, or off")
	return cmd
}

func cancelCommand(c *connect.Flags) *cobra.Command {
	var force bool
	cmd := cmdline.WithJSON(cmdline.WithYes(&cobra.Command{
		Use:   "cancel",
		Short: "Cancel the running moves, and remove the throttle",
		Long: `Cancels all running moves, also those of other tools, and removes the throttle.
The partitions keep their old replicas. Moves that have ended stay as they are.

A move continues if its partition needs the new replicas for its minimum ISR.
On a terminal the command asks first.`,
		Example: `  gracchus cluster cancel`,
		Args:    cmdline.Exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmdline.Confirm(cmd, "Cancel all running moves, and delete what they have copied?"); err != nil {
				return err
			}
			return withMoves(cmd, c, func(ctx context.Context, cl moves.Cluster) error {
				mover := moves.NewMover(cl)
				cancelled, kept, err := mover.Cancel(ctx, force)
				if err != nil {
					return err
				}
				if len(kept) > 0 {
					return fmt.Errorf("cancelled %s, but not %d: without its new replicas, %s would have fewer in sync than min.insync.replicas; "+
						"start its old brokers, finish with gracchus cluster resume, or add --force",
						text.Count(len(cancelled), "move"), len(kept), kept[0].ID)
				}
				// A command holds a lock in the cluster while it starts moves. Remove any such lock that is left.
				if err := cl.BreakLocks(ctx); err != nil {
					return err
				}
				stillThrottled, err := restoreSettings(ctx, cmd, mover)
				if err != nil {
					return err
				}
				if err := mover.MinISR.DropRaises(ctx, func(topic string) { warnOfDroppedRaise(cmd.ErrOrStderr(), topic) }); err != nil {
					return fmt.Errorf("no move runs, but a planned change of min.insync.replicas may be left: run the command again: %w", err)
				}
				if cmdline.WantsJSON(cmd) {
					return output.JSON(cmd.OutOrStdout(), newEndedMoves(cancelled, stillThrottled))
				}
				fmt.Fprintf(cmd.OutOrStdout(), "cancelled %s\n", text.Count(len(cancelled), "move"))
				return nil
			})
		},
	}))
	cmd.Flags().BoolVar(&force, "force", false, "cancel also if a partition then has fewer replicas in sync than min.insync.replicas")
	return cmd
}
