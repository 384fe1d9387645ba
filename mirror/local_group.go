package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
)

// queueTimeout limits how long an unavailable share coordinator can delay a round.
const queueTimeout = 5 * time.Second

// localGroup reads and changes the offsets of a group or queue in this cluster. It also writes the group's copied offsets.
type localGroup struct {
	cfg             *Config
	topics          *groupTopics
	name            string
	isQueueAtSource bool

	// These are as the coordinator had them before this round changed anything.
	copies         map[protocol.TopicPartition]group.Copy
	copiedSettings map[string]*group.CopiedSettings // the source's settings, by mirror
	local          localStatus
}

// localStatus describes a group as the clients of this cluster see it.
type localStatus struct {
	exists     bool // false if the group has only copied offsets
	isQueue    bool
	hasMembers bool
	hadMembers bool     // it has members now, or had some earlier; false for a queue
	topics     []string // the topics in which it has offsets
}

// newLocalGroup makes a localGroup from the coordinator's record. It leaves isQueueAtSource to the caller.
func newLocalGroup(cfg *Config, topics *groupTopics, name string, stored group.Copied) *localGroup {
	return &localGroup{
		cfg:            cfg,
		topics:         topics,
		name:           name,
		copies:         stored.Offsets,
		copiedSettings: stored.Settings,
		local: localStatus{
			exists:     stored.Exists,
			isQueue:    stored.Queue,
			hasMembers: stored.HasMembers,
			hadMembers: stored.HadMembers,
			topics:     stored.Topics,
		},
	}
}

var errOtherType = errors.New("a group of another type has this name here; delete it, or leave it out with --groups")

// hasOtherType reports whether the group exists here, and is a queue in one cluster but not in the other.
func (g *localGroup) hasOtherType() bool {
	return g.local.exists && g.local.isQueue != g.isQueueAtSource
}

// topicsHere returns the topics in which the group has offsets or copied offsets here.
func (g *localGroup) topicsHere() []string {
	topics := slices.Clone(g.local.topics)
	for tp := range g.copies {
		topics = append(topics, tp.Topic)
	}
	return lists.Distinct(topics)
}

// offsetsHere returns the committed offsets, or the start offsets of a queue.
func (g *localGroup) offsetsHere(ctx context.Context) (offsets, error) {
	if g.isQueueAtSource {
		return g.startOffsets(ctx)
	}
	committed, err := g.cfg.Groups.FetchAllOffsets(nil, g.name)
	here := offsets{}
	for _, o := range committed {
		here[o.TopicPartition] = source.Offset{Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}
	}
	return here, err
}

func (g *localGroup) startOffsets(ctx context.Context) (offsets, error) {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	partitions, err := g.cfg.Queues.Partitions(g.name)
	if err != nil {
		return nil, fmt.Errorf("read the partitions here: %w", err)
	}
	summaries, err := g.cfg.Queues.Summaries(ctx, g.name, partitions)
	if err != nil {
		return nil, fmt.Errorf("read the start offsets here: %w", err)
	}
	here := offsets{}
	for i, s := range summaries {
		if s.Err != nil {
			return nil, fmt.Errorf("read the start offsets here: %w", s.Err)
		}
		p := partitions[i]
		here[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = source.StartOffset(s.StartOffset)
	}
	return here, nil
}

// offsetOf returns the offset of a partition, or compare.NoOffset if the map has none. That value serves only for comparisons.
func offsetOf(all offsets, tp protocol.TopicPartition) source.Offset {
	if o, known := all[tp]; known {
		return o
	}
	return compare.NoOffset
}

// noSourceOffset is stored as the copied offset if the source has no offset in the partition. It differs from compare.NoOffset
// only in its LeaderEpoch, which is −1 (Kafka's "no epoch") instead of 0.
var noSourceOffset = source.Offset{Offset: -1, LeaderEpoch: -1}

func sourceOffsetOf(c group.Copy) source.Offset {
	return source.Offset{Offset: c.Offset, LeaderEpoch: c.LeaderEpoch, Metadata: c.Metadata}
}

// storeOnly returns a change that stores value as the partition's copied offset. The group's offset here stays as it is.
func (g *localGroup) storeOnly(tp protocol.TopicPartition, value source.Offset, state group.CopyState) group.CopyChange {
	next := group.Copy{
		Offset:      value.Offset,
		LeaderEpoch: value.LeaderEpoch,
		Metadata:    value.Metadata,
		Queue:       g.isQueueAtSource,
		State:       state,
	}
	return group.CopyChange{TopicPartition: tp, Copy: next, Action: group.RememberCopy}
}

// storeAndCommit returns a change that stores value as the partition's copied offset, and also makes it the group's offset
// here.
func (g *localGroup) storeAndCommit(tp protocol.TopicPartition, value source.Offset) group.CopyChange {
	change := g.storeOnly(tp, value, group.CopyCurrent)
	change.Action = group.CommitCopy
	return change
}

// write stores the changes, except those that neither commit an offset nor alter the copied offset. The error wraps
// kerr.NonEmptyGroup if a change commits an offset while the group has members.
func (g *localGroup) write(ctx context.Context, changes []group.CopyChange) error {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c group.CopyChange) bool {
		old, known := g.copies[c.TopicPartition]
		return known && old == c.Copy && c.Action == group.RememberCopy
	})
	if g.isQueueAtSource {
		return g.writeQueue(ctx, changes)
	}
	if err := g.cfg.Groups.WriteCopies(ctx, g.name, changes); err != nil {
		return fmt.Errorf("commit here: %w", err)
	}
	return nil
}

