package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file has what streams groups need besides their offsets: the topics of their topologies, and their settings.
//
// The "internal topics" of a streams group are its changelog and repartition topics, which the application itself writes.

// readStreams reads the source's topologies and settings of the streams groups that use topics of the mirror.
func (s *groupSync) readStreams(ctx context.Context, m *mirrorconfig.Mirror, groups []*groupJob) error {
	var related []*groupJob
	var names []string
	for _, g := range groups {
		if g.isStreamsGroup && g.internalTopicsMightFollow(m) {
			related = append(related, g)
			names = append(names, g.Name)
		}
	}
	if len(related) == 0 {
		return nil
	}
	topologies := s.client.Topologies(ctx, names)
	settings := s.client.StreamsSettings(ctx, names)
	var topics []string
	for _, t := range topologies {
		topics = slices.AppendSeq(topics, maps.Keys(t.Topics))
	}
	// describeStreams needs the mirror states of those topics that exist in this cluster.
	if err := s.topics.load(ctx, s.cfg.existing(topics)); err != nil {
		return err
	}
	for _, g := range related {
		topology := topologies[g.Name]
		g.StreamsTopics = s.topics.describeStreams(m, topology)
		g.topologyErr = topology.Err
		g.sourceSettings = settings[g.Name]
	}
	return nil
}

// internalTopicsMightFollow reports whether the internal topics of a streams group might follow, before its topology is known.
func (g *groupJob) internalTopicsMightFollow(m *mirrorconfig.Mirror) bool {
	if g.hasAnythingToCopy() { // the group reads a topic that follows
		return true
	}
	// If an operator has promoted only the group's input topics, its internal topics may still follow. If the operator has
	// promoted all topics of the mirror together, none follows. The pattern m.Topics tells these cases apart, because promoting
	// all topics clears it.
	selectsTopics := m.Topics != (mirrorconfig.Pattern{})
	isOrBecomesPromoted := func(topic string) bool { return g.topics.state(topic).IsSwitched() }
	return selectsTopics && slices.ContainsFunc(g.sourceTopics(), isOrBecomesPromoted)
}

// describeStreams returns the mirror state of each topic of a topology, sorted by name.
func (t *groupTopics) describeStreams(m *mirrorconfig.Mirror, topology source.Topology) (all []mirrorstatus.StreamsTopic) {
	for _, name := range slices.Sorted(maps.Keys(topology.Topics)) {
		state := t.byName[name].state

		isOrWasCopied := state.IsCopy() || state == mirrorconfig.Promoted // a mirror copies the topic now, or did so earlier
		all = append(all, mirrorstatus.StreamsTopic{
			Name:    name,
			Role:    topology.Topics[name],
			State:   string(state),
			LeftOut: !isOrWasCopied && !m.Topics.MatchesTopic(name), // the topic was not copied, and will not be
		})
	}
	return all
}

// internalTopicFollows reports whether an internal topic of a streams group follows. The application then cannot be running in this
// cluster, because it could not write to that topic.
func (g *groupJob) internalTopicFollows() bool {
	return slices.ContainsFunc(g.StreamsTopics, func(t mirrorstatus.StreamsTopic) bool {
		// ExpectsSource is true if the topic follows, or is being truncated in order to follow again.
		return t.IsInternal() && mirrorconfig.State(t.State).ExpectsSource()
	})
}

// followStreamsSettings gives a streams group the source's settings, unless the application has begun to run in this cluster.
// A value that this cluster refuses causes only a warning, because none of these settings changes an application's results.
func (g *groupJob) followStreamsSettings(ctx context.Context) error {
	if g.settingsAreDenied() {
		g.Warning = "its settings do not follow: " + g.sourceSettings.Err.Error()
		return nil
	}
	if g.sourceSettings.Err != nil {
		return fmt.Errorf("its settings do not follow: %w", g.sourceSettings.Err)
	}
	if unknown := g.sourceSettings.Unknown; len(unknown) > 0 {
		const listed = 10
		g.Warning = "these brokers do not know its settings " + text.List(unknown, listed) + ", so those do not follow"
	}
	isPromotedInternalTopic := func(t mirrorstatus.StreamsTopic) bool {
		state := mirrorconfig.State(t.State)
		return t.IsInternal() && (state == mirrorconfig.Promoted || state == mirrorconfig.Drill)
	}
	mayRunHere := g.inDrill ||
		g.MembersHere ||
		g.Ahead ||
		slices.ContainsFunc(g.StreamsTopics, isPromotedInternalTopic)
	if mayRunHere {
		return nil
	}
	err := g.copyStreamsSettings(ctx)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("not all of its settings follow: %w", err)
	if needsOperator(err) { // a retry would not help, as with a refused value
		g.Warning = err.Error()
		return nil
	}
	return err
}

// copyStreamsSettings changes the group's settings that differ from the source's. It borrows its time limit, queueTimeout, from
// the code for share groups.
func (g *groupJob) copyStreamsSettings(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	changes, err := g.settingChanges(ctx, g.sourceSettings.Values)
	if err != nil {
		return err
	}
	if len(changes) == 0 {
		return nil
	}
	return g.alterSettings(ctx, changes)
}
