package group

import (
	"iter"
	"maps"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A producer can commit a group's offsets within a transaction. Such offsets wait in an openTransaction until a marker in the log
// commits or aborts the transaction. A marker applies to exactly those offsets of its producer that come before it in the log.
// The group may learn of a marker before it learns that an earlier commit is written. The code therefore compares log positions:
// batchOffset is the position of a stored offset, and Marker.Offset that of a marker.

// Producer is the producer of a transaction.
type Producer struct {
	ID    int64
	Epoch int16
}

// openTransaction has the offsets that a producer has committed for a group in a transaction that
// has not ended.
type openTransaction struct {
	offsets map[protocol.TopicPartition]storedOffset // offsets that are in the log
	// pendingCommits counts the commits that are being written.
	pendingCommits int
	// markers are the transaction markers that arrived while commits were being written. They are
	// kept because only the position in the log shows whether a commit or a marker came first.
	markers []coordinator.Marker
}

// transaction returns the open transaction of a producer, and opens one if there is none.
func (s *offsets) transaction(producerID int64) *openTransaction {
	t := s.transactions[producerID]
	if t == nil {
		t = &openTransaction{offsets: map[protocol.TopicPartition]storedOffset{}}
		if s.transactions == nil {
			s.transactions = map[int64]*openTransaction{}
		}
		s.transactions[producerID] = t
	}
	return t
}

// storeInTransaction stores an offset that is in the log and becomes valid when its transaction
// is committed.
func (s *offsets) storeInTransaction(producerID int64, tp protocol.TopicPartition, o storedOffset) {
	t := s.transaction(producerID)
	for _, marker := range t.markers {
		if o.batchOffset < marker.Offset { // this marker has already ended the offset's transaction
			if marker.Commit {
				s.committed.put(tp, o)
			}
			return
		}
	}
	if old, there := t.offsets[tp]; there {
		if old.batchOffset > o.batchOffset { // of two commits, the later one in the log wins
			return
		}
		s.transactionMemory -= openOffsetSize(tp.Topic, old.Metadata)
	}
	s.transactionMemory += openOffsetSize(tp.Topic, o.Metadata)
	t.offsets[tp] = o
}

// endTransactionalCommit is called when a commit is written, or has failed.
func (s *offsets) endTransactionalCommit(producerID int64) {
	t := s.transaction(producerID)
	t.pendingCommits--
	if t.pendingCommits == 0 { // no offset is left that could lie before one of the kept markers
		t.markers = nil
	}
	s.removeTransactionIfEmpty(producerID, t)
}

func (s *offsets) removeTransactionIfEmpty(producerID int64, t *openTransaction) {
	if t.pendingCommits == 0 && len(t.offsets) == 0 {
		delete(s.transactions, producerID)
	}
}

// endTransaction makes the offsets of a transaction valid, or drops them. It reports whether the
// producer has committed more offsets after the marker, or is committing some.
func (s *offsets) endTransaction(marker coordinator.Marker) (open bool) {
	t := s.transactions[marker.ProducerID]
	if t == nil {
		return false
	}
	for tp, o := range t.offsets {
		if o.batchOffset >= marker.Offset { // it belongs to the producer's next transaction
			continue
		}
		delete(t.offsets, tp)
		s.transactionMemory -= openOffsetSize(tp.Topic, o.Metadata)
		if marker.Commit {
			s.committed.put(tp, o)
		}
		s.reviseTopicSet(tp.Topic)
	}
	if t.pendingCommits > 0 { // storeInTransaction applies the marker to those commits once they are written
		t.markers = append(t.markers, marker)
	}
	s.removeTransactionIfEmpty(marker.ProducerID, t)
	return s.transactions[marker.ProducerID] != nil
}

// Package coordinator calls the next two methods (see coordinator.Transactions). With them it learns which producers have
// open transactions in a group, and passes their markers on.

func (g *group) openTransactions() iter.Seq[int64] { return maps.Keys(g.offsets.transactions) }

func (g *group) endTransaction(_ time.Time, marker coordinator.Marker, _ *effects) (open bool) {
	return g.offsets.endTransaction(marker)
}
