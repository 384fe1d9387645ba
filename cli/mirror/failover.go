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

func failoverCommand(c *connect.Flags) *cobra.Command {
	var keepDrill bool
	failover := switchCommand(c, &cobra.Command{
		Use:   "failover NAME",
		Short: "Switch to this cluster without the source",
		Long: `Makes the topics of a mirror take writes here, and never waits for the source. It also
switches partitions that have stopped following. It aborts the open transactions.

Records that were not copied are lost. A transaction over several partitions can come
over in part. The offsets of groups are some seconds old, so consumers get some records
again. If the source still works, use "gracchus mirror promote". For a test, use
"gracchus mirror drill".`,
		Example: "  gracchus mirror failover main --yes",
	}, func(ctx context.Context, cmd *cobra.Command, s *mirrors.Switch, before *mirrors.Mirror) error {
		s.KeepDrill = keepDrill
		return runFailover(ctx, cmd, s, before)
	})
	failover.Flags().BoolVar(&keepDrill, "keep-drill-records", false,
		"also switch the topics in a drill, with the records and offsets of that drill")
	return failover
}

// runFailover carries out the fail-over. before describes the selected topics as they were when the command began.
func runFailover(ctx context.Context, cmd *cobra.Command, s *mirrors.Switch, before *mirrors.Mirror) error {
	if names := before.Names(mirrorconfig.Drill); len(names) > 0 && !s.KeepDrill {
		return fmt.Errorf("these topics are in a drill: %s; first discard its records with gracchus mirror drill end %s, "+
			"which needs no source, "+
			"or keep them with --keep-drill-records", text.List(names, maxListedNames), before.Name)
	}
	sayExpectedLosses(cmd, before)
	// Unlike cmdline.Confirm, Agree fails without a terminal, unless --yes is given.
	if err := cmdline.Agree(cmd, "Records that were not copied will be lost. Switch %s?", topicList(before)); err != nil {
		return err
	}
	// "mirror drill end" may have begun without completing. Before the topics take real writes, wait until the leaders have truncated
	// the drill's records, and restore the groups' offsets from before the drill.
	if ending := before.Names(mirrorconfig.DrillEnding); len(ending) > 0 && !s.KeepDrill {
		drill := mirrors.Drill{Command: s.Command}
		if err := drill.RestoreAfterTruncation(ctx, ending); err != nil {
			return failure(cmd, "no topic is switched, because a drill is not undone yet (--keep-drill-records accepts that)", err)
		}
		warn(cmd, "a replica that is away now will set the records of the drill aside, and doctor will name those files; "+
			"delete them, and do not produce them again")
	}
	if err := s.EndACLs(ctx); err != nil {
		return err
	}
	if err := s.EndSearch(ctx); err != nil { // stops looking for new topics at the source, if all topics are switched
		return err
	}
	everyTopic := func(string) bool { return true }
	after, err := stopCopy(ctx, cmd, s, everyTopic)
	if err != nil {
		return err
	}
	sayAborted(cmd, after)
	return nil
}

// sayExpectedLosses prints each topic's lag, and warns of the groups and records that do not come over completely.
func sayExpectedLosses(cmd *cobra.Command, before *mirrors.Mirror) {
	for _, t := range before.Topics {
		if t.State.ExpectsSource() || t.State.InDrill() { // the copying has not ended, so the topic can have a lag
			say(cmd, "%s: %s", t.Name, lastLag(t))
		}
	}
	warn(cmd, before.AheadNote()...)    // groups whose offsets are higher here than at the source
	warn(cmd, before.BacklogNotes()...) // queues that may skip their backlog

	notCopying := before.NotFollowingExcept()
	warn(cmd, notCopying.Lines()...)
	warn(cmd, before.DeletedBeforeCopy().Lines()...)
	warn(cmd, before.GroupProblems().Lines()...)
}

// lastLag says what a fail-over is known to lose of a topic.
func lastLag(t mirrors.Topic) string {
	var records, ms int64
	for _, p := range t.Partitions {
		if p.State.NeedsOperator() || t.State.IsDiscarding() {
			return "the lag is unknown, because the copy has stopped"
		}
		if p.Lag() < 0 {
			return "the lag is unknown, because a leader here has not heard from the source"
		}
		records += p.Lag()
		ms = max(ms, p.LagMS)
	}
	return fmt.Sprintf("the last known lag is %s, and %s", text.Count(records, "record"), text.Count(ms/1000, "second"))
}

// sayAborted lists the transactions that were open in the copy, and that the fail-over has aborted.
func sayAborted(cmd *cobra.Command, m *mirrors.Mirror) {
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			for _, aborted := range p.Aborted {
				say(cmd, "%s-%d: aborted the transaction of producer %d from offset %d",
					t.Name, p.Partition, aborted.ProducerID, aborted.FirstOffset)
			}
		}
	}
}
