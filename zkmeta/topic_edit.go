package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// This file has the controller's fenced writes of topic assignments. An entry's Mzxid is the ZooKeeper transaction that last wrote
// the assignment, or 0 if the assignment is not known.

// SetTopicAssignment overwrites a topic's assignment, as the controller. It does not
// validate it: the controller writes back what it has read, and must not fail because of,
// say, a topic without partitions.
func (f *Fenced) SetTopicAssignment(ctx context.Context, name string, assignment TopicAssignment) error {
	_, err := f.writeOne(ctx, session.Set(TopicPath(name), assignment.encodeUnchecked(), session.AnyVersion))
	if err != nil {
		return fmt.Errorf("write the assignment of topic %s: %w", name, err)
	}
	return nil
}

// EditTopics changes the assignments of topics, as the controller. topics has the assignments
// that the caller knows. Those without Mzxid are read first. edit changes an assignment in
// place, and returns false if there is nothing to write.
//
// Each write requires that the node's version has not changed, because tools and brokers of Kafka
// write these nodes without asking the controller. If another client wrote in between,
// EditTopics reads the node and calls edit again. Reads and writes are pipelined.
//
// The results are in the order of topics, with the new ZkVersion and Mzxid. A result's Mzxid is 0 if another client may have
// changed the node: the caller must then read it again. A result's Err is as described at TopicEntry, or wraps
// session.ErrTooLarge. The whole call fails with ErrNotController, or when the session or ctx ends.
func (f *Fenced) EditTopics(ctx context.Context, topics []TopicEntry,
	edit func(name string, a *TopicAssignment) bool,
) ([]TopicEntry, error) {
	results := slices.Clone(topics)
	unfinished := make([]*TopicEntry, len(results))
	for i := range results {
		unfinished[i] = &results[i]
	}
	var readHere []*TopicEntry
	for len(unfinished) > 0 {
		unknown := lists.Filter(unfinished, func(e *TopicEntry) bool { return e.Mzxid == 0 })
		if err := f.readTopicsInto(ctx, unknown); err != nil {
			return nil, err
		}
		readHere = append(readHere, unknown...)
		conflicts, err := f.editOnce(ctx, unfinished, edit)
		if err != nil {
			return nil, err
		}
		unfinished = conflicts
	}
	// An assignment that was read here may contain changes by other clients, on which the controller has not acted yet. Clear its
	// Mzxid, so that the controller's next read does not skip it as unchanged.
	for _, e := range readHere {
		e.Mzxid = 0
	}
	return results, nil
}

func (f *Fenced) readTopicsInto(ctx context.Context, entries []*TopicEntry) error {
	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	found, err := f.topics.Assignments(ctx, names, nil)
	if err != nil {
		return err
	}
	for i, e := range entries {
		*e = found[i]
	}
	return nil
}

// editOnce edits and writes the entries, and stores the results in them. It returns those whose write has found another version.
// They keep only their names, so that they are read again.
func (f *Fenced) editOnce(ctx context.Context, entries []*TopicEntry,
	edit func(name string, a *TopicAssignment) bool,
) (conflicts []*TopicEntry, err error) {
	var ops []session.Op
	var sent []*TopicEntry
	for _, e := range entries {
		if e.Err != nil {
			continue
		}
		if changed := edit(e.Name, &e.TopicAssignment); changed {
			ops = append(ops, session.Set(TopicPath(e.Name), e.TopicAssignment.encodeUnchecked(), e.ZkVersion))
			sent = append(sent, e)
		}
	}
	written, err := f.write(ctx, ops)
	if err != nil {
		return nil, fmt.Errorf("write the assignments of topics: %w", err)
	}
	for i, r := range written {
		e := sent[i]
		switch {
		case errors.Is(r.Err, session.ErrBadVersion):
			// If the conflict was with an earlier attempt of this write, the next edit finds nothing to change.
			*e = TopicEntry{Name: e.Name}
			conflicts = append(conflicts, e)
		case r.Err != nil:
			e.Err = fmt.Errorf("write the assignment of topic %s: %w", e.Name, r.Err)
		default:
			e.ZkVersion = r.Stat.Version
			e.Mzxid = r.Stat.Mzxid
		}
	}
	return conflicts, nil
}
