package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// queueTimeout is how long a share coordinator that is away may delay a round.
const queueTimeout = 5 * time.Second

// copyQueue makes the start offsets and the settings of a queue follow.
func (g *groupCopy) copyQueue(ctx context.Context, mirror string, settings source.Settings, reports leaderReports) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	here, topics, err := g.startOffsets(ctx)
	if err != nil {
		return fmt.Errorf("read the start offsets here: %w", err)
	}
	if err := g.alterStartOffsets(ctx, g.changes(here, reports)); err != nil {
		return fmt.Errorf("set the start offsets here: %w", err)
	}
	if letters := strings.TrimSpace(settings.Values[groupconfig.DeadLetterTopic]); letters != "" {
		if _, exists := g.cfg.View.Snapshot().Topic(letters); !exists {
			g.Warning = "its dead letter topic is missing here; let --topics of gracchus mirror create match it"
		}
	}
	if source.StateOf(settings.Err) == mirrorstatus.Denied { // mirrors have not always needed that right
		g.Warning = "its settings do not follow: " + settings.Err.Error()
	} else if err = settings.Err; err == nil {
		err = g.copySettings(ctx, mirror, g.settingsToFollow(settings.Values), topics)
	}
	if err != nil {
		return fmt.Errorf("not all of its settings follow: %w", err)
	}
	return nil
}

// startOffsets returns the start offsets of the queue in this cluster, and its topics.
func (g *groupCopy) startOffsets(ctx context.Context) (here offsets, topics []string, _ error) {
	partitions, err := g.cfg.Queues.Partitions(g.Name)
	if err != nil {
		return nil, nil, err
	}
	summaries, err := g.cfg.Queues.Summaries(ctx, g.Name, partitions)
	here = offsets{}
	for i, s := range summaries {
		p := partitions[i]
		here[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = source.StartOffset(s.StartOffset)
		topics, err = append(topics, p.Topic), cmp.Or(err, s.Err)
	}
	return here, slices.Compact(topics), err
}

func (g *groupCopy) alterStartOffsets(ctx context.Context, changes offsets) error {
	var list []group.ShareOffset
	for tp, value := range changes {
		if t, exists := g.cfg.View.Snapshot().Topic(tp.Topic); exists {
			list = append(list, group.ShareOffset{Topic: tp.Topic, TopicID: t.ID, Partition: tp.Partition, Offset: value.Offset})
		}
	}
	if len(list) == 0 {
		return nil
	}
	err := g.cfg.Queues.AlterOffsets(ctx, g.Name, list)
	if errors.Is(err, kerr.NonEmptyGroup) { // a worker has just joined
		g.MembersHere, err = true, nil
	}
	for _, o := range list {
		err = cmp.Or(err, o.Err)
	}
	if err == nil {
		maps.Copy(g.last, changes)
	}
	return err
}

// settingsToFollow leaves out the settings that would set back a queue that has moved here, such as its pause at the source.
func (g *groupCopy) settingsToFollow(there map[string]string) map[string]string {
	switch {
	case g.MembersAtSource && !g.MembersHere:
		g.oldSettings = nil
	case g.MembersHere, g.Ahead && g.oldSettings == nil:
		g.oldSettings = maps.Clone(there)
	case len(g.Behind) > 0 && len(g.last) == 0: // no offset has shown yet whether it has moved
		return nil
	}
	maps.DeleteFunc(g.oldSettings, func(name, old string) bool { return there[name] != old })
	for name := range g.oldSettings {
		delete(there, name)
	}
	return there
}

// copySettings gives effective settings to the queue, unless one of its topics here is promoted.
func (g *groupCopy) copySettings(ctx context.Context, mirror string, there map[string]string, topics []string) error {
	store := g.cfg.GroupConfigs
	own, err := store.Own(ctx, []string{g.Name})
	if err != nil {
		return err
	}
	changes := compare.QueueSettings(store.Limits, there, own[0].Values)
	if len(changes) == 0 {
		return own[0].Err
	}
	configs, err := g.cfg.Topics.Configs(ctx, topics)
	for _, c := range configs {
		if c.Values[mirrorconfig.TopicMirror] != mirror { // the source must not decide on the records of that topic
			err = fmt.Errorf("it also reads topics outside of the mirror here; give it the source's %s with gracchus group config", changes[0].Name)
		} else if mirrorconfig.StateOf(c.Values) == mirrorconfig.Promoted {
			return nil
		}
	}
	rights := letterRights(func(topic string) error { return g.cfg.checkLetterTopic(ctx, mirror, topic) })
	if err != nil || store.IncrementalAlter(ctx, g.Name, changes, rights, false) == nil {
		return err
	}
	for _, change := range changes { // a value that this cluster refuses must not hold back the others
		err = cmp.Or(err, store.IncrementalAlter(ctx, g.Name, []dynconfig.Op{change}, rights, false))
	}
	return err
}

// checkLetterTopic refuses a namesake of the source's dead letter topic. Other people may read it.
func (c *Config) checkLetterTopic(ctx context.Context, mirror, topic string) error {
	_, exists := c.View.Snapshot().Topic(topic)
	configs, err := c.Topics.Configs(ctx, []string{topic})
	if err == nil && exists && configs[0].Values[mirrorconfig.TopicMirror] != mirror {
		return errors.New("its dead letter topic is no topic of the mirror here; if it is the right one, set it with gracchus group config")
	}
	return err
}

// letterRights is a dynconfig.DeadLetterRights that checks only the dead letter topic.
type letterRights func(topic string) error

func (check letterRights) CheckWrite(topic string) error { return check(topic) }

func (letterRights) CheckRead(context.Context, string) error { return nil }
