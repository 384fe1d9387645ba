// Package group has the command "group", for consumer groups, streams groups and queues. A [queues.Wish] lists the changes that the
// user wants for a queue.
package group

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// Command returns the commands for consumer groups.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:     "group",
		Aliases: []string{"groups"},
		Short:   "List, describe, configure, reset and delete consumer groups and queues",
		Long: `Lists and describes groups with their lag, changes their settings, resets their offsets
and deletes them. A group has one of four types:

  classic   a consumer group whose members assign the partitions
  consumer  a consumer group whose broker assigns them (group.protocol=consumer)
  share     a queue: any number of workers, which acknowledge single records
  streams   a Kafka Streams application whose broker assigns its tasks (group.protocol=streams)

Kafka 3.9 with ZooKeeper has only classic groups.

` + exit.Help,
		Example: `  gracchus group list
  gracchus group describe billing
  gracchus group reset-offsets billing --topic orders --to-earliest
  gracchus group delete billing
  gracchus group create-queue workers --topic jobs --retry 1s,1m --dead-letters
  gracchus group resend-dead-letters workers --execute`,
	},
		groupListCommand, groupDescribeCommand, groupResetCommand, groupDeleteOffsetsCommand, groupDeleteCommand, groupConfigCommand,
		queueCreateCommand, queuePauseCommand, queueResumeCommand, queuePeekCommand, queueResendCommand)
}

func groupDescribeCommand(c *connect.Flags) *cobra.Command {
	var members, topology bool
	describe := cmdline.WithJSON(&cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show offsets and lag of each partition, and who reads it",
		Long: `Shows for each partition of a group the committed offset, the end of the log, how many
records are between them (the lag), and which member reads it.

For a group of the type consumer, --members also shows the size of each member's target
assignment, its epoch and its protocol. A member whose epoch is behind the assignment epoch
has not reached its target.

For a streams group it shows the source topics and the repartition topics, and warns of what
keeps the group from being ready. --members shows each member's process, its endpoint, and
its active and standby tasks. While tasks move, [0_0,0_1]->[0_0] shows the present ones and the
target. --topology shows the topics of each subtopology; a missing one has 0 partitions.

For a queue it warns of what holds the queue up, and shows these columns:

  START      the queue is done with all records below this offset
  LAG        the records that it is not done with: the sum of the next three
  READY      records that a worker can get; transaction markers count until one passes them
  IN FLIGHT  records that workers hold
  WAITING    records that wait for a delivery, or for their dead letter to be written

Above them is the number of dead letters that were not sent back. If queues share a dead
letter topic, it includes those of the others. If a client has created the queue, all
numbers are unknown until its first fetch.`,
		Example: `  gracchus group describe billing
  gracchus group describe billing --members
  gracchus group describe word-count --topology
  gracchus group describe billing --json | jq '.[0].lag'`,
		Args:              cmdline.AtLeast(1, "the name of a group"),
		ValidArgsFunction: c.CompleteGroups(0),
		PreRunE: func(*cobra.Command, []string) error {
			if members && topology {
				return exit.Usagef("--members and --topology cannot be combined")
			}
			return nil
		},
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			groups := []Described{}
			var errs []error
			for _, name := range args {
				g, err := describeGroup(ctx, cl, name)
				if err == nil && topology && g.Streams == nil {
					err = fmt.Errorf("group %s has the type %s, and only a streams group has a topology", name, g.Type)
				}
				if err != nil {
					errs = append(errs, err)
					continue
				}
				groups = append(groups, g)
				for _, warning := range g.warnings {
					output.Warn(cmd.ErrOrStderr(), warning)
				}
			}
			shown := (*Described).partitionRows
			if members {
				shown = (*Described).memberRows
			} else if topology {
				shown = (*Described).topologyRows
			}
			err := cmdline.PrintResult(cmd, groups, func() error { return printGroups(cmd, groups, shown) })
			return errors.Join(append(errs, err)...)
		}),
	})
	describe.Flags().BoolVar(&members, "members", false, "show the members instead of the partitions")
	describe.Flags().BoolVar(&topology, "topology", false, "show the topics of a streams group instead of the partitions")
	return describe
}
