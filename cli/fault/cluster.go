package fault

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/faults"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file has the faults that happen at once.

func removeMemberCommand(c *connect.Flags) *cobra.Command {
	var clientID string
	remove := cmdline.WithJSON(&cobra.Command{
		Use:   "remove-member GROUP",
		Short: "Remove a member from its group, which causes a rebalance",
		Long: `Removes one member from a group or a queue, as the end of its session would. The member
learns of that from its next request, and joins again. The command waits for a member
that has partitions, and exits with 3 if there is none after --timeout.`,
		Example: `  gracchus fault remove-member invoices
  gracchus fault remove-member invoices --client-id billing-2`,
		Args: cmdline.Exactly(1, "the name of a group"),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			removed, err := faults.RemoveMember(ctx, cl.Client.Client, args[0], clientID)
			if err != nil {
				return err
			}
			return printLine(cmd, removed, "removed member %s from group %s", removed.MemberID, removed.Group)
		}),
	})
	remove.Flags().Var(oneName{&clientID}, "client-id", "choose a member with this client `id`")
	return remove
}

func moveLeaderCommand(c *connect.Flags) *cobra.Command {
	var partition int32
	move := cmdline.WithJSON(&cobra.Command{
		Use:   "move-leader TOPIC",
		Short: "Make another replica the leader of a partition",
		Long: `Makes the next in-sync replica the leader of a partition. It becomes the preferred
replica, so the leadership stays there.`,
		Example: `  gracchus fault move-leader orders --partition 2`,
		Args:    cmdline.Exactly(1, "the name of a topic"),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			tp := protocol.TopicPartition{Topic: args[0], Partition: partition}
			moved, err := faults.MoveLeader(ctx, cl.Client.Client, tp)
			if err != nil {
				return err
			}
			return printLine(cmd, moved, "moved the leader of %v from broker %d to broker %d", tp, moved.From, moved.To)
		}),
	})
	move.Flags().Int32VarP(&partition, "partition", "p", 0, "the `number` of the partition")
	return move
}

func crashCommand(c *connect.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "crash BROKER",
		Short: "End the process of a broker at once, as kill -9 does",
		Long: `Ends the process of a broker at once, with the exit code 137. The broker hands nothing
over, and closes no file. Start it again as you have started it before.`,
		Example: `  gracchus fault crash 2`,
		Args:    cmdline.Exactly(1, "the id of a broker"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 31)
			if err != nil {
				return exit.Usagef("%q is no id of a broker; gracchus cluster shows them", args[0])
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				if err := faults.Crash(ctx, cl.Client.Client, int32(id)); err != nil {
					return err
				}
				_, err := fmt.Fprintln(cmd.OutOrStdout(), "crashed broker", id)
				return err
			})
		},
	}
}

func printLine(cmd *cobra.Command, result any, format string, args ...any) error {
	return cmdline.PrintResult(cmd, result, func() error {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), output.Printable(fmt.Sprintf(format, args...)))
		return err
	})
}
