package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/facts"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// groupCommand returns the commands for consumer groups.
func groupCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:     "group",
		Aliases: []string{"groups"},
		Short:   "List, describe, configure, reset and delete consumer groups and queues",
		Long: `Lists and describes groups with their lag, changes their settings, resets their offsets
and deletes them. A group has one of three types:

  classic   a consumer group whose members assign the partitions
  consumer  a consumer group whose broker assigns them (group.protocol=consumer)
  share     a queue: any number of workers, which acknowledge single records

` + exitCodes,
		Example: `  gracchus group list
  gracchus group describe billing
  gracchus group reset-offsets billing --topic orders --to-earliest
  gracchus group delete billing
  gracchus group create-queue workers --topic jobs --retry 1s,1m --dead-letters
  gracchus group resend-dead-letters workers --execute`,
	}, groupListCommand, groupDescribeCommand, groupResetCommand, groupDeleteOffsetsCommand, groupDeleteCommand, groupConfigCommand, queueCreateCommand, queueResendCommand)
}

// listedGroup is a group of "group list --json".
type listedGroup struct {
	Name         string `json:"name"`
	Type         string `json:"type"`         // classic, consumer or share
	State        string `json:"state"`        // "" for brokers before Kafka 2.6
	ProtocolType string `json:"protocolType"` // "consumer", "connect" or what its members say
	Coordinator  int32  `json:"coordinator"`
	Lag          *int64 `json:"lag"` // of all partitions together; null: unknown
}

func groupListCommand(c *connection) *cobra.Command {
	var quiet, withLag bool
	var states, types []string
	list := withJSON(&cobra.Command{
		Use:   "list",
		Short: "List the groups with their states and their lag",
		Long: `Lists the groups with their states, their types and their lag. A dash means that the lag is
unknown, because a broker does not respond.

In a pipe there are three columns: group, state and protocol. --lag adds the lag there.`,
		Example: `  gracchus group list
  gracchus group list --lag | sort -t "$(printf '\t')" -k 4 -n
  gracchus group list --state Empty --quiet
  gracchus group list --type share`,
		Args: exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, kind := range types {
				if !containsFold(groupTypes, kind) {
					return usageError("--type %q is not accepted; it takes classic, consumer or share", kind)
				}
			}
			return c.do(cmd, func(ctx context.Context, cl cluster) error {
				found, err := facts.ListGroups(ctx, cl.Client.Client, states...) // without the groups of brokers that do not respond
				listed := []listedGroup{}
				for _, g := range found {
					if len(states) > 0 && !containsFold(states, g.State) {
						continue // brokers before Kafka 2.6 list all
					}
					if len(types) == 0 || containsFold(types, g.Type) {
						listed = append(listed, listedGroup{g.Name, g.Type, g.State, g.ProtocolType, g.Coordinator, nil})
					}
				}
				table := newTable(cmd.OutOrStdout(), "GROUP", "STATE", "PROTOCOL", "TYPE", "LAG")
				if wantsJSON(cmd) || !quiet && (withLag || table.width > 0) {
					if unknown := addLags(ctx, cl, listed); unknown > 0 {
						fmt.Fprintf(cmd.ErrOrStderr(), "warning: the lag of %s is unknown; gracchus group describe shows more\n", text.Count(unknown, "group"))
					}
				}
				if quiet {
					table = newTable(cmd.OutOrStdout(), "GROUP")
				}
				for _, g := range listed {
					switch {
					case quiet:
						table.add(g.Name)
					case table.width == 0 && withLag:
						table.add(g.Name, g.State, g.ProtocolType, g.Lag)
					case table.width == 0: // scripts read three columns
						table.add(g.Name, g.State, g.ProtocolType)
					default:
						table.add(g.Name, g.State, g.ProtocolType, g.Type, g.Lag)
					}
				}
				return errors.Join(err, printResult(cmd, listed, table.print))
			})
		},
	})
	list.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only the names")
	list.Flags().BoolVar(&withLag, "lag", false, "print the lag also in a pipe, as the fourth column")
	list.Flags().StringSliceVar(&states, "state", nil, "only groups in this `state`: Stable, Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling or Dead")
	list.Flags().StringSliceVar(&types, "type", nil, "only groups of this `type`: classic, consumer or share")
	complete(list, "type", values(groupTypes...))
	return list
}

var groupTypes = []string{facts.ClassicGroup, facts.ConsumerGroup, facts.ShareGroup}

func containsFold(all []string, text string) bool {
	for _, one := range all {
		if strings.EqualFold(one, text) {
			return true
		}
	}
	return false
}

func groupDescribeCommand(c *connection) *cobra.Command {
	var members bool
	describe := withJSON(&cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show offsets and lag of each partition, and who reads it",
		Long: `Shows for each partition of a group the committed offset, the end of the log, how many
records are between them (the lag), and which member reads it. For a group of the type
consumer, --members also shows each member's epoch and the size of its target assignment.

For a queue it shows the offset below which all is done, and the lag: records that are
ready for a worker, in flight (unacknowledged), or waiting for their next delivery.`,
		Example: `  gracchus group describe billing
  gracchus group describe billing --members
  gracchus group describe billing --json | jq '.[0].lag'`,
		Args:              atLeast(1, "the name of a group"),
		ValidArgsFunction: c.completeGroups(0),
		RunE: c.action(func(ctx context.Context, cl cluster, cmd *cobra.Command, args []string) error {
			groups := []describedGroup{}
			var errs []error
			for _, name := range args {
				g, err := describeGroup(ctx, cl, name)
				if err != nil {
					errs = append(errs, err)
					continue
				}
				groups = append(groups, g)
				for _, warning := range g.warnings {
					warn(cmd.ErrOrStderr(), warning)
				}
			}
			err := printResult(cmd, groups, func() error { return printGroups(cmd, groups, members) })
			return errors.Join(append(errs, err)...)
		}),
	})
	describe.Flags().BoolVar(&members, "members", false, "show the members instead of the partitions")
	return describe
}

func groupDeleteCommand(c *connection) *cobra.Command {
	return withYes(&cobra.Command{
		Use:               "delete GROUP...",
		Short:             "Delete groups with their offsets",
		Long:              "Deletes groups with their offsets. They must have no members. On a terminal it asks first.\nA group's settings and its dead letter topic stay.",
		Example:           `  gracchus group delete billing`,
		Args:              atLeast(1, "the name of a group"),
		ValidArgsFunction: c.completeGroups(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := confirm(cmd, "Delete %s with all offsets?", strings.Join(args, ", ")); err != nil {
				return err
			}
			return c.do(cmd, func(ctx context.Context, cl cluster) error {
				var errs []error
				for _, name := range args {
					deleted, err := cl.admin.DeleteGroups(ctx, name)
					if err == nil {
						err = deleted[name].Err
					}
					if err != nil {
						errs = append(errs, explained(err, deleted[name].ErrMessage, "group %s", name))
						continue
					}
					fmt.Fprintf(cmd.OutOrStdout(), "deleted group %s\n", printable(name))
				}
				return errors.Join(errs...)
			})
		},
	})
}
