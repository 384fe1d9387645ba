package controller

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/twmb/franz-go/pkg/kerr"
)

// topicReader keeps the topics in the controller's memory (r.st) equal to their znodes. It watches the list of topics and
// each topic's znode. A watch fires only once, and the next read of the znode sets it again. Only the goroutine of the
// controller's event loop uses a topicReader.
type topicReader struct {
	*shared
	creator *creator

	list *zkmeta.TopicList
	// unreadable holds the topics whose znode cannot be parsed. They are ignored, and
	// reported once.
	unreadable map[string]bool
	// unwatched holds topics whose znodes lack a watch. Reading them is not urgent, because they have probably not changed. Between
	// other events, the loop calls watchNext, which reads a batch of these znodes to set their watches.
	unwatched orderedMap[string, struct{}]
	batchSize batchSizer
}

// readTopics compares the list of topics with the known topics. It reads only the znodes of
// new topics.
func (r *topicReader) readTopics() error {
	changes, err := r.list.Next(r.ctx, r.watch.topics)
	if err != nil {
		return err
	}
	if changes.Complete {
		// A complete list does not say which topics were deleted, so compare it with all known topics.
		knownNames := slices.Collect(maps.Keys(r.st.topics))
		knownNames = slices.AppendSeq(knownNames, maps.Keys(r.unreadable))
		changes.Deleted = slices.DeleteFunc(knownNames, r.list.Has)
	}
	for _, name := range changes.Deleted {
		delete(r.unreadable, name)
		if _, known := r.st.topics[name]; known {
			// If this controller had deleted the znode, it would have forgotten the topic at the same time.
			r.logger.Warn("a topic's znode was deleted by another program; forgetting the topic", "topic", name)
			r.st.removeTopic(name)
		}
	}
	created := slices.DeleteFunc(changes.Created, func(name string) bool { return r.st.topics[name] != nil || r.unreadable[name] })
	added, err := r.addTopics(created, r.watch.topicData)
	if err != nil {
		return err
	}
	r.creator.add(added)
	return nil
}

// loadTopics adds the topics when this broker has just become the controller. Reads that set watches are slow, because each
// needs its own request. With many topics, the caller therefore sets watchLater, so that leader elections do not wait for
// the watches.
func (r *topicReader) loadTopics(names []string, watchLater bool) (added []*partition, err error) {
	if !watchLater {
		return r.addTopics(names, r.watch.topicData)
	}
	for _, name := range names {
		r.unwatched.put(name, struct{}{})
	}
	return r.addTopics(names, nil)
}

// addTopics reads the assignments of topics and adds their partitions. Topics from before
// Kafka 2.8 have no id and get one here. It sets the watch w on each znode, unless w is nil.
func (r *topicReader) addTopics(names []string, w *session.Watch) (added []*partition, err error) {
	entries, err := r.zk.Topics.Assignments(r.ctx, names, w)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if errors.Is(e.Err, kerr.UnknownTopicOrPartition) {
			continue
		}
		if e.Err != nil {
			r.logger.Error("cannot read a topic's znode; ignoring the topic until the znode changes", "topic", e.Name, "err", e.Err)
			r.unreadable[e.Name] = true
			continue
		}
		partitions, err := r.addPartitions(e, protocol.NewTopicID)
		if err != nil {
			return nil, err
		}
		added = append(added, partitions...)
	}
	return added, nil
}

// addPartitions adds the new partitions in a topic's znode. If the znode has no topic id, it calls missingID for one and
// stores it.
func (r *topicReader) addPartitions(e zkmeta.TopicEntry, missingID func() protocol.TopicID) ([]*partition, error) {
	if e.ID.IsZero() {
		e.ID = missingID()
		e.Mzxid = 0 // Mzxid identifies the znode's last write. It is unknown after the write below.
		if err := r.fenced.SetTopicAssignment(r.ctx, e.Name, e.TopicAssignment); err != nil {
			return nil, err
		}
	}
	added := r.st.addPartitions(e.Name, e.TopicAssignment)
	r.st.topics[e.Name].recordZnodeVersion(e)
	return added, nil
}

