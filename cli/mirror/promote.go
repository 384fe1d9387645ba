package mirror

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// promotion is one run of "mirror promote".
type promotion struct {
	still, wait time.Duration
	fence       fenceFlag
}

func promoteCommand(c *connect.Flags) *cobra.Command {
	p := &promotion{}
	promote := switchCommand(c, &cobra.Command{
		Use:   "promote NAME",
		Short: "Switch to this cluster without losing a record",
		Long: `Makes the topics of a mirror take writes here. First stop their consumers at the source.
Also stop their producers, or use --fence. With --fence, the command makes the source's
topics refuse producers as soon as the lag is small. If the source is Gracchus, it changes
the state of the topics for that. If the source is Kafka, it adds an ACL that denies Write.

The command waits until the source has got no record for --still, no transaction is open,
and this cluster has all records, settings and offsets of groups. After --wait it gives
up and removes its fence, and the topics still follow. After the switch it looks at the
source again. It exits with 0 only if this cluster has every record that the source has
in those topics.`,
		Example: `  gracchus mirror promote old --fence old-admin.properties
  gracchus mirror promote old --topics 'orders.*' --still 30s`,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if p.wait <= p.still {
				return exit.Usagef("--wait must be longer than --still, which is %s", p.still)
			}
			return p.fence.load(cmd)
		},
	}, p.run)
	promote.Flags().StringVar(&p.fence.file, "fence", "",
		"make the source's topics refuse producers; this `file` has the client properties for connecting to the source")
	promote.Flags().DurationVar(&p.still, "still", 10*time.Second, "the source must get no record for this `span`")
	promote.Flags().DurationVar(&p.wait, "wait", 5*time.Minute, "give up after this `span`")
	return promote
}

// run carries out the promotion. before describes the selected topics as they were when the command began.
func (p *promotion) run(ctx context.Context, cmd *cobra.Command, s *mirrors.Switch, before *mirrors.Mirror) error {
	defer p.fence.close()
	// A topic in a drill is not copied until an operator ends the drill. Waiting would be useless.
	if err := before.DrillObstacles().Lasting().Err(); err != nil {
		return failure(cmd, "nothing has changed", err)
	}
	if err := p.fence.prepare(ctx, cmd, s, before); err != nil {
		return err
	}
	if err := cmdline.Confirm(cmd, "Promote %s? The copy then ends.", topicList(before)); err != nil {
		return err
	}
	caughtUpMirror, err := awaitComplete(ctx, cmd, s, before, p.still, p.wait)
	if err != nil {
		return failure(cmd, "this command has switched no topic", err)
	}
	warnBeforePromotion(cmd, caughtUpMirror)
	return finishPromotion(ctx, cmd, s, before, caughtUpMirror)
}

// finishPromotion stops copying the topics in caughtUpMirror, and checks the result.
func finishPromotion(ctx context.Context, cmd *cobra.Command, s *mirrors.Switch, before, caughtUpMirror *mirrors.Mirror) error {
	if err := s.EndACLs(ctx); err != nil {
		return failure(cmd, repeatSwitch, err)
	}
	if _, err := stopCopy(ctx, cmd, s, caughtUpMirror.Has); err != nil {
		return err
	}
	if err := s.Verify(ctx, before); err != nil { // checks that the source has no records that this cluster lacks
		return exit.With(exit.Failed,
			failure(cmd, "the promoted topics take writes, but this cluster may lack records (gracchus mirror failover accepts that)", err))
	}
	if err := s.EndSearch(ctx); err != nil { // stops looking for new topics at the source, if all topics are switched
		return err
	}
	if s.Fence == nil {
		return nil
	}
	// The source is fenced. If an ACL denies writes here too, neither cluster takes them.
	return s.CheckNotDenied(ctx, caughtUpMirror)
}

// warnBeforePromotion warns of the groups and records that do not come over completely.
func warnBeforePromotion(cmd *cobra.Command, m *mirrors.Mirror) {
	pattern, hasPattern := m.Settings[mirrorconfig.Groups]
	copiesGroups := !hasPattern || pattern != "" // only an empty pattern turns the copying of groups off
	if copiesGroups && m.GroupsListed == 0 {
		warn(cmd, noGroups)
	}
	hasMembersAtSource := func(g mirrorstatus.Group) bool { return g.MembersAtSource }
	hasMembersHere := func(g mirrorstatus.Group) bool { return g.MembersHere }
	warn(cmd, m.GroupNote("these groups still have members at the source, whose later commits are not copied", hasMembersAtSource)...)
	warn(cmd, m.GroupNote("these groups have members here, and keep their own offsets", hasMembersHere)...)
	warn(cmd, m.AheadNote()...) // groups whose offsets are higher here than at the source
	warn(cmd, m.BacklogNotes()...)
	warn(cmd, m.GroupProblems().Lines()...)
	warn(cmd, m.NotFollowingExcept().Lines()...)
	warn(cmd, m.DeletedBeforeCopy().Lines()...)
	warn(cmd, m.Expired().Lines()...) // records that retention has deleted only here
}
