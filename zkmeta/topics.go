package zkmeta

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Topics reads and writes topics, and reads the states of their partitions. Only the controller writes the states, with
// [Fenced].
type Topics struct {
	tree
	journals *topicJournals // shared by all copies of Topics
}

// List lists the topics, sorted. w fires when a topic is created or deleted.
func (s *Topics) List(ctx context.Context, w *session.Watch) ([]string, error) {
	names, err := s.children(ctx, TopicsPath, w)
	if err != nil {
		return nil, fmt.Errorf("list the topics: %w", err)
	}
	slices.Sort(names)
	return names, nil
}

// TopicEntry is the assignment of one topic, with its version.
type TopicEntry struct {
	Name string
	TopicAssignment
	ZkVersion int32
	// Mzxid is the id of the ZooKeeper transaction that last wrote the assignment.
	Mzxid int64
	// Unchanged is set if the caller of ChangedAssignments knows the assignment already. TopicAssignment is then empty.
	Unchanged bool
	// Err is a *MalformedError, or wraps kerr.UnknownTopicOrPartition if the topic does not
	// exist. In both cases the entry has no usable assignment.
	Err error
}

// Assignments reads the assignments of topics, pipelined. Results are in the order of
// names. If w is not nil, it is set on each existing topic and fires when its assignment
// changes.
func (s *Topics) Assignments(ctx context.Context, names []string, w *session.Watch) ([]TopicEntry, error) {
	noneKnown := func(string) int64 { return 0 }
	return s.ChangedAssignments(ctx, names, noneKnown, w)
}

// ChangedAssignments is like Assignments, for a caller that knows some of the assignments. The function known returns the Mzxid
// of such an assignment, or 0. Unchanged assignments are not decoded, because decoding takes most of the time.
func (s *Topics) ChangedAssignments(ctx context.Context, names []string, known func(name string) int64,
	w *session.Watch,
) ([]TopicEntry, error) {
	entries := make([]TopicEntry, len(names))
	for i, r := range s.getAll(ctx, pathsBelow(TopicsPath, names), w) {
		e := &entries[i]
		e.Name = names[i]
		switch {
		case errors.Is(r.Err, session.ErrNoNode):
			e.Err = fmt.Errorf("topic %s: %w", names[i], kerr.UnknownTopicOrPartition)
		case r.Err != nil:
			return nil, fmt.Errorf("read the assignment of topic %s: %w", names[i], r.Err)
		default:
			e.ZkVersion = r.Stat.Version
			e.Mzxid = r.Stat.Mzxid
			e.Unchanged = e.Mzxid == known(names[i])
			if !e.Unchanged {
				e.TopicAssignment, e.Err = DecodeTopicAssignment(names[i], r.Data)
			}
		}
	}
	return entries, nil
}

// Update changes a topic's assignment: edit gets the stored assignment and changes it
// in place. The write requires that the node's version has not changed. If another client
// wrote in between, Update starts again, so edit may be called more than once.
// (Kafka's brokers overwrite without a check.) If edit returns an error, Update
// returns it and writes nothing.
func (s *Topics) Update(ctx context.Context, name string, edit func(*TopicAssignment) error) error {
	for {
		entries, err := s.Assignments(ctx, []string{name}, nil)
		if err != nil {
			return err
		}
		e := entries[0]
		if e.Err != nil {
			return e.Err
		}
		if err := edit(&e.TopicAssignment); err != nil {
			return err
		}
		data, err := e.TopicAssignment.Encode()
		if err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
		r, err := s.doOne(ctx, session.Set(TopicPath(name), data, e.ZkVersion))
		if errors.Is(err, session.ErrBadVersion) {
			if !r.Resent {
				continue
			}
			// The request was sent again after a lost connection, and its first attempt may have succeeded.
			stored, err := s.doOne(ctx, session.Get(TopicPath(name), nil))
			if err != nil || !bytes.Equal(stored.Data, data) {
				continue
			}
			return nil
		}
		if errors.Is(err, session.ErrNoNode) {
			return fmt.Errorf("topic %s: %w", name, kerr.UnknownTopicOrPartition)
		}
		if err != nil {
			return fmt.Errorf("write the assignment of topic %s: %w", name, err)
		}
		return nil
	}
}

// PartitionCount returns the number of partitions of a topic, 0 if the topic does not exist. It reads the
// assignment, so it also counts new partitions that have no leader yet.
func (s *Topics) PartitionCount(ctx context.Context, topic string) (int32, error) {
	found, err := s.Assignments(ctx, []string{topic}, nil)
	switch {
	case err != nil:
		return 0, err
	case errors.Is(found[0].Err, kerr.UnknownTopicOrPartition):
		return 0, nil
	case found[0].Err != nil:
		return 0, found[0].Err
	}
	return int32(len(found[0].Partitions)), nil
}