// readAssignmentsUnlessOwnWrite reads the changed znodes of topics, except those that this controller has written itself.
// Such a znode probably has nothing new, and needs only a new watch. It is left to watchNext, so that other events need not wait.
func (r *topicReader) readAssignmentsUnlessOwnWrite(changed map[string]bool) error {
	for name := range changed {
		if topic := r.st.topics[name]; topic != nil && topic.ownWrite {
			r.unwatched.put(name, struct{}{})
			delete(changed, name)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return r.readAssignments(changed)
}

func (r *topicReader) watchNext() error {
	next := r.unwatched.take(r.batchSize.size())
	begin := time.Now()
	defer r.batchSize.recordStep(len(next), begin)
	names := make(map[string]bool, len(next))
	for _, e := range next {
		names[e.key] = true
		if topic := r.st.topics[e.key]; topic != nil {
			topic.ownWrite = false // after this read, the watch fires only for a new write
		}
	}
	return r.readAssignments(names)
}

// readAssignments reads topics whose znode has changed. A topic may have more partitions,
// or may have been replaced by another one of the same name.
func (r *topicReader) readAssignments(changed map[string]bool) error {
	names := slices.Sorted(maps.Keys(changed))
	// A znode that still has the known Mzxid comes back as Unchanged, and is not decoded.
	knownMzxid := func(name string) int64 {
		if topic := r.st.topics[name]; topic != nil {
			return topic.znode.Mzxid
		}
		return 0
	}
	entries, err := r.zk.Topics.ChangedAssignments(r.ctx, names, knownMzxid, r.watch.topicData)
	if err != nil {
		return err
	}
	var added []*partition
	for _, e := range entries {
		known := r.st.topics[e.Name]
		var partitions []*partition
		switch {
		case e.Unchanged: // this controller has already read or written this version
		case errors.Is(e.Err, kerr.UnknownTopicOrPartition): // readTopics handles the deletion
		case e.Err != nil:
			r.logger.Error("cannot read a topic's changed znode; keeping the last known assignment", "topic", e.Name, "err", e.Err)
		case known == nil: // for example, the znode was unreadable and has been repaired
			delete(r.unreadable, e.Name)
			partitions, err = r.addTopics([]string{e.Name}, r.watch.topicData)
		case !e.ID.IsZero() && e.ID != known.id:
			r.logger.Warn("a topic's znode was replaced by another program; handling it as a new topic",
				"topic", e.Name, "id", e.ID, "previous id", known.id)
			r.st.removeTopic(e.Name)
			partitions, err = r.addTopics([]string{e.Name}, r.watch.topicData)
		case r.st.deletions[e.Name] != nil:
			err = r.revertExpansion(known, e.TopicAssignment)
		default:
			// The topic may have new partitions. If a tool from before Kafka 2.8 has dropped the id from the znode, restore it.
			partitions, err = r.addPartitions(e, func() protocol.TopicID { return known.id })
		}
		if err != nil {
			return err
		}
		added = append(added, partitions...)
	}
	if len(added) > 0 {
		r.logger.Debug("partitions were added to topics", "partitions", len(added))
	}
	r.creator.add(added)
	return nil
}

// revertExpansion removes partitions that were added to a topic during its deletion. They
// would never get a leader, and would remain after the topic is deleted.
func (r *topicReader) revertExpansion(known *topic, found zkmeta.TopicAssignment) error {
	kept := zkmeta.TopicAssignment{ID: known.id, Partitions: map[int32]zkmeta.ReplicaAssignment{}}
	for number, p := range known.partitions {
		kept.Partitions[number] = p.assignment
	}
	if len(found.Partitions) <= len(kept.Partitions) {
		return nil
	}
	r.logger.Warn("partitions were added to a topic that is being deleted; removing them", "topic", known.name)
	return r.fenced.SetTopicAssignment(r.ctx, known.name, kept)
}
