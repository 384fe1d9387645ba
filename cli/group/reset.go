package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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

// ResetOffset is one entry in the output of "group reset-offsets --json". --from-file reads that output again.
type ResetOffset struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    *int64 `json:"offset"` // before the reset; null if there was none
	// NewOffset and NewLag are null only with --from-file, where the group is to have no offset.
	NewOffset *int64 `json:"newOffset"`
	NewLag    *int64 `json:"newLag"`
}

func (o ResetOffset) changes() bool {
	if o.Offset == nil || o.NewOffset == nil {
		return o.Offset != o.NewOffset
	}
	return *o.Offset != *o.NewOffset
}

func groupResetCommand(c *connect.Flags) *cobra.Command {
	var chosen topicFlags
	var execute bool
	var to resetFlags
	var file string
	reset := cmdline.WithJSON(&cobra.Command{
		Use:     "reset-offsets GROUP ((--topic TOPIC | --all-topics) --to-… | --from-file FILE)",
		Aliases: []string{"reset"},
		Short:   "Set the offsets from which a group goes on",
		Long: `Sets the offsets from which a group goes on. The group must have no running members.

Without --execute this only shows what would change. Offsets outside the log become
its start or its end. With --topic or --from-file, a group that does not exist is created.
The command warns in both cases.

To be able to undo a reset, save the output of --json. --from-file returns to the offsets
before that reset, and deletes those that the group did not have. It also takes the CSV of
kafka-consumer-groups --export. If the file has a mistake, nothing changes.

A queue forgets what was acknowledged in the partitions that are reset: its workers get
every record from the new offset on.

A streams group keeps its state and its internal topics, and the command warns of that.
--all-topics includes its repartition topics.

Times are ` + timetext.TimeHelp + `.`,
		Example: `  gracchus group reset-offsets billing --topic orders --to-earliest
  gracchus group reset-offsets billing --topic orders:0,2 --to-offset 1500 --execute
  gracchus group reset-offsets billing --all-topics --to-datetime "2026-12-20 08:00" --execute
  gracchus group reset-offsets billing --all-topics --by-duration 2h --execute --json > undo.json
  gracchus group reset-offsets billing --from-file undo.json --execute`,
		Args:              cmdline.Exactly(1, "the name of a group"),
		ValidArgsFunction: c.CompleteGroups(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("from-file") {
				return runResetFromFile(c, cmd, args[0], file, execute)
			}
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
	flags.StringVar(&file, "from-file", "", "to the offsets in this `file`: saved --json, or CSV; - is the standard input")
	flags.BoolVar(&execute, "execute", false, "set the offsets")
	cmdline.OneOf(reset, "to-earliest", "to-latest", "to-current", "to-offset", "shift-by", "to-datetime", "by-duration", "from-file")
	chosen.addTo(reset, "from-file")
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
	output.WarnAll(cmd.ErrOrStderr(), offsetreset.Warnings(target, plan, time.Now()))
	if err := carryOutReset(ctx, cl, cmd, g, plan, nil, execute); err != nil {
		return err
	}
	return printReset(cmd, resetResult(name, plan, nil), execute)
}

// carryOutReset warns of what a reset does to the group. If execute is true, it sets some offsets, and deletes those in unset.
func carryOutReset(
	ctx context.Context, cl connect.Cluster, cmd *cobra.Command, g admin.Group, set, unset []offsetreset.Offset, execute bool,
) error {
	if warning := offsetreset.StateWarning(g); warning != "" { // a streams group keeps its state
		output.Warn(cmd.ErrOrStderr(), warning)
	}
	if execute {
		if err := changeOffsets(ctx, cl, g, set, unset); err != nil {
			return err
		}
	}
	if g.Missing() && len(set) > 0 {
		warnOfNewGroup(cmd, output.Printable(g.Name), execute)
	}
	return nil
}

func changeOffsets(ctx context.Context, cl connect.Cluster, g admin.Group, set, unset []offsetreset.Offset) error {
	// Check the rights first. Otherwise the coordinator would commit only the readable topics, and leave the group half reset.
	topics := offsetreset.Offsets(slices.Concat(set, unset)).TopicsSet().Topics()
	if topic := offsetreset.UnreadableTopic(ctx, cl.Admin, topics); topic != "" {
		return explain.For(kerr.TopicAuthorizationFailed, "", "topic %s", topic)
	}
	if len(set) > 0 {
		if err := offsetreset.Set(ctx, cl.Admin, g, set); err != nil {
			return err
		}
	}
	// Delete last, because a group ends with its last offset.
	if err := offsetreset.Unset(ctx, cl.Admin, g, unset); err != nil {
		return fmt.Errorf("the offsets of the file are set, but those that it has as null are not deleted: %w", err)
	}
	return nil
}

// resetResult returns the entries of the output, sorted.
func resetResult(group string, set, unset []offsetreset.Offset) []ResetOffset {
	result := []ResetOffset{} // never nil, so that JSON shows [] and not null
	for _, p := range set {
		result = append(result, ResetOffset{
			Group: group, Topic: p.Topic, Partition: p.Partition, Offset: p.Offset, NewOffset: &p.NewOffset, NewLag: &p.NewLag,
		})
	}
	for _, p := range unset {
		result = append(result, ResetOffset{Group: group, Topic: p.Topic, Partition: p.Partition, Offset: p.Offset})
	}
	slices.SortFunc(result, func(a, b ResetOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return result
}

func printReset(cmd *cobra.Command, offsets []ResetOffset, executed bool) error {
	table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "OFFSET", "NEW OFFSET", "NEW LAG")
	for _, p := range offsets {
		table.Add(p.Topic, p.Partition, p.Offset, p.NewOffset, p.NewLag)
	}
	if err := cmdline.PrintResult(cmd, offsets, table.Print); err != nil {
		return err
	}
	if !executed && !cmdline.WantsJSON(cmd) {
		fmt.Fprintln(cmd.ErrOrStderr(), "Nothing has changed. Add --execute to set the new offsets, "+
			"and --json > FILE to keep the old ones for --from-file.")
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
		at, err := cmdline.ParseTimeForChange("to-datetime", f.datetime, now, cmd.ErrOrStderr())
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
