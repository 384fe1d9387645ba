package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// groupJob copies one consumer group, streams group or queue in one round. It compares each offset at the source with the one here,
// to decide whether to commit it. Either way, the coordinator here stores the source's offset for the next round. g.copies has the
// offsets that earlier rounds have stored.
type groupJob struct {
	mirrorstatus.Group // the report that the round fills in; has the exported fields, such as Error, Behind and MembersHere
	localGroup         // reads and changes the group here; its field local has the group's status in this cluster

	sourceOffsets     offsets
	sourceSettings    source.Settings // of a queue or a streams group
	isUnlisted        bool            // the source does not list the group, but has settings under its name
	comparedLastRound bool            // this broker compared all the group's offsets in the previous round
	inDrill           bool            // one of the group's topics is in a drill

	isStreamsGroup bool  // at the source
	topologyErr    error // why the topics of a streams group (StreamsTopics) are unknown
}

// copyOffsetsAndSettings runs the job. reports has the state and the log offsets of each partition that is being copied.
// For each partition in a drill, endsBeforeDrill has the offset at which the copied records end.
func (g *groupJob) copyOffsetsAndSettings(ctx context.Context, reports leaderReports, endsBeforeDrill logEnds) error {
	topics := g.allTopics()
	topicsAreUnknown := g.isQueueWithoutSourceOffsets()
	mayConcernMirror := topicsAreUnknown || slices.ContainsFunc(topics, g.topics.isInMirror)
	if !mayConcernMirror {
		return nil
	}
	if g.hasOtherType() { // the name belongs to a share group in only one of the clusters
		if g.hasAnythingToCopy() {
			return errOtherType
		}
		return nil // nothing would be copied, so the different types do no harm
	}
	g.inDrill = slices.ContainsFunc(topics, func(topic string) bool { return g.topics.state(topic).InDrill() })

	offsetsHere, err := g.offsetsHere(ctx)
	if err != nil {
		return err
	}
	anyCompared, err := g.copyOffsets(ctx, offsetsHere, reports, endsBeforeDrill)
	if err != nil {
		return err
	}

	switch {
	case g.topologyErr != nil:
		return fmt.Errorf("its topics are unknown: %w", g.topologyErr)
	case !g.hasAnythingToCopy():
		return nil
	case g.isStreamsGroup:
		return g.followStreamsSettings(ctx)
	case g.isQueueAtSource:
		g.Unstarted = g.skipsRecords(offsetsHere, reports)
		// If the queue has no workers at the source, they may have moved here, and it must then keep its settings. A higher offset
		// here would show that. So if the topics lag too far to compare any offsets, the settings wait for a later round.
		topicsLag := len(g.Behind) > 0
		if topicsLag && !anyCompared && !g.MembersAtSource {
			return nil
		}
		return g.followQueueSettings(ctx)
	}
	return nil // of a consumer group, only the offsets are copied
}

// copyOffsets stores the source's offsets at the coordinator, and commits those that should replace the offsets here. It reports
// whether any offset has been compared, in this round or an earlier one.
func (g *groupJob) copyOffsets(
	ctx context.Context, offsetsHere offsets, reports leaderReports, endsBeforeDrill logEnds,
) (anyCompared bool, _ error) {
	changes := g.copiedTopicChanges(offsetsHere, reports)
	changes = append(changes, g.writableTopicChanges(offsetsHere, endsBeforeDrill)...)
	err := g.write(ctx, changes)
	if errors.Is(err, kerr.NonEmptyGroup) {
		// A member has just joined the group here, so no offset can be committed. Plan again with that knowledge.
		g.MembersHere = true
		g.copies = nil // what the coordinator had stored is outdated, because the failed write may have changed a part of it
		err = g.write(ctx, g.copiedTopicChanges(offsetsHere, reports))
	}
	comparedNow := len(changes) > 0 // each compared offset yields a change, even if nothing is committed
	comparedEarlier := len(g.copies) > 0
	return comparedNow || comparedEarlier, err
}

func (g *groupJob) sourceTopics() (topics []string) {
	for tp := range g.sourceOffsets {
		topics = append(topics, tp.Topic)
	}
	return lists.Distinct(topics)
}

// allTopics returns the topics in which the group has offsets in either cluster. It leaves out topics that do not exist here.
func (g *groupJob) allTopics() []string {
	return g.cfg.existing(slices.Concat(g.sourceTopics(), g.topicsHere()))
}

// isQueueWithoutSourceOffsets reports whether the group is a queue that has no start offsets at the source. Its topics are
// then unknown.
func (g *groupJob) isQueueWithoutSourceOffsets() bool {
	return g.isQueueAtSource && len(g.sourceOffsets) == 0 && g.Error == ""
}

// hasAnythingToCopy reports whether the mirror copies any offsets or settings of the group, or will do so after a drill.
func (g *groupJob) hasAnythingToCopy() bool {
	followsOrIsInDrill := func(topic string) bool {
		state := g.topics.state(topic)
		return state == mirrorconfig.Following || state.InDrill()
	}
	return g.isQueueWithoutSourceOffsets() || g.internalTopicFollows() || slices.ContainsFunc(g.sourceTopics(), followsOrIsInDrill)
}

// skipsRecords reports whether the queue's first worker here would skip records. That happens if a partition has records,
// neither cluster has a start offset for it, and the queue does not start at the earliest offset.
func (g *groupJob) skipsRecords(offsetsHere offsets, reports leaderReports) bool {
	if g.sourceSettings.Values[groupconfig.AutoOffsetReset] == "earliest" {
		return false
	}
	for tp, atSource := range g.sourceOffsets {
		noStartOffset := atSource.Offset < 0 && offsetOf(offsetsHere, tp).Offset < 0
		if noStartOffset && reports[tp].End > reports[tp].Start {
			return true
		}
	}
	return false
}
