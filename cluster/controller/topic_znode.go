package controller

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file writes the assignments of moves to the topics' znodes. topic.znode caches the version of a znode, so that a write needs no
// read first. Its Mzxid is the ZooKeeper transaction that has changed the znode last, or 0 if nothing is cached.

type newAssignments map[*topic]map[int32]zkmeta.ReplicaAssignment

func (n newAssignments) add(p *partition, a zkmeta.ReplicaAssignment) {
	if n[p.topic] == nil {
		n[p.topic] = map[int32]zkmeta.ReplicaAssignment{}
	}
	n[p.topic][p.Partition] = a
}

// writeAssignments writes assignments to the topics' znodes. It returns the errors of topics
// whose znodes could not be written.
func (m *mover) writeAssignments(assignments newAssignments) (failed map[string]error, err error) {
	topics := make(map[string]*topic, len(assignments))
	for topic := range assignments {
		topics[topic.name] = topic
	}
	names := slices.Sorted(maps.Keys(topics))
	entries := make([]zkmeta.TopicEntry, len(names))
	for i, name := range names {
		entries[i] = topics[name].entry()
	}
	results, err := m.fenced.EditTopics(m.ctx, entries, func(name string, a *zkmeta.TopicAssignment) bool {
		if !a.ID.IsZero() && a.ID != topics[name].id {
			return false // write nothing: the znode now belongs to another topic of the same name
		}
		a.ID = topics[name].id // the znode may have no id
		changed := false
		for number, next := range assignments[topics[name]] {
			changed = changed || !a.Partitions[number].Equal(next)
			a.Partitions[number] = next
		}
		return changed
	})
	if err != nil {
		return nil, err
	}
	failed = map[string]error{}
	for _, r := range results {
		if r.Err == nil {
			topics[r.Name].znode = zkmeta.TopicEntry{Name: r.Name, ZkVersion: r.ZkVersion, Mzxid: r.Mzxid}
			topics[r.Name].ownWrite = true // the znode's watch will fire; remember that the controller itself has caused that
			continue
		}
		failed[r.Name] = r.Err
		if !errors.Is(r.Err, kerr.UnknownTopicOrPartition) { // readTopics handles deleted topics
			m.logger.Error("cannot write the replicas of a topic's partitions", "topic", r.Name, "err", r.Err)
		}
	}
	return failed, nil
}

// entry returns the version and content of the topic's znode. If the cached version is not valid, it returns only the name.
func (t *topic) entry() zkmeta.TopicEntry {
	e := zkmeta.TopicEntry{Name: t.name}
	if t.znode.Mzxid != 0 {
		e = t.znode
		e.ID = t.id
		e.Partitions = make(map[int32]zkmeta.ReplicaAssignment, len(t.partitions))
		for number, p := range t.partitions {
			e.Partitions[number] = p.inZnode()
		}
	}
	return e
}

// recordZnodeVersion stores the version of the topic's znode after it was read. It stores none if the znode differs from the
// assignments that the controller has.
func (t *topic) recordZnodeVersion(e zkmeta.TopicEntry) {
	t.znode = zkmeta.TopicEntry{Name: t.name}
	if e.ID != t.id || len(e.Partitions) != len(t.partitions) {
		return
	}
	for number, a := range e.Partitions {
		if p := t.partitions[number]; p == nil || !p.inZnode().Equal(a) {
			return
		}
	}
	t.znode.ZkVersion = e.ZkVersion
	t.znode.Mzxid = e.Mzxid
}

// inZnode returns the partition's assignment in the topic's znode. During a move it can differ from p.assignment, which is the
// one that brokers know.
func (p *partition) inZnode() zkmeta.ReplicaAssignment {
	if p.move != nil {
		return p.move.assignmentInZnode
	}
	return p.assignment
}

// smallZnodePartitions is the number of partitions up to which a znode is written without a delay, and with all changes at once.
const smallZnodePartitions = 100

// movesPerWrite returns how many moves one write of the topic's znode may start or end. Moving all partitions of a large topic
// in one write would keep the loop busy for too long. But each write sends the whole znode, so there must be only a few writes.
func (t *topic) movesPerWrite() int {
	const writesForAllPartitions = 8
	return max(smallZnodePartitions, len(t.partitions)/writesForAllPartitions)
}
