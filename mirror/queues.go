package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
)

// This file copies the settings of a queue, once in each round. A queue "has moved here" if its workers now use this cluster. The
// source's settings must then not overwrite its own.

var (
	errOtherTopics      = errors.New("it also reads topics outside of the mirror here")
	errOtherLetterTopic = errors.New("its dead letter topic is no topic of the mirror here; " +
		"if it is the right one, set it with gracchus group config")
)

// followQueueSettings copies the settings, and decides which problems are errors and which are only warnings.
func (g *groupJob) followQueueSettings(ctx context.Context) error {
	// If the source's ACLs hide the settings from the mirror, only warn. storeAndApplySettings returns any other error in reading
	// them.
	if g.settingsAreDenied() {
		g.Warning = "its settings do not follow: " + g.sourceSettings.Err.Error()
		return nil
	}
	deadLetterTopic := strings.TrimSpace(g.sourceSettings.Values[groupconfig.DeadLetterTopic])
	// Without start offsets at the source, the queue's topics are unknown, so it may have nothing to do with the mirror.
	mayBeUnrelated := g.isQueueWithoutSourceOffsets()
	if deadLetterTopic != "" && !mayBeUnrelated {
		if !g.cfg.View.HasTopic(deadLetterTopic) {
			g.Warning = "its dead letter topic is missing here; let --topics of gracchus mirror create match it"
		}
	}
	err := g.storeAndApplySettings(ctx)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("not all of its settings follow: %w", err)
	if mayBeUnrelated && needsOperator(err) { // a permanent error is then only a warning
		g.Warning = err.Error()
		return nil
	}
	return err
}

// storeAndApplySettings stores the source's values at the coordinator, and gives them to the queue, except for those that
// settingsToKeep names. During a drill it only stores them, so that the end of the drill can apply them.
func (g *groupJob) storeAndApplySettings(ctx context.Context) error {
	if g.sourceSettings.Err != nil {
		return g.sourceSettings.Err
	}
	next := &group.CopiedSettings{Values: g.sourceSettings.Values}
	if !g.inDrill {
		next.Kept = g.settingsToKeep()
	}
	if !next.Equal(g.copiedSettings[g.topics.mirror]) {
		if err := g.cfg.Groups.WriteCopiedSettings(ctx, g.name, g.topics.mirror, next); err != nil {
			return err
		}
	}
	if g.inDrill {
		return nil
	}
	following := maps.Clone(next.Values)
	maps.DeleteFunc(following, func(name, _ string) bool { return slices.Contains(next.Kept, name) })
	return g.applyQueueSettings(ctx, following)
}

// settingsToKeep returns the names of the settings that keep their values here, because the queue has moved here. For
// example, a queue that was paused at the source for the move must not be paused here.
func (g *groupJob) settingsToKeep() []string {
	all := slices.Sorted(maps.Keys(g.sourceSettings.Values))
	lastStored := g.copiedSettings[g.topics.mirror] // what the last round has stored; nil at the first one
	// g.Ahead means that an offset is higher here than at the source, which is a sign that the queue has moved here.
	switch {
	case g.MembersHere:
		return all
	case g.MembersAtSource: // it still runs at the source
		return nil
	case lastStored == nil && g.Ahead: // it has moved here before the first round
		return all
	case lastStored == nil: // this is the first round, and nothing shows a move
		return nil
	}
	// The queue has no workers in either cluster. It keeps the same settings as in the last round, except for those that the
	// source has changed since.
	kept := slices.Clone(lastStored.Kept)
	mayHaveMovedUnseen := g.Ahead && len(kept) == 0 // the last round saw no move, but workers may have come and gone here since
	if mayHaveMovedUnseen {
		kept = all
	}
	changedAtSource := func(name string) bool { return lastStored.Values[name] != g.sourceSettings.Values[name] }
	return slices.DeleteFunc(kept, changedAtSource)
}

// needsOperator reports whether an error of applyQueueSettings is permanent, so that a retry would not help.
func needsOperator(err error) bool {
	lasting := []error{errOtherTopics, errOtherLetterTopic, kerr.InvalidConfig, kerr.InvalidRequest, kerr.PolicyViolation}
	return slices.ContainsFunc(lasting, func(target error) bool { return errors.Is(err, target) })
}

// applyQueueSettings gives the queue the source's settings. Just before the change it reads the states of the queue's topics again, and
// changes nothing if a mirrored topic takes writes here by now.
func (g *localGroup) applyQueueSettings(ctx context.Context, sourceValues map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	changes, err := g.settingChanges(ctx, sourceValues)
	if err != nil {
		return err
	}
	if len(changes) == 0 {
		return nil
	}
	const outsideOfMirror = mirrorconfig.NoState
	isMirroredAndWritable := func(s mirrorconfig.State) bool { return s != outsideOfMirror && s.TakesWrites() }
	states, err := g.freshTopicStates(ctx)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(states, isMirroredAndWritable):
		return nil // the settings no longer follow the source
	case slices.Contains(states, outsideOfMirror):
		// The queue also reads a topic outside of the mirror. The source's settings must not affect that topic's records.
		// The error names one setting at a time. When the operator has set it, a later round names the next.
		return fmt.Errorf("%w; give it the source's %s with gracchus group config", errOtherTopics, changes[0].Name)
	}
	return g.alterSettings(ctx, changes)
}

// freshTopicStates returns the mirror states of the queue's topics. It does not use those in g.topics, because a topic may have begun
// to take writes since they were read.
func (g *localGroup) freshTopicStates(ctx context.Context) (states []mirrorconfig.State, _ error) {
	partitions, err := g.cfg.Queues.Partitions(g.name)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, p := range partitions {
		names = append(names, p.Topic)
	}
	freshTopics := groupTopics{cfg: g.cfg, mirror: g.topics.mirror}
	if err := freshTopics.load(ctx, names); err != nil {
		return nil, err
	}
	for _, name := range names {
		states = append(states, freshTopics.state(name))
	}
	return states, nil
}
