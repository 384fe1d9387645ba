package group

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file has what mirrors call. Errors are those of FetchOffsets, unless a method names others.

// Copied is what mirrors remember of a group, and what the group is here.
type Copied struct {
	Offsets  map[protocol.TopicPartition]Copy
	Settings map[string]*CopiedSettings // by mirror

	Exists     bool // clients see the group
	Queue      bool
	HasMembers bool
	HadMembers bool     // it has some now, or has had some here; false for a queue
	Topics     []string // in which it has offsets, or a position as a queue
}

// Copied returns what mirrors remember of a group. The caller owns the result.
func (c *Coordinator) Copied(group string) (Copied, error) {
	e, err := c.groups.Get(group)
	if e == nil {
		return Copied{}, err
	}
	g := e.Lock()
	defer e.Unlock()
	if g.dead {
		return Copied{}, errNotCoordinator // or it was deleted in this moment
	}
	s := g.status()
	return Copied{
		Offsets: g.copies.all(), Settings: maps.Clone(g.copies.settings), Topics: g.topicsRead(),
		Exists: !g.hidden(), Queue: s.kind == Share, HasMembers: s.state != Empty, HadMembers: s.kind != Share && s.protocolType != "",
	}, nil
}

// CopiedGroups returns the groups of which mirrors remember something. It has an entry for each partition of __consumer_offsets
// that this broker serves, also if that has no such group.
func (c *Coordinator) CopiedGroups() map[int32][]string {
	groups := map[int32][]string{}
	for number, p := range c.groups.Partitions() {
		if p.Loading() {
			continue
		}
		var names []string
		for _, e := range p.Labeled(copiedLabel) {
			names = append(names, e.Key)
		}
		if !p.Resigned() {
			groups[number] = names
		}
	}
	return groups
}

// WriteCopies changes copies, and waits until that is durable. It creates the group if necessary. After an error, some of the
// changes may be made. Further errors are those of CommitOffsets, and kerr.NonEmptyGroup and ErrShareGroup for CommitCopy.
func (c *Coordinator) WriteCopies(ctx context.Context, group string, changes []CopyChange) (err error) {
	slices.SortFunc(changes, func(a, b CopyChange) int { return a.TopicPartition.Compare(b.TopicPartition) })
	for len(changes) > 0 {
		n := 0
		for left := renewalBytes; n < len(changes) && left > 0; n++ {
			left -= changes[n].size(group)
		}
		err = cmp.Or(err, c.writeCopies(ctx, group, &copyWrite{changes: changes[:n]}))
		changes = changes[n:]
	}
	return err
}

// WriteCopiedSettings is like WriteCopies for the settings of a queue. nil deletes them.
func (c *Coordinator) WriteCopiedSettings(ctx context.Context, group, mirror string, s *CopiedSettings) error {
	return c.writeCopies(ctx, group, &copyWrite{settings: map[string]*CopiedSettings{mirror: s}})
}

func (c *Coordinator) writeCopies(ctx context.Context, group string, w *copyWrite) error {
	if err := cmp.Or(ctx.Err(), checkName(group)); err != nil {
		return err
	}
	e, err := c.groups.GetOrCreate(group)
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	w.done = func(err error) { result <- err }
	var fx effects
	g, now := e.Begin()
	g.writeCopies(now, w, &fx)
	e.End(&fx)
	return async.Result(ctx, result)
}
