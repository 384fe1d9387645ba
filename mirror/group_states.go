package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file updates the copied offsets when their topic changes its state. It sends no request to the source.
//
//	the topic                 CopyState         its meaning
//	is promoted               CopyReleased      the group's offset may expire, which a copied offset otherwise prevents
//	is in a drill             CopyInDrill       the group's offset may change, and is reset to the copied offset afterwards
//	follows the source again  CopyDue           the source's offset has yet to replace the group's

// applyTopicStates resets the groups to their copied offsets in the topics whose drill is ending. It also lets the offsets in
// promoted topics expire from now on. It runs at the start of each periodic round of the mirror, and when a command ends a drill. It
// lists in r.Restored the partitions of __consumer_offsets in which it has succeeded for all groups.
func (s *groupSync) applyTopicStates(ctx context.Context, r *mirrorstatus.Round) {
	s.topics = &groupTopics{cfg: s.cfg, mirror: s.client.Mirror}
	s.groupsWithCopies = nil
	m := s.cfg.Topics.Mirrors.All()[s.client.Mirror]
	if m == nil || m.Err != nil { // the mirror is gone, or its settings are invalid; task.round reports that
		return
	}
	groups, err := s.cfg.loadGroupsWithCopies(ctx, s.topics) // even with an error, go on with the groups that were read
	failed := map[int32]bool{}
	var mu sync.Mutex // guards err and failed
	var commits errgroup.Group
	commits.SetLimit(parallelCommits)
	for partition, groupsOfPartition := range groups {
		s.groupsWithCopies = append(s.groupsWithCopies, groupsOfPartition...)
		for _, g := range groupsOfPartition {
			commits.Go(func() error {
				if groupErr := g.updateCopiesAndEndDrill(ctx, m); groupErr != nil {
					mu.Lock()
					defer mu.Unlock()
					failed[partition] = true
					if err == nil {
						err = fmt.Errorf("group %s: %w", g.name, groupErr)
					}
				}
				return nil
			})
		}
	}
	_ = commits.Wait() // err has the first error
	r.Restored = slices.DeleteFunc(slices.Sorted(maps.Keys(groups)), func(partition int32) bool { return failed[partition] })
	r.RestoreError = errorText(err)
}

// loadGroupsWithCopies returns the groups that have copied offsets, by their partition of __consumer_offsets. It also calls
// topics.load for the groups' topics. If a group cannot be read, it returns an error and leaves out that group's whole partition.
func (c *Config) loadGroupsWithCopies(ctx context.Context, topics *groupTopics) (map[int32][]*localGroup, error) {
	groups := map[int32][]*localGroup{}
	var lastReadErr error
	var topicNames []string
	for partition, names := range c.Groups.CopiedGroups() {
		groups[partition] = nil // a partition without such groups is in the result too, so that it counts as restored
		for _, name := range names {
			stored, err := c.Groups.Copied(name)
			if err != nil {
				lastReadErr = fmt.Errorf("group %s: %w", name, err)
				delete(groups, partition)
				break
			}
			g := newLocalGroup(c, topics, name, stored)
			groups[partition] = append(groups[partition], g)
			topicNames = append(topicNames, g.topicsHere()...)
		}
	}
	if err := topics.load(ctx, topicNames); err != nil {
		return nil, err
	}
	return groups, lastReadErr
}

// updateCopiesAndEndDrill gives each copied offset of the group the state that its topic's state requires. It then resets the
// group's offsets in the topics whose drill is ending. If the mirror no longer matches the group's name, it deletes the copied
// offsets instead.
func (g *localGroup) updateCopiesAndEndDrill(ctx context.Context, m *mirrorconfig.Mirror) error {
	if !m.Groups.Matches(g.name) {
		return g.forget(ctx, g.topics.isInMirror, func(mirror string) bool { return mirror == m.Name })
	}
	isQueue, isKnownToMirror := g.typeFromCopies(m.Name)
	g.isQueueAtSource = isQueue
	var changes []group.CopyChange
	for tp, old := range g.copies {
		if !g.topics.isInMirror(tp.Topic) {
			continue
		}
		next := old
		next.State = copyStateFor(g.topics.state(tp.Topic), old.State)
		if next != old {
			changes = append(changes, group.CopyChange{TopicPartition: tp, Copy: next})
		}
	}
	if err := g.cfg.Groups.WriteCopies(ctx, g.name, changes); err != nil {
		return err
	}
	ending := g.topics.inState(mirrorconfig.DrillEnding, g.topicsHere())
	if !isKnownToMirror || len(ending) == 0 {
		return nil
	}
	return g.endDrill(ctx, ending)
}

// copyStateFor returns the state that a copied offset needs in a topic with this state.
func copyStateFor(topic mirrorconfig.State, old group.CopyState) group.CopyState {
	isIndependent := !topic.IsCopy() // of the source, as after a promotion
	switch {
	case isIndependent:
		return group.CopyReleased
	case topic == mirrorconfig.DrillEnding: // endDrill changes the state together with the offset
		return old
	case topic.InDrill():
		return group.CopyInDrill
	case old == group.CopyReleased, old == group.CopyInDrill:
		// The topic follows the source again. Meanwhile the group may have read records that the source lacks.
		return group.CopyDue
	}
	return old
}

// typeFromCopies tells whether the source's group is a queue, without asking the source. found is false if the mirror has copied
// neither settings nor offsets of the group.
func (g *localGroup) typeFromCopies(mirror string) (isQueue, found bool) {
	if g.copiedSettings[mirror] != nil { // the coordinator stores copied settings only for queues
		isQueue, found = true, true
	}
	for tp, c := range g.copies {
		if !g.topics.isInMirror(tp.Topic) {
			continue
		}
		// Each copied offset records the group's type. One with the value -1 may be left over from an earlier group of the same
		// name and another type, so it counts only if nothing else was found.
		if c.Offset >= 0 || !found {
			isQueue, found = c.Queue, true
		}
	}
	return isQueue, found
}
