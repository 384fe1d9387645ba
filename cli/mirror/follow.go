package mirror

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The plan of "mirror follow" lists the topics that do not follow yet as Writable or Fenced. The writable ones that this mirror
// had copied until a switch are also listed as Promoted.

func followCommand(c *connect.Flags) *cobra.Command {
	var discard bool
	follow := onTopics(c, &cobra.Command{
		Use:   "follow NAME",
		Short: "Make existing or diverged topics follow: the way back after a switch",
		Long: `Closes topics of this cluster, and lets them follow the source from where both logs are
equal. They must have the source's topic ids, as they do after a switch. In the old
cluster, first run "gracchus mirror create".

After a fail-over, this cluster can have records that the source lacks. The command then
shows their offsets and exits with 1, so that you can save them. --discard deletes them,
and sets groups back to the fork. That needs all replicas, and groups without members.

If a switch has paused the copy of ACLs, the command turns it on again as soon as no topic
of the source is promoted here. It lists the ACLs that this would remove, and asks.`,
		Example: `  gracchus mirror follow new
  gracchus mirror follow new --topics orders --discard`,
	}, "take the topics that match this `pattern` (default all of the mirror)",
		func(ctx context.Context, cmd *cobra.Command, base mirrors.Command, pattern *mirrorconfig.Pattern) error {
			return following{cmd, &mirrors.Follow{Command: base, Topics: pattern, Discard: discard}}.run(ctx)
		})
	follow.Flags().BoolVar(&discard, "discard", false, "delete the records that only this cluster has")
	return follow
}

// following is one run of "mirror follow".
type following struct {
	cmd *cobra.Command
	*mirrors.Follow
}

// run plans the change, asks the user, and closes the topics. It then waits until the brokers have compared their logs with the
// source's, and deals with the forks.
func (f following) run(ctx context.Context) error {
	plan, err := f.Plan(ctx)
	if err != nil {
		return err
	}
	if !plan.Searches { // after a switch of all topics, the mirror no longer searches the source for new topics to copy
		warn(f.cmd, mirrors.SearchEndedMessage)
	}
	if err := f.checkAndAsk(plan); err != nil {
		return err
	}
	if err := f.Begin(ctx, plan); err != nil {
		return err
	}
	m, forks, err := f.Compare(ctx, plan.Names())
	if err == nil {
		m, forks, err = f.resolveForks(ctx, m, forks)
	}
	if err != nil {
		return failure(f.cmd, "the topics are closed, but not all follow yet, so repeat the command", err)
	}
	f.resumeACLs(ctx, m, plan)
	obstacles := append(plan.Refused, m.Unresolved(forks)...)
	if err := obstacles.Err(); err != nil {
		return failure(f.cmd, "not all topics follow", err)
	}
	say(f.cmd, "mirror %s copies %s: %s", m.Name, text.Count(len(m.Topics), "topic"), text.List(m.Names(), maxListedNames))
	return nil
}

// checkAndAsk asks the user before the command closes topics that take writes, or deletes records. It fails without a question if
// no topic can follow, or if it is unclear which topics the user means.
func (f following) checkAndAsk(plan *mirrors.FollowPlan) error {
	arePartlyPromoted := len(plan.Promoted) > 0 && len(plan.Promoted) < len(plan.Names())
	switch {
	case len(plan.Names()) == 0 && len(plan.Refused) > 0:
		return failure(f.cmd, "nothing has changed", plan.Refused)
	case len(plan.Names()) == 0:
		return exit.Errorf(exit.NotFound, "no topic matches that both clusters have; the pattern is a regular expression for the whole name")
	case f.Topics == nil && arePartlyPromoted:
		return exit.Usagef("only some topics of mirror %s are promoted and take writes here: %s; say with --topics which are to follow",
			f.Mirror, text.List(plan.Promoted, maxListedNames))
	}
	warn(f.cmd, plan.Warnings.Lines()...)
	notFollowingYet := text.List(slices.Concat(plan.Writable, plan.Fenced), maxListedNames)
	question := "These topics will follow the source, and refuse producers here: " + notFollowingYet + "."
	// A topic that follows drops its records below the source's log start offset, unless the mirror has its own retention.
	// plan.Trims has the ranges of offsets that would be dropped.
	for _, trim := range plan.Trims {
		say(f.cmd, "%s: the offsets %d to %d will be deleted, because the source's log starts after them",
			trim.TopicPartition, trim.Offset, trim.End-1)
	}
	if len(plan.Trims) > 0 {
		question += " That deletes " + amount(plan.Trims) + "."
	} else if len(plan.Writable) == 0 {
		return nil // no record is deleted, and no producer is stopped
	}
	return cmdline.Agree(f.cmd, "%s Go on?", question)
}

// amount describes the size of ranges of offsets, such as "12 offsets in 2 partitions".
func amount(ranges []mirrors.OffsetRange) string {
	var offsets int64
	for _, r := range ranges {
		offsets += r.End - r.Offset - r.InGaps
	}
	return text.Count(offsets, "offset") + " in " + text.Count(len(ranges), "partition")
}
