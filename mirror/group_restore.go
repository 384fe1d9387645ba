package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// This file has the work for groups that needs no source. It keeps their copies in step with the states of the topics.

// restore begins a round, and also runs alone for the end of a drill. It gives the groups their copied offsets again in the
// topics whose drill ends. It also lets the offsets of promoted topics expire from now on.
func (f *groupSync) restore(ctx context.Context, r *mirrorstatus.Round) {
	f.topics = &groupTopics{cfg: f.cfg, mirror: f.client.Mirror}
	f.copied = nil
	m := f.cfg.Topics.Mirrors()[f.client.Mirror]
	if m == nil || m.Err != nil { // the round's Error says so
		return
	}
	groups, err := f.cfg.copiedGroups(ctx, f.topics)
	failed := map[int32]bool{}
	var mu sync.Mutex // guards err and failed
	var commits errgroup.Group
	commits.SetLimit(parallelCommits)
	for partition, some := range groups {
		f.copied = append(f.copied, some...)
		for _, g := range some {
			commits.Go(func() error {
				if groupErr := g.settle(ctx, m); groupErr != nil {
					mu.Lock()
					defer mu.Unlock()
					failed[partition] = true
					err = cmp.Or(err, fmt.Errorf("group %s: %w", g.name, groupErr))
				}
				return nil
			})
		}
	}
	_ = commits.Wait() // err has the first error
	r.Restored = slices.DeleteFunc(slices.Sorted(maps.Keys(groups)), func(partition int32) bool { return failed[partition] })
	r.RestoreError = errorText(err)
}

// copiedGroups returns the groups that have copies by their partition of __consumer_offsets, and loads their topics. After an
// error it leaves out whole partitions.
func (c *Config) copiedGroups(ctx context.Context, topics *groupTopics) (groups map[int32][]*ownGroup, err error) {
	groups = map[int32][]*ownGroup{}
	var read []string
	for partition, names := range c.Groups.CopiedGroups() {
		groups[partition] = nil
		for _, name := range names {
			copied, readErr := c.Groups.Copied(name)
			if readErr != nil {
				err = fmt.Errorf("group %s: %w", name, readErr)
				delete(groups, partition)
				break
			}
			g := &ownGroup{cfg: c, topics: topics, name: name, copied: copied}
			groups[partition] = append(groups[partition], g)
			read = append(read, g.ownTopics()...)
		}
	}
	if err := topics.load(ctx, read); err != nil {
		return nil, err
	}
	return groups, err
}

// settle brings the copies of a group in step with their topics.
func (g *ownGroup) settle(ctx context.Context, m *mirrorconfig.Mirror) error {
	inMirror := func(topic string) bool { return g.topics.state(topic) != mirrorconfig.NoState }
	if !m.Groups.Matches(g.name) {
		return g.forget(ctx, inMirror, func(mirror string) bool { return mirror == m.Name })
	}
	g.queue = g.copied.Settings[m.Name] != nil
	ofSource := g.queue
	var changes []group.CopyChange
	for tp, old := range g.copied.Offsets {
		if !inMirror(tp.Topic) {
			continue
		}
		if !ofSource || old.Offset >= 0 { // the others may be left from a group of another type
			g.queue = old.Queue
		}
		ofSource = true
		next := old
		next.State = copyStateFor(g.topics.state(tp.Topic), old.State)
		if next != old {
			changes = append(changes, group.CopyChange{TopicPartition: tp, Copy: next})
		}
	}
	if err := g.cfg.Groups.WriteCopies(ctx, g.name, changes); err != nil {
		return err
	}
	ending := g.topics.in(mirrorconfig.DrillEnding, g.ownTopics())
	if !ofSource || len(ending) == 0 {
		return nil
	}
	return g.endDrill(ctx, ending)
}

// copyStateFor returns the state that a copy needs in a topic with this state.
func copyStateFor(topic mirrorconfig.State, old group.CopyState) group.CopyState {
	switch {
	case !topic.IsCopy():
		return group.CopyReleased
	case topic == mirrorconfig.DrillEnding: // endDrill changes it together with the offset
		return old
	case topic.InDrill():
		return group.CopyInDrill
	case old == group.CopyReleased, old == group.CopyInDrill: // the group may have read records that the source lacks
		return group.CopyDue
	}
	return old
}

var errMembersInDrill = errors.New("it has members here; stop them")

// endDrill sets the offsets in some topics to their copies, and deletes those without one.
func (g *ownGroup) endDrill(ctx context.Context, topics []string) error {
	switch {
	case g.copied.HasMembers:
		return errMembersInDrill
	case g.hasOtherType():
		return errOtherType
	}
	ends := logEnds{}
	for _, topic := range topics {
		maps.Copy(ends, g.topics.ends(topic))
	}
	here, unsure, err := g.offsetsAfterDrill(ctx, ends)
	if err != nil {
		return err
	}
	var changes []group.CopyChange
	for tp, end := range ends {
		old, known := g.copied.Offsets[tp]
		own, has := here[tp]
		value := noSourceOffset
		if known {
			value = compare.AtMost(valueOf(old), end)
		}
		switch {
		case !known && g.topics.hasStopped(tp): // the source's offset was never read
		case unsure[tp], has && own != value, !has && value.Offset >= 0:
			changes = append(changes, g.change(tp, value, group.CopyCurrent, group.CommitCopy))
		case known:
			changes = append(changes, g.change(tp, value, group.CopyCurrent, group.RememberCopy))
		}
	}
	if err := g.write(ctx, changes); err != nil {
		return err
	}
	return g.restoreSettings(ctx)
}

// offsetsAfterDrill returns the offsets here, and the partitions in which the drill may have left more. A queue may have
// finished records above its start offset, and an open transaction may have a commit.
func (g *ownGroup) offsetsAfterDrill(ctx context.Context, ends logEnds) (here offsets, unsure map[protocol.TopicPartition]bool, _ error) {
	here, err := g.offsetsHere(ctx)
	if err != nil {
		return nil, nil, err
	}
	unsure = map[protocol.TopicPartition]bool{}
	committed, err := g.cfg.Groups.FetchOffsets(nil, g.name, slices.Collect(maps.Keys(ends)))
	for _, o := range committed {
		_, has := here[o.TopicPartition]
		unsure[o.TopicPartition] = o.Unstable || g.queue && has
	}
	return here, unsure, err
}

// forget deletes the copies in some topics, and the settings that some mirrors have copied.
func (g *ownGroup) forget(ctx context.Context, topics, mirrors func(name string) bool) error {
	var changes []group.CopyChange
	for tp := range g.copied.Offsets {
		if topics(tp.Topic) {
			changes = append(changes, group.CopyChange{TopicPartition: tp, Action: group.ForgetCopy})
		}
	}
	err := g.cfg.Groups.WriteCopies(ctx, g.name, changes)
	for mirror := range g.copied.Settings {
		if mirrors(mirror) {
			err = cmp.Or(err, g.cfg.Groups.WriteCopiedSettings(ctx, g.name, mirror, nil))
		}
	}
	return err
}
