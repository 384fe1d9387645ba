package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Listed is a group of "group list --json".
type Listed struct {
	Name         string `json:"name"`
	Type         string `json:"type"`         // classic, consumer, share or streams
	State        string `json:"state"`        // "" for brokers before Kafka 2.6
	ProtocolType string `json:"protocolType"` // "consumer", "connect" or what its members say
	Coordinator  int32  `json:"coordinator"`
	Lag          *int64 `json:"lag"` // the sum over all partitions; null if it is unknown
}

type listFlags struct {
	quiet, withLag bool
	states, types  []string
}

var groupTypes = []string{admin.ClassicGroup, admin.ConsumerGroup, admin.ShareGroup, admin.StreamsGroup}

func groupListCommand(c *connect.Flags) *cobra.Command {
	var f listFlags
	list := cmdline.WithJSON(&cobra.Command{
		Use:   "list",
		Short: "List the groups with their states and their lag",
		Long: `Lists the groups with their states, their types and their lag. A dash, or null in JSON, means
that a broker gave no offsets within 10 seconds. Topics that you may not describe do not count.

In a pipe there are three columns: group, state and protocol. --lag adds the lag there.`,
		Example: `  gracchus group list
  gracchus group list --lag | sort -t "$(printf '\t')" -k 4 -n
  gracchus group list --state Empty --quiet
  gracchus group list --type share
  gracchus group list --type streams --state NotReady`,
		Args: cmdline.Exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, kind := range f.types {
				if !cmdline.ContainsFold(groupTypes, kind) {
					return exit.Usagef("--type %q is not accepted; it takes classic, consumer, share or streams", kind)
				}
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				return f.run(ctx, cl, cmd)
			})
		},
	})
	list.Flags().BoolVarP(&f.quiet, "quiet", "q", false, "print only the names")
	list.Flags().BoolVar(&f.withLag, "lag", false, "print the lag also in a pipe, as the fourth column")
	list.Flags().StringSliceVar(&f.states, "state", nil,
		"only groups in this `state`: Stable, Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling, NotReady or Dead")
	list.Flags().StringSliceVar(&f.types, "type", nil, "only groups of this `type`: classic, consumer, share or streams")
	cmdline.CompleteFlag(list, "type", cmdline.Values(groupTypes...))
	return list
}

func (f listFlags) run(ctx context.Context, cl connect.Cluster, cmd *cobra.Command) error {
	// An error does not end the command: the groups of the brokers that did respond are still listed.
	found, err := admin.ListGroups(ctx, cl.Client.Client, f.states...)
	// Filter by type. Filter by state again, because brokers before Kafka 2.6 ignore that filter.
	found = slices.DeleteFunc(found, func(g admin.Group) bool {
		return !passesFilter(f.states, g.State) || !passesFilter(f.types, g.Type)
	})
	listed := []Listed{}
	for _, g := range found {
		listed = append(listed, Listed{
			Name:         g.Name,
			Type:         g.Type,
			State:        g.State,
			ProtocolType: g.ProtocolType,
			Coordinator:  g.Coordinator,
		})
	}
	table := output.NewTable(cmd.OutOrStdout(), "GROUP", "STATE", "PROTOCOL", "TYPE", "LAG")
	inPipe := table.Width == 0 // only a terminal has a width
	// The lags need further requests, so they are read only if they are shown.
	tableHasLag := !f.quiet && (f.withLag || !inPipe)
	if tableHasLag || cmdline.WantsJSON(cmd) {
		addLags(ctx, cl, found, listed, cmd.ErrOrStderr())
	}
	if f.quiet {
		table = output.NewTable(cmd.OutOrStdout(), "GROUP")
	}
	for _, g := range listed {
		switch {
		case f.quiet:
			table.Add(g.Name)
		case inPipe && f.withLag:
			table.Add(g.Name, g.State, g.ProtocolType, g.Lag)
		case inPipe: // a pipe gets no header, and scripts rely on these three columns
			table.Add(g.Name, g.State, g.ProtocolType)
		default:
			table.Add(g.Name, g.State, g.ProtocolType, g.Type, g.Lag)
		}
	}
	return errors.Join(err, cmdline.PrintResult(cmd, listed, table.Print))
}

// passesFilter reports whether a value is in the list of a flag. An empty list accepts every value.
func passesFilter(accepted []string, value string) bool {
	return len(accepted) == 0 || cmdline.ContainsFold(accepted, value)
}

// addLags reads the lags of the groups, and sets Lag in the entries of listed. Warnings about unknown or partial lags go to notes.
func addLags(ctx context.Context, cl connect.Cluster, groups []admin.Group, listed []Listed, notes io.Writer) {
	ctx, cancel := progress.WithTimeout(ctx, 10*time.Second) // do not wait long: the list is useful without the lags
	defer cancel()
	ctx, erase := output.ShowProgress(ctx, notes)
	lags, uncommitted := admin.TotalLags(ctx, cl.Client.Client, groups) // uncommitted counts the groups whose lag is partial
	erase()
	for i := range listed {
		if lag, known := lags[listed[i].Name]; known {
			listed[i].Lag = &lag
		}
	}
	if unknown := len(listed) - len(lags); unknown > 0 {
		fmt.Fprintf(notes, "warning: the lag of %s is unknown; gracchus group describe shows more\n", text.Count(unknown, "group"))
	}
	if uncommitted > 0 {
		fmt.Fprintf(notes, "warning: the lag of %s leaves out partitions without a committed offset; gracchus group describe shows more\n",
			text.Count(uncommitted, "group"))
	}
}
