package mirror

import (
	"context"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// settingsAreDenied reports whether the source refuses to show the group's settings. That deserves only a warning, because the
// offsets can be copied without that permission.
func (g *groupJob) settingsAreDenied() bool {
	return source.StateOf(g.sourceSettings.Err) == mirrorstatus.Denied
}

// settingChanges returns the changes that give the group in this cluster the effective settings that it has at the source.
// Malformed settings here count as empty. Their error is returned only if there is nothing to write, so that it blocks no change.
func (g *localGroup) settingChanges(ctx context.Context, atSource map[string]string) ([]dynconfig.Op, error) {
	store := g.cfg.GroupConfigs
	entries, err := store.OwnSettings(ctx, []string{g.name}) // reads the values that are set for the group, without defaults
	if err != nil {
		return nil, err
	}
	stored := entries[0] // if the stored settings are malformed, it has Err and no values
	changes := compare.GroupSettings(store.Limits, atSource, stored.Values)
	if len(changes) > 0 {
		return changes, nil
	}
	return nil, stored.Err
}

// alterSettings makes as many of the changes as it can, and returns the first error. A value that this cluster refuses must not
// hold back the others.
func (g *localGroup) alterSettings(ctx context.Context, changes []dynconfig.Op) (err error) {
	store := g.cfg.GroupConfigs
	// The settings may name a dead letter topic. This check refuses it if an unrelated topic, outside the mirror, has that name here.
	topicCheck := deadLetterRights(func(topic string) error { return g.cfg.checkDeadLetterTopic(ctx, g.topics.mirror, topic) })
	const validateOnly = false
	if err := store.IncrementalAlter(ctx, g.name, changes, topicCheck, validateOnly); err == nil {
		return nil
	}
	// The whole set was refused, so try each change alone.
	for _, change := range changes {
		alterErr := store.IncrementalAlter(ctx, g.name, []dynconfig.Op{change}, topicCheck, validateOnly)
		if err == nil {
			err = alterErr
		}
	}
	return err
}

// deadLetterRights implements dynconfig.DeadLetterRights, which normally checks the ACLs of a client that sets a dead letter topic.
// A mirror has no ACLs to check. Instead, the function decides to which topics dead letters may be written. All reads are allowed.
type deadLetterRights func(topic string) error

func (check deadLetterRights) CheckWrite(topic string) error { return check(topic) }

func (deadLetterRights) CheckRead(context.Context, string) error { return nil }

// checkDeadLetterTopic returns an error if a topic with the name of the source's dead letter topic exists here, but is not in the
// mirror. It is then an unrelated topic, and its readers must not get the queue's records.
func (c *Config) checkDeadLetterTopic(ctx context.Context, mirror, topic string) error {
	exists := c.View.HasTopic(topic)
	configs, err := c.Topics.Configs(ctx, []string{topic})
	if err != nil {
		return err
	}
	if exists && configs[0].Values[mirrorconfig.TopicMirror] != mirror {
		return errOtherLetterTopic
	}
	return nil
}
