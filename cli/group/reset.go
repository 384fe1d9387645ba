package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// This file has the command "group reset-offsets". A "queue" is a share group, and its "workers" are its members.

func groupResetCommand(c *connect.Flags) *cobra.Command {
	var chosen topicFlags
	var execute bool
	var to resetFlags
	reset := cmdline.WithJSON(&cobra.Command{
		Use:     "reset-offsets GROUP (--topic TOPIC | --all-topics) --to-…",
		Aliases: []string{"reset"},
		Short:   "Set the offsets from which a group goes on",
		Long: `Sets the offsets from which a group goes on. The group must have no running members.

Without --execute this only shows what would change. Offsets outside the log become
its start or its end. With --topic, a group that does not exist is created. The command
warns in both cases.

A queue forgets what was acknowledged in the partitions that are reset: its workers get
every record from the new offset on.

A streams group keeps its state and its internal topics, and the command warns of that.
--all-topics includes its repartition topics.

Times are ` + timetext.TimeHelp + `.`,
		Example: `  gracchus group reset-offsets billing --topic orders --to-earliest
  gracchus group reset-offsets billing --topic orders:0,2 --to-offset 1500 --execute
  gracchus group reset-offsets billing --all-topics --to-datetime "2026-12-20 08:00" --execute
  gracchus group reset-offsets billing --all-topics --by-duration 2h --execute`,
		Args:              cmdline.Exactly(1, "the name of a group"),
		ValidArgsFunction: c.CompleteGroups(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			target, err := to.target(cmd, time.Now())
			if err != nil {
				return err
			}
			wanted, err := chosen.partitions()
			if err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				return resetOffsets(ctx, cl, cmd, args[0], wanted, target, execute)
			})
		},
	})
	flags := reset.Flags()
	flags.BoolVar(&to.earliest, "to-earliest", false, "to the first record")
	flags.BoolVar(&to.latest, "to-latest", false, "to the end, so that only new records are read")
	flags.BoolVar(&to.current, "to-current", false, "to the committed offset, or the end if there is none")
	flags.Int64Var(&to.offset, "to-offset", 0, "to this `offset`")
	flags.Int64Var(&to.shift, "shift-by", 0, "by `n` records forward, or backward if n is negative")
	flags.StringVar(&to.datetime, "to-datetime", "", "to the first record since this `time`")
	flags.StringVar(&to.span, "by-duration", "", "to the first record within this `time span` until now")
	flags.BoolVar(&execute, "execute", false, "set the offsets")
	cmdline.OneOf(reset, "to-earliest", "to-latest", "to-current", "to-offset", "shift-by", "to-datetime", "by-duration")
	chosen.addTo(reset)
	return reset
}

// resetOffsets shows the new offsets of a group, and sets them if execute is true.
func resetOffsets(
	ctx context.Context, cl connect.Cluster, cmd *cobra.Command, name string, wanted kadm.TopicsSet, target offsetreset.Target, execute bool,
) error {
	mayCreate := len(wanted) > 0 // a new group needs --topic, because it has no topics of its own
	g, err := checkResettable(ctx, cl, name, mayCreate)
	if err != nil {
		return err
	}
	committed, err := offsetreset.Current(ctx, cl.Admin, g)
	if err != nil {
		return err
	}
	plan, err := planReset(ctx, cl, name, committed, wanted, target)
	if err != nil {
		return err
	}
	for _, warning := range offsetreset.Warnings(target, plan, time.Now()) {
		output.Warn(cmd.ErrOrStderr(), warning)
	}
	if warning := offsetreset.StateWarning(g); warning != "" { // a streams group keeps its state
		output.Warn(cmd.ErrOrStderr(), warning)
	}
	if execute {
		// Check the rights first. Otherwise the coordinator would commit only the readable topics, and leave the group half reset.
		topics := offsetreset.Offsets(plan).TopicsSet().Topics()
		if topic := offsetreset.UnreadableTopic(ctx, cl.Admin, topics); topic != "" {
			return explain.For(kerr.TopicAuthorizationFailed, "", "topic %s", topic)
		}
		if err := offsetreset.Set(ctx, cl.Admin, g, plan); err != nil {
			return err
		}
	}
	if g.Missing() {
		warnOfNewGroup(cmd, output.Printable(name), execute)
	}
	table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "OFFSET", "NEW OFFSET", "NEW LAG")
	for _, p := range plan {
		table.Add(p.Topic, p.Partition, p.Offset, p.NewOffset, p.NewLag)
	}
	if err := cmdline.PrintResult(cmd, plan, table.Print); err != nil {
		return err
	}
	if !execute && !cmdline.WantsJSON(cmd) {
		fmt.Fprintln(cmd.ErrOrStderr(), "Nothing has changed. Add --execute to set the new offsets.")
	}
	return nil
}

