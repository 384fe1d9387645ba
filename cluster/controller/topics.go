package controller

import (
	"errors"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/twmb/franz-go/pkg/kerr"
)

// readTopics compares the list of topics with the known topics. It reads only the znodes of
// new topics.
func (t *term) readTopics() error {
	changes, err := t.topicList.Next(t.ctx, t.watch.topics)
	if err != nil {
		return err
	}
	if changes.Complete {
		changes.Deleted = slices.AppendSeq(slices.Collect(maps.Keys(t.st.topics)), maps.Keys(t.unreadable))
		changes.Deleted = slices.DeleteFunc(changes.Deleted, t.topicList.Has)
	}
	for _, name := range changes.Deleted {
		delete(t.unreadable, name)
		if _, known := t.st.topics[name]; known {
			// This controller deletes a topic from ZooKeeper and from its own state in the
			// same step.
			t.logger.Warn("a topic's znode was deleted by another program; forgetting the topic", "topic", name)
			t.st.removeTopic(name)
		}
	}
	created := slices.DeleteFunc(changes.Created, func(name string) bool { return t.st.topics[name] != nil || t.unreadable[name] })
	added, err := t.addTopics(created)
	if err != nil {
		return err
	}
	t.newPartitions = append(t.newPartitions, added...)
	return nil
}

// addTopics reads the assignments of topics and adds their partitions. Topics from before
// Kafka 2.8 have no id and get one here.
func (t *term) addTopics(names []string) (added []*partition, err error) {
	entries, err := t.zk.Topics.Assignments(t.ctx, names, t.watch.topicData)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		switch {
		case e.Err == nil:
		case errors.Is(e.Err, kerr.UnknownTopicOrPartition):
			continue // deleted since the list was read
		default:
			t.logger.Error("cannot read a topic's znode; ignoring the topic until the znode changes", "topic", e.Name, "err", e.Err)
			t.unreadable[e.Name] = true
			continue
		}
		if e.ID.IsZero() {
			e.ID, e.Mzxid = protocol.NewTopicID(), 0
			if err := t.fenced.SetTopicAssignment(t.ctx, e.Name, e.TopicAssignment); err != nil {
				return nil, err
			}
		}
		added = append(added, t.st.addPartitions(e.Name, e.TopicAssignment)...)
		t.st.topics[e.Name].noteZnode(e)
	}
	return added, nil
}

// readForeignAssignments reads topics whose znode has changed. If this controller has written a znode,
// there is probably nothing new in it. Then it is read only to watch it again, and other events need not
// wait for that.
func (t *term) readForeignAssignments(changed map[string]bool) error {
	for name := range changed {
		if topic := t.st.topics[name]; topic != nil && topic.ownWrite {
			if t.ownTopics == nil {
				t.ownTopics = map[string]bool{}
			}
			t.ownTopics[name] = true
			delete(changed, name)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return t.readAssignments(changed)
}

func (t *term) ownTopicsWait() bool { return len(t.ownTopics) > 0 }

func (t *term) readOwnAssignments() error {
	changed := t.ownTopics
	t.ownTopics = nil
	for name := range changed {
		if topic := t.st.topics[name]; topic != nil {
			topic.ownWrite = false
		}
	}
	return t.readAssignments(changed)
}

// readAssignments reads topics whose znode has changed. A topic may have more partitions,
// or may have been replaced by another one of the same name.
func (t *term) readAssignments(changed map[string]bool) error {
	names := make([]string, 0, len(changed))
	for name := range changed {
		names = append(names, name)
	}
	slices.Sort(names)
	known := func(name string) int64 {
		if topic := t.st.topics[name]; topic != nil {
			return topic.znode.Mzxid
		}
		return 0
	}
	entries, err := t.zk.Topics.ChangedAssignments(t.ctx, names, known, t.watch.topicData)
	if err != nil {
		return err
	}
	var added []*partition
	for _, e := range entries {
		known := t.st.topics[e.Name]
		switch {
		case e.Unchanged:
			continue // this controller has written it
		case errors.Is(e.Err, kerr.UnknownTopicOrPartition):
			continue // readTopics handles the deletion
		case e.Err != nil:
			t.logger.Error("cannot read a topic's changed znode; keeping the last known assignment", "topic", e.Name, "err", e.Err)
			continue
		case known == nil:
			delete(t.unreadable, e.Name) // the znode has been repaired
			created, err := t.addTopics([]string{e.Name})
			if err != nil {
				return err
			}
			added = append(added, created...)
			continue
		case !e.ID.IsZero() && e.ID != known.id:
			t.logger.Warn("a topic's znode was replaced by another program; handling it as a new topic", "topic", e.Name, "id", e.ID, "previous id", known.id)
			t.st.removeTopic(e.Name)
			created, err := t.addTopics([]string{e.Name})
			if err != nil {
				return err
			}
			added = append(added, created...)
			continue
		case t.st.deletions[e.Name] != nil:
			if err := t.revertExpansion(known, e.TopicAssignment); err != nil {
				return err
			}
			continue
		}
		if e.ID.IsZero() {
			// A tool from before Kafka 2.8 has overwritten the znode without the id.
			e.ID, e.Mzxid = known.id, 0
			if err := t.fenced.SetTopicAssignment(t.ctx, e.Name, e.TopicAssignment); err != nil {
				return err
			}
		}
		added = append(added, t.st.addPartitions(e.Name, e.TopicAssignment)...)
		known.noteZnode(e)
	}
	if len(added) > 0 {
		t.logger.Debug("partitions were added to topics", "partitions", len(added))
	}
	t.newPartitions = append(t.newPartitions, added...)
	return nil
}

// revertExpansion removes partitions that were added to a topic during its deletion. They
// would never get a leader, and would remain after the topic is deleted.
func (t *term) revertExpansion(known *topic, found zkmeta.TopicAssignment) error {
	kept := zkmeta.TopicAssignment{ID: known.id, Partitions: map[int32]zkmeta.ReplicaAssignment{}}
	for number, p := range known.partitions {
		kept.Partitions[number] = p.assignment
	}
	if len(found.Partitions) <= len(kept.Partitions) {
		return nil
	}
	t.logger.Warn("partitions were added to a topic that is being deleted; removing them", "topic", known.name)
	return t.fenced.SetTopicAssignment(t.ctx, known.name, kept)
}
