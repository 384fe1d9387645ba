package mirrors

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file ends a drill: it truncates the logs to where the copied records end (Topic.CopyEnds), restores the groups' offsets, and
// lets the topics follow again.

// CheckGroups returns an error while a group that reads the drill's topics has members. The end of the drill lowers the groups'
// offsets, which is not possible for such a group.
func (d *Drill) CheckGroups(ctx context.Context, m *Mirror) error {
	return d.rewindGroups(ctx, m.endsBeforeDrill(), checkOnly)
}

// End ends the drill in four steps:
//
//  1. It sets the topics to DrillEnding, so that their leaders refuse writes and truncate their logs.
//  2. It waits for the leaders, and restores the groups' offsets (RestoreAfterTruncation).
//  3. It waits until the follower replicas have truncated too.
//  4. It lets the topics follow again.
func (d *Drill) End(ctx context.Context, topics []string) error {
	err := Poll(ctx, After(d.Patience), func() error {
		now, err := Find(ctx, d.Client, d.Mirror) // another command may have ended the drill
		if err != nil {
			return err
		}
		stillInDrill := now.keepOnly(topics).NamesIf(mirrorconfig.State.InDrill)
		return alterAllOrNone(ctx, d.Client, stillInDrill, toState(mirrorconfig.DrillEnding))
	})
	if err != nil {
		return err
	}
	if err := d.RestoreAfterTruncation(ctx, topics); err != nil {
		return err
	}
	m, err := d.awaitTruncation(ctx, topics, mirrorconfig.DrillEnding)
	if err != nil {
		return err
	}
	return d.resumeFrom(ctx, mirrorconfig.DrillEnding, m.Names())
}

// RestoreAfterTruncation is the second step of End. It waits until the leaders have truncated the drill's records, and gives the
// groups their offsets from before the drill. After that, a fail-over is safe. The follower replicas may truncate later: they
// recognize the drill's records by the leader epoch.
func (d *Drill) RestoreAfterTruncation(ctx context.Context, topics []string) error {
	m, err := d.await(ctx, topics, Topic.leadersNotTruncated)
	if err != nil {
		return err
	}
	if err := pollWhileProgress(ctx, d.Patience, func() error { return d.restoreGroups(ctx) }); err != nil {
		return err
	}
	// Offsets that were not copied from the source may still be above the end of a truncated log. Lower them to that end.
	return d.rewindGroups(ctx, m.endsBeforeDrill(), lowerOffsets)
}

// leadersNotTruncated returns the partitions of a topic in DrillEnding whose leaders may still have records of the drill. It cannot
// go by the partition state Discarded, because a leader reports that only when the follower replicas have truncated too.
func (t Topic) leadersNotTruncated() (all Obstacles) {
	if t.State != mirrorconfig.DrillEnding {
		return nil
	}
	for i, p := range t.Partitions {
		// HasFork shows that the leader has seen DrillEnding, and has read the fork. The flag stays set after the truncation. A
		// leader without it might still take writes.
		knowsWhereToTruncate := p.HasFork
		truncationIsPending := p.AwaitsEpoch // the leader will truncate when it gets its next leader epoch
		isBackAtCopyEnd := i < len(t.CopyEnds) && p.End <= t.CopyEnds[i]
		hasTruncated := knowsWhereToTruncate && !truncationIsPending && isBackAtCopyEnd
		if !hasTruncated {
			all.addState(t.partitionName(i), p.State, p.Reason)
		}
	}
	return all
}

// restoreGroups makes all coordinators reset each group to the offsets that the mirror had copied from the source. It returns
// nil if all have done so.
func (d *Drill) restoreGroups(ctx context.Context) error {
	// A broker restores its groups when it is asked for this report. The response says what the broker has restored.
	// It has the type Round, like the report on a periodic comparison with the source.
	reports, _, err := ask[mirrorstatus.Round](ctx, d.Client, mirrorstatus.RestorePrefix+d.Mirror)
	if err != nil {
		return err
	}
	metadata, err := admin.Metadata(ctx, d.Client, protocol.ConsumerOffsetsTopic)
	if err != nil {
		return err
	}
	return notRestored(reports, metadata).Err()
}

// notRestored returns the brokers' errors from a restore, and the partitions of __consumer_offsets that no broker has
// restored. offsets is the metadata of that topic. A broker that has not responded
// matters only if it leads such a partition.
func notRestored(reports []admin.Reported[mirrorstatus.Round], offsets *kmsg.MetadataResponse) (waiting Obstacles) {
	restored := map[int32]bool{} // by partition
	causes := map[int32]string{} // by broker: why the request has failed (r.Err), or the error that the broker reports
	for _, r := range reports {
		causes[r.Broker] = r.Report.Error
		if r.Err != nil {
			causes[r.Broker] = r.Err.Error()
		}
		if r.Report.RestoreError != "" { // the broker has tried, but could not restore one of its partitions
			waiting.add(fmt.Sprintf("broker %d", r.Broker), "%s", r.Report.RestoreError)
		}
		for _, partition := range r.Report.Restored {
			restored[partition] = true
		}
	}
	for _, t := range offsets.Topics {
		for _, p := range t.Partitions {
			if restored[p.Partition] {
				continue
			}
			reason := "its coordinator has not restored the offsets of its groups yet"
			if cause := causes[p.Leader]; cause != "" {
				reason = fmt.Sprintf("its coordinator, broker %d, has not restored the offsets of its groups: %s", p.Leader, cause)
			}
			waiting.add(fmt.Sprintf("%s-%d", protocol.ConsumerOffsetsTopic, p.Partition), "%s", reason)
		}
	}
	return waiting
}

// AwaitCopy waits, after End, until the leaders have reached the source again, or have failed to.
func (d *Drill) AwaitCopy(ctx context.Context, topics []string) (*Mirror, error) {
	// Write an unchanged setting, so that the brokers reload the topics' settings. If the last change of the settings was
	// interrupted, the brokers could have missed it.
	err := Poll(ctx, After(d.Patience), func() error {
		return alterTopics(ctx, d.Client, topics, setting(mirrorconfig.TopicMirror, d.Mirror))
	})
	if err != nil {
		return nil, err
	}
	return d.await(ctx, topics, Topic.leadersNotResumed)
}

func (t Topic) leadersNotResumed() (all Obstacles) {
	for i, p := range t.Partitions {
		stillInDrill := p.State == mirrorstatus.Discarding || p.State == mirrorstatus.Discarded
		notComparedWithSource := p.State == mirrorstatus.Starting
		if stillInDrill || notComparedWithSource {
			all.addState(t.partitionName(i), p.State, p.Reason)
		}
	}
	return all
}
