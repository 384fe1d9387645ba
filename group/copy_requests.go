package group

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file has the methods through which mirrors read and write copied offsets and settings. Errors are those of FetchOffsets,
// unless a method names others.

// Copied has what mirrors have stored about a group, and the group's state in this cluster.
type Copied struct {
	Offsets  map[protocol.TopicPartition]Copy
	Settings map[string]*CopiedSettings // by mirror

	Exists     bool // clients see the group, so it is not hidden
	Queue      bool
	HasMembers bool
	HadMembers bool     // it has members now, or had some in this cluster; false for a queue
	Topics     []string // the topics in which it has offsets, or a position as a queue
}

// Copied returns what mirrors have stored about a group. The caller owns the result.
func (c *Coordinator) Copied(group string) (Copied, error) {
	e, err := c.groups.Get(group)
	if e == nil { // either the lookup has failed, or the group does not exist and err is nil
		return Copied{}, err
	}
	g := e.Lock()
	defer e.Unlock()
	if g.dead {
		return Copied{}, errNotCoordinator // the group has just moved or was just deleted
	}
	s := g.status()
	return Copied{
		Offsets:    g.copies.all(),
		Settings:   maps.Clone(g.copies.settings),
		Topics:     g.topicsRead(),
		Exists:     !g.hidden(),
		Queue:      s.kind == Share,
		HasMembers: s.state != Empty,
		HadMembers: s.kind != Share && s.protocolType != "", // the first member sets the protocol type
	}, nil
}

// CopiedGroups returns the groups that have copied offsets, by partition of __consumer_offsets. Every partition that this
// broker serves has an entry, even if it has no such group.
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
		if !p.Resigned() { // if the leadership has ended meanwhile, the list may be incomplete
			groups[number] = names
		}
	}
	return groups
}

// WriteCopies changes copied offsets, and waits until the changes are durable. It creates the group if necessary. After an
// error, some of the changes may have been made. It can also return the errors of CommitOffsets. A change that also commits its
// offset for the group (CommitCopy) can fail with kerr.NonEmptyGroup or ErrShareGroup. WriteCopies sorts changes in place, by
// partition.
func (c *Coordinator) WriteCopies(ctx context.Context, group string, changes []CopyChange) (err error) {
	slices.SortFunc(changes, func(a, b CopyChange) int { return a.TopicPartition.Compare(b.TopicPartition) })
	for len(changes) > 0 {
		// Split the changes into batches. A failed batch does not stop the later ones.
		n, size := 0, 0
		for n < len(changes) && size < largeWriteBytes {
			size += changes[n].bytesInBatch(group)
			n++
		}
		batchErr := c.submitAndWait(ctx, group, &copyWrite{changes: changes[:n]})
		if err == nil { // keep the first error
			err = batchErr
		}
		changes = changes[n:]
	}
	return err
}

// WriteCopiedSettings is like WriteCopies for the settings of a queue. nil deletes them.
func (c *Coordinator) WriteCopiedSettings(ctx context.Context, group, mirror string, s *CopiedSettings) error {
	return c.submitAndWait(ctx, group, &copyWrite{settings: map[string]*CopiedSettings{mirror: s}})
}

// submitAndWait passes one write to its group, and waits for the result.
func (c *Coordinator) submitAndWait(ctx context.Context, group string, w *copyWrite) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := checkNameLength(group); err != nil {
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
	g.beginCopyWrite(now, w, &fx)
	e.End(&fx)
	return async.Result(ctx, result)
}
