package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
)

func decommissionCommand(c *connect.Flags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "decommission ID...",
		Short: "Move all replicas away from brokers",
		Long: `Moves all replicas of brokers to the others. A broker need not run, so this also
replaces one that is lost. Stop the broker afterwards: while it runs, new topics
and gracchus cluster balance use it. The command refuses a broker that runs the
embedded ZooKeeper, because the others cannot work without it. It also refuses a
broker with a replica of a partition that waits (see gracchus doctor). Deletions
of topics no longer wait for the broker afterwards.

` + PlanHelp,
		Example: `  gracchus cluster decommission 4
  gracchus cluster decommission 4 --execute`,
		Args: cmdline.AtLeast(1, "the id of a broker"),
	}
	flags := AddPlanFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var ids []int32
		for _, arg := range args {
			id, err := strconv.ParseInt(arg, 10, 32)
			if err != nil || id < 0 {
				return exit.Usagef("%q is no id of a broker; it takes a number", arg)
			}
			ids = append(ids, int32(id))
		}
		deletions := &leavingDeletions{brokers: ids, notes: cmd.ErrOrStderr()}
		// flags.run calls prepare, plan and announce, and starts the moves. It then calls check at their end, or detach with --no-wait.
		return flags.run(cmd, c, moveJob{
			prepare: func(ctx context.Context, cl moves.Cluster, s *moves.State) error {
				if err := checkNoZooKeeper(ctx, cmd, cl, s, ids); err != nil {
					return err
				}
				if err := checkNoWaits(ctx, cl, s, ids); err != nil {
					return err
				}
				return deletions.read(ctx, cl, s)
			},
			plan:     deletions.plan,
			announce: deletions.announce,
			detach:   deletions.release,
			check: func(ctx context.Context, cl moves.Cluster) error {
				if err := deletions.release(ctx, cl); err != nil {
					return err
				}
				s, err := cl.Read(ctx)
				if err != nil {
					return err
				}
				return checkEmptied(cmd, s, ids)
			},
		})
	}
	return cmd
}

// checkNoZooKeeper returns an error if one of the brokers runs the ZooKeeper of the cluster.
func checkNoZooKeeper(ctx context.Context, cmd *cobra.Command, cl moves.Cluster, s *moves.State, ids []int32) error {
	for _, id := range ids {
		if b := s.Broker(id); b == nil || b.Err != nil { // it is down, or has an error that the planning reports
			continue
		}
		runs, err := cl.RunsZooKeeper(ctx, id)
		switch {
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: this user cannot see whether broker %d runs the cluster's ZooKeeper. "+
				"Do not stop it if it has zookeeper.connect=embedded.\n", id)
		case err != nil:
			return err
		case runs:
			return fmt.Errorf("broker %d runs the cluster's only ZooKeeper (zookeeper.connect=embedded), so it must keep running: "+
				"move ZooKeeper out of it first (docs/reference/clusters.md), or only empty it with gracchus topic move TOPIC... --from %[1]d", id)
		}
	}
	return nil
}

// checkEmptied returns an error unless the brokers are empty after the moves. New topics may have got replicas on them meanwhile.
func checkEmptied(cmd *cobra.Command, s *moves.State, ids []int32) error {
	if s.Incomplete != nil {
		return fmt.Errorf("the brokers may still have replicas, because %w; run the command again", s.Incomplete)
	}
	topics := s.Topics()
	for _, id := range ids {
		for _, p := range s.Partitions {
			if slices.Contains(p.Replicas, id) {
				return fmt.Errorf("broker %d has got new replicas during the moves, such as %s: run the command again", id, p.ID)
			}
		}
		b := s.Broker(id)
		if b == nil { // it is down, so its logs cannot be checked
			fmt.Fprintf(cmd.ErrOrStderr(), "Broker %d has no replicas.\n", id)
			continue
		}
		if b.Err != nil {
			return fmt.Errorf("broker %d may still have logs, because it has not reported them: %w; run the command again", id, b.Err)
		}
		// The metadata lacks the topics that this user has no right to describe, so their replicas were not moved. But the broker's
		// list of logs shows these topics.
		var hidden []string
		for _, log := range b.Logs {
			if _, visible := slices.BinarySearch(topics, log.Topic); !visible {
				hidden = append(hidden, log.Topic)
			}
		}
		if len(hidden) > 0 {
			return fmt.Errorf("broker %d still has logs of topics that this user cannot see, such as %s: if they were not deleted, "+
				"run the command as a user with DESCRIBE on all topics", id, slices.Min(hidden))
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "Broker %d has no replicas. Stop it before new topics use it.\n", id)
	}
	return nil
}
