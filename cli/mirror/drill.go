package mirror

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

func drillCommand(c *connect.Flags) *cobra.Command {
	drill := &cobra.Command{
		Use:   "drill",
		Short: "Try a fail-over, and undo it",
		Long: `A drill lets the topics of a mirror take writes, so that you can try your applications
here. Its end discards those writes, and the standby is as it was. The source notices
nothing, and neither step needs it.`,
		RunE: cmdline.NeedsCommand,
	}
	begin := drillStep(c, &cobra.Command{
		Use:   "begin NAME",
		Short: "Let topics take writes until the drill ends",
		Long: `Ends the copy of the topics as a fail-over does, and lets them take writes. They keep all
their records and settings meanwhile. New topics and ACLs still follow, and
"gracchus mirror describe" still shows the lag.`,
		Example: "  gracchus mirror drill begin main --topics 'orders.*'",
	}, beginDrill)
	end := drillStep(c, &cobra.Command{
		Use:   "end NAME",
		Short: "Discard what the drill has written, and follow again",
		Long: `Deletes the records of the drill, and lets the topics follow again. The groups of the
source get its offsets again, and other groups are set back to where the drill began.
First stop the applications: the groups must have no members. All replicas must run.`,
		Example: "  gracchus mirror drill end main --yes",
	}, endDrill)
	drill.AddCommand(begin, end)
	return drill
}

// drillAction carries out "drill begin" or "drill end". The Mirror that it gets lists only the topics that --topics selects.
type drillAction func(context.Context, *cobra.Command, *mirrors.Drill, *mirrors.Mirror) error

// drillStep completes the definition of "drill begin" or "drill end": it adds the flag --topics, and the code that finds the mirror
// and calls carryOut.
func drillStep(c *connect.Flags, command *cobra.Command, carryOut drillAction) *cobra.Command {
	const usage = "take only the topics that match this `pattern` (default all)"
	run := func(ctx context.Context, cmd *cobra.Command, shared mirrors.Command, pattern *mirrorconfig.Pattern) error {
		d := &mirrors.Drill{Command: shared, Topics: pattern}
		m, err := d.Find(ctx)
		if err != nil {
			return err
		}
		if pattern != nil && len(m.Topics) == 0 {
			return errNoTopicMatches(cmd, m)
		}
		return carryOut(ctx, cmd, d, m)
	}
	return onTopics(c, command, usage, run)
}

func beginDrill(ctx context.Context, cmd *cobra.Command, d *mirrors.Drill, m *mirrors.Mirror) error {
	if ending := m.Names(mirrorconfig.DrillEnding); len(ending) > 0 {
		return fmt.Errorf("the last drill of these topics has not ended: %s; first repeat gracchus mirror drill end %s",
			text.List(ending, maxListedNames), m.Name)
	}
	// Include the topics that are in the drill already, so that an interrupted command can be repeated.
	topics := m.Names(mirrorconfig.Following, mirrorconfig.DrillStarting, mirrorconfig.Drill)
	if len(topics) == 0 {
		return fmt.Errorf("a drill needs topics that follow; gracchus mirror describe %s shows the states", m.Name)
	}
	for _, t := range m.Topics {
		if t.State != mirrorconfig.Following && !t.State.InDrill() {
			warn(cmd, fmt.Sprintf("%s is %s, so it is no part of the drill, and keeps what is written to it", t.Name, t.State))
		}
	}
	warn(cmd, m.NotFollowingExcept().Lines()...)
	warn(cmd, m.StreamsNotes()...)
	if err := cmdline.Confirm(cmd, "Begin a drill of %s? They copy nothing until it ends.", text.List(topics, maxListedNames)); err != nil {
		return err
	}
	begun, err := d.Begin(ctx, topics)
	if err != nil {
		return failure(cmd, "the drill has not begun in all topics, so repeat the command", err)
	}
	say(cmd, "began a drill of %s", topicList(begun))
	sayAborted(cmd, begun)
	return nil
}

// endDrill discards the drill, and waits until the topics follow again. If there is no drill and no topic is promoted, it only
// waits, so that an interrupted command can be repeated.
func endDrill(ctx context.Context, cmd *cobra.Command, d *mirrors.Drill, m *mirrors.Mirror) error {
	topics := m.NamesIf(mirrorconfig.State.InDrill)
	promoted := m.Names(mirrorconfig.Promoted)
	switch {
	case len(topics) > 0:
		if err := discardDrill(ctx, cmd, d, topics); err != nil {
			return err
		}
	case len(promoted) > 0:
		return fmt.Errorf("no drill is under way, but these topics are promoted: %s; gracchus mirror follow --discard makes them follow again",
			text.List(promoted, maxListedNames))
	default:
		say(cmd, "no drill is under way")
		topics = m.Names(mirrorconfig.Following)
	}
	after, err := d.AwaitCopy(ctx, topics)
	if err != nil {
		warn(cmd, "the drill has ended, but the copy has not begun again yet: "+err.Error())
		return nil // ending the drill has succeeded, and only the wait has failed
	}
	// An obstacle that needs an operator (Lasting) is an error. The others pass by themselves, and are only warnings.
	obstacles := after.NotFollowingExcept()
	if err := obstacles.Lasting().Err(); err != nil {
		return failure(cmd, "the drill has ended, but not all topics follow", err)
	}
	warn(cmd, obstacles.Lines()...)
	say(cmd, "mirror %s copies %s: %s", m.Name, text.Count(len(topics), "topic"), text.List(topics, maxListedNames))
	return nil
}

// discardDrill asks for confirmation, deletes the records of the drill, and lets its topics follow the source again.
func discardDrill(ctx context.Context, cmd *cobra.Command, d *mirrors.Drill, topics []string) error {
	m, err := d.AwaitBegun(ctx, topics) // the records to discard are known only once the drill has fully begun
	if err != nil {
		return failure(cmd, "nothing has changed", err)
	}
	written := m.WrittenInDrill()
	// If no topic is in the state Drill any more, an earlier command has begun to end the drill. Do not ask the user again then.
	if len(m.Names(mirrorconfig.Drill)) > 0 {
		if err := cmdline.Agree(cmd, "The drill has written %s to %s. Delete all its records for good?",
			amount(written), topicList(m)); err != nil {
			return err
		}
	}
	if err := d.CheckGroups(ctx, m); err != nil {
		return failure(cmd, "nothing has changed", err)
	}
	if err := d.End(ctx, topics); err != nil {
		return failure(cmd, "the drill has not ended, so repeat the command", err)
	}
	say(cmd, "discarded %s", amount(written))
	say(cmd, "restored the offsets of the source's groups")
	sayRewound(cmd, d.Rewound())
	warn(cmd, m.DrilledStateNote()...)
	return nil
}