// writeQueue stores the changes of a queue. A queue's start offsets and its copied offsets are in different logs, and cannot be
// written atomically. So writeQueue takes three steps:
//
//  1. It stores the copied offsets in the state CopyDue, which means that they have yet to be applied.
//  2. It sets the start offsets.
//  3. It stores the copied offsets in their final state.
//
// After a crash in between, the next round finds CopyDue and tries again.
func (g *localGroup) writeQueue(ctx context.Context, changes []group.CopyChange) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	var first []group.CopyChange // for step 1: all changes
	var final []group.CopyChange // for steps 2 and 3: the changes that set a start offset
	for _, c := range changes {
		if c.Action != group.CommitCopy {
			first = append(first, c)
			continue
		}
		c.Action = group.RememberCopy // WriteCopies only stores the copied offset, and alterStartOffsets applies it
		due := c
		due.State = group.CopyDue
		first = append(first, due)
		final = append(final, c)
	}
	err := g.cfg.Groups.WriteCopies(ctx, g.name, first)
	if err == nil {
		err = g.alterStartOffsets(ctx, final)
	}
	if err == nil {
		err = g.cfg.Groups.WriteCopies(ctx, g.name, final)
	}
	if err != nil {
		return fmt.Errorf("set the start offsets here: %w", err)
	}
	return nil
}

func (g *localGroup) alterStartOffsets(ctx context.Context, changes []group.CopyChange) error {
	var list []group.ShareOffset
	for _, c := range changes {
		t, exists := g.cfg.View.Snapshot().Topic(c.Topic)
		if !exists {
			return fmt.Errorf("the broker does not know the topic %s", c.Topic)
		}
		list = append(list, group.ShareOffset{Topic: c.Topic, TopicID: t.ID, Partition: c.Partition, Offset: c.Offset})
	}
	if len(list) == 0 {
		return nil
	}
	if err := g.cfg.Queues.AlterOffsets(ctx, g.name, list); err != nil {
		return err
	}
	for _, o := range list { // AlterOffsets has set the error of each partition
		if o.Err != nil {
			return o.Err
		}
	}
	return nil
}

// forget deletes the group's copied offsets in the topics that selectsTopic selects. It also deletes the settings that were
// copied by the mirrors that selectsMirror selects. It goes on after an error, and returns the first.
func (g *localGroup) forget(ctx context.Context, selectsTopic, selectsMirror func(name string) bool) error {
	var changes []group.CopyChange
	for tp := range g.copies {
		if selectsTopic(tp.Topic) {
			changes = append(changes, group.CopyChange{TopicPartition: tp, Action: group.ForgetCopy})
		}
	}
	err := g.cfg.Groups.WriteCopies(ctx, g.name, changes)
	for mirror := range g.copiedSettings {
		if selectsMirror(mirror) {
			writeErr := g.cfg.Groups.WriteCopiedSettings(ctx, g.name, mirror, nil)
			if err == nil {
				err = writeErr
			}
		}
	}
	return err
}
