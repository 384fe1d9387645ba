package group

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// offsets are the offsets of a group: those that are committed, those that are being written, and
// those that wait for the end of their transaction. They know nothing of members. The zero value is
// empty.
type offsets struct {
	committed        offsetTable
	pendingCommits   map[protocol.TopicPartition]partitionCommits // commits that are being written to the log; nil without any
	nextCommitNumber uint64                                       // the Commit.number of the next commit
	// transactions are offsets that become valid when their producer commits its transaction, by
	// producer id.
	transactions      map[int64]*openTransaction
	transactionMemory memorySize // what the offsets in transactions take
	// topicRevision grows whenever the set of topics with offsets, which the method topics returns, may have changed.
	topicRevision uint32
}

// storedOffset is an offset that is in the log.
type storedOffset struct {
	OffsetValue
	// batchOffset is where the commit's batch begins in __consumer_offsets. Of two commits of one partition, the one with the
	// higher batchOffset is valid.
	batchOffset int64
}

func (s *offsets) size() memorySize { return s.committed.memory + s.transactionMemory }

// empty reports whether there are no offsets of any kind.
func (s *offsets) empty() bool {
	return s.committed.len()+len(s.pendingCommits)+len(s.transactions) == 0
}

// unstable reports whether a commit of the partition is being written, or waits for the end of
// its transaction (KIP-447).
func (s *offsets) unstable(tp protocol.TopicPartition) bool {
	if s.pendingCommits[tp].n > 0 {
		return true
	}
	for _, t := range s.transactions {
		if _, ok := t.offsets[tp]; ok {
			return true
		}
	}
	return false
}

// keepThoseWithOffset returns those of the given partitions that have a committed offset, or may soon have one.
func (s *offsets) keepThoseWithOffset(partitions []protocol.TopicPartition) (list []protocol.TopicPartition) {
	for _, tp := range partitions {
		if _, ok := s.committed.get(tp); ok || s.unstable(tp) {
			list = append(list, tp)
		}
	}
	return list
}

// topics returns the topics that have an offset of any kind, sorted.
func (s *offsets) topics() []string {
	names := slices.Collect(maps.Keys(s.committed.topics))
	for tp := range s.pendingCommits {
		names = append(names, tp.Topic)
	}
	for _, t := range s.transactions {
		for tp := range t.offsets {
			names = append(names, tp.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// reviseTopicSet raises topicRevision, to signal that the topic may have entered or left the set of topics with offsets.
//
// It does nothing for a topic that has a committed offset. Such a topic has not left the set. Nor is it new there: a topic enters
// the set earlier, when the write of its first commit begins.
func (s *offsets) reviseTopicSet(topic string) {
	if !s.committed.has(topic) {
		s.topicRevision++
	}
}

// partitions returns all partitions that have an offset of any kind, sorted.
func (s *offsets) partitions() []protocol.TopicPartition {
	all := map[protocol.TopicPartition]struct{}{}
	for tp := range s.committed.all() {
		all[tp] = struct{}{}
	}
	for tp := range s.pendingCommits {
		all[tp] = struct{}{}
	}
	for _, t := range s.transactions {
		for tp := range t.offsets {
			all[tp] = struct{}{}
		}
	}
	return slices.SortedFunc(maps.Keys(all), protocol.TopicPartition.Compare)
}

// remove removes a partition's offsets of all three kinds, and reports whether there were any. If so, the caller must write
// a tombstone, because the log may have a record for the partition. (Kafka writes no tombstone for commits that are being
// written or wait for their transaction. In Kafka they therefore come back when the coordinator next loads the log.)
func (s *offsets) remove(tp protocol.TopicPartition) bool {
	found := s.committed.remove(tp)
	s.reviseTopicSet(tp.Topic)
	if pending := s.pendingCommits[tp]; pending.n > 0 {
		// Writes that have begun cannot be stopped. Mark all commits so far as invalid, so that they do not bring the offset back
		// when their writes end.
		pending.firstValid = s.nextCommitNumber
		s.pendingCommits[tp] = pending
		found = true
	}
	for id, t := range s.transactions {
		if o, ok := t.offsets[tp]; ok {
			found = true
			s.transactionMemory -= openOffsetSize(tp.Topic, o.Metadata)
			delete(t.offsets, tp)
			s.removeTransactionIfEmpty(id, t)
		}
	}
	return found
}
