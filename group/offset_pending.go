package group

import (
	"sync"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A committed offset takes effect only when it is in the log. This file tracks the commits that are being written: beginCommit
// counts them in offsets.pendingCommits, and commitWritten stores their offsets. A commit with a Producer is part of a transaction.

// partitionCommits are the commits of one partition that are being written to the log.
type partitionCommits struct {
	n int // how many there are
	// firstValid is the Commit.number from which commits still count. It is raised when the offset is deleted while commits are
	// being written. Those commits must not store the offset, because a tombstone follows their records in the log.
	firstValid uint64
}

// sparePendingCommits pools empty maps for offsets.pendingCommits. A group holds such a map only
// while a commit is being written, because the memory limit does not count the map.
var sparePendingCommits = sync.Pool{New: func() any { return map[protocol.TopicPartition]partitionCommits{} }}

// beginCommit records that the offsets of a commit are being written, except those with an error.
func (s *offsets) beginCommit(c *Commit) {
	if s.pendingCommits == nil {
		s.pendingCommits = sparePendingCommits.Get().(map[protocol.TopicPartition]partitionCommits)
	}
	c.number = s.nextCommitNumber
	s.nextCommitNumber++
	for i := range c.Offsets {
		if o := &c.Offsets[i]; o.Err == nil {
			pending := s.pendingCommits[o.TopicPartition()]
			pending.n++
			s.pendingCommits[o.TopicPartition()] = pending
		}
	}
	s.reviseTopicSetFor(c)
	if c.Producer != nil {
		s.transaction(c.Producer.ID).pendingCommits++
	}
}

// commitWritten is called when the write of a commit has succeeded or failed. base is the first offset of the write's batch.
// It is kept with each committed offset, so that of two commits for a partition, the one that is later in the log wins.
func (s *offsets) commitWritten(c *Commit, base int64, err error) {
	for i := range c.Offsets {
		o := &c.Offsets[i]
		if o.Err != nil {
			continue
		}
		tp := o.TopicPartition()
		deleted := s.endCommit(tp, c.number)
		o.Err = err
		if err != nil || deleted {
			continue
		}
		stored := storedOffset{o.value(c.timeMS), base}
		if c.Producer != nil {
			s.storeInTransaction(c.Producer.ID, tp, stored)
		} else {
			s.committed.put(tp, stored)
		}
	}
	if c.Producer != nil {
		s.endTransactionalCommit(c.Producer.ID)
	}
	s.reviseTopicSetFor(c)
	if len(s.pendingCommits) == 0 {
		sparePendingCommits.Put(s.pendingCommits)
		s.pendingCommits = nil
	}
}

// endCommit ends the commit of one partition. It reports whether the offset was deleted since
// beginCommit.
func (s *offsets) endCommit(tp protocol.TopicPartition, number uint64) (deleted bool) {
	pending := s.pendingCommits[tp]
	pending.n--
	if pending.n > 0 {
		s.pendingCommits[tp] = pending
	} else {
		delete(s.pendingCommits, tp)
	}
	return number < pending.firstValid
}

// reviseTopicSetFor records that the set of topics in which the group has offsets may have changed. The coordinator keeps an index
// of groups by topic, which must then be updated. Consecutive offsets of one topic need only one call of reviseTopicSet.
func (s *offsets) reviseTopicSetFor(c *Commit) {
	for i := range c.Offsets {
		if i == 0 || c.Offsets[i-1].Topic != c.Offsets[i].Topic {
			s.reviseTopicSet(c.Offsets[i].Topic)
		}
	}
}