// warnOfNewGroup says that the reset has created the group, or would create it.
func warnOfNewGroup(cmd *cobra.Command, name string, created bool) {
	if created {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: there was no group %s, so this has created it. "+
			"If the name is wrong, remove it with gracchus group delete; gracchus group list shows the others.\n", name)
	} else {
		fmt.Fprintf(cmd.ErrOrStderr(),
			"warning: there is no group %s; --execute would create it. gracchus group list shows those that exist.\n", name)
	}
}

// resetFlags are the flags that choose the new offsets. Exactly one of them is given.
type resetFlags struct {
	earliest, latest, current bool
	offset, shift             int64
	datetime, span            string
}

// target converts the given flag to the target of the reset.
func (f *resetFlags) target(cmd *cobra.Command, now time.Time) (t offsetreset.Target, err error) {
	changed := cmd.Flags().Changed
	switch {
	case changed("to-offset"):
		if f.offset < 0 {
			return t, exit.Usagef("--to-offset %d is no offset; see --to-earliest, --to-latest and --shift-by", f.offset)
		}
		t.Offset = &f.offset
	case changed("shift-by"):
		t.Shift = &f.shift
	case changed("to-datetime"):
		at, err := cmdline.ParseTimeForChange("to-datetime", f.datetime, now, cmd.ErrOrStderr()) // refuses a time that is probably a mistake
		if err != nil {
			return t, err
		}
		t.At = &at
	case changed("by-duration"):
		ago, err := timetext.ParseSpan(f.span)
		if err != nil {
			return t, exit.Usagef("--by-duration: %w", err)
		}
		t.At = new(now.Add(-ago))
	case f.earliest, f.latest:
		t.Earliest = f.earliest
		t.Latest = f.latest
	case f.current: // an empty Target means the committed offset
	default: // such as --to-earliest=false
		return t, exit.Usagef("a flag with the value false says nothing about the new offsets")
	}
	return t, nil
}

// checkResettable returns the state of a group. It fails if the group has members. It also fails if the group does not exist,
// unless mayCreate is true.
func checkResettable(ctx context.Context, cl connect.Cluster, name string, mayCreate bool) (admin.Group, error) {
	g, err := admin.GroupState(ctx, cl.Client.Client, name)
	if mayCreate && g.Missing() {
		return g, nil
	}
	if err != nil {
		return g, err
	}
	return g, offsetreset.CheckIdle(g)
}

// planReset returns the new offsets for the wanted topics. If wanted is empty, it takes all topics with committed offsets.
func planReset(
	ctx context.Context, cl connect.Cluster, name string, committed kadm.Offsets, wanted kadm.TopicsSet, target offsetreset.Target,
) ([]offsetreset.Offset, error) {
	if len(wanted) == 0 {
		committed.Each(func(o kadm.Offset) { wanted.Add(o.Topic, o.Partition) })
	}
	if len(wanted) == 0 {
		return nil, fmt.Errorf("group %s has no committed offsets; name the topics with --topic", name)
	}
	plan, failures, err := offsetreset.Plan(ctx, cl.Client.Client, committed, wanted, target)
	errs := []error{err}
	for _, f := range failures {
		if errors.Is(f.Err, offsetreset.ErrNoPartition) {
			errs = append(errs, exit.Errorf(exit.NotFound, "topic %s has no partition %d", f.Topic, f.Partition))
		} else {
			errs = append(errs, explain.For(f.Err, "", "topic %s", f.Topic))
		}
	}
	return plan, errors.Join(errs...)
}
