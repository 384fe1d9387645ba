package coordinators

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/txn"
)

// An "orphan" is an open transaction that the transaction log has lost. Its partition does not notice that loss, and may be offline at
// the time. So a leader asks about each transaction that stays open for settleInterval. It asks again only if a partition of the
// transaction log has got a new leader epoch, because a loss there always comes with a new epoch.

// openKey identifies an open transaction.
type openKey struct {
	tp                      protocol.TopicPartition
	producerID, firstOffset int64
}

// watch is what the settler remembers about an open transaction.
type watch struct {
	seen time.Time
	// checkedIn is the value of coordinatorEpochs before the coordinators last answered, or 0.
	checkedIn int64
}

// candidate is an open transaction to ask about.
type candidate struct {
	in       *replica.Transactions
	producer producerstate.Producer
}

func (c candidate) key() openKey { return openKey{c.in.TP, c.producer.ID, c.producer.TxnFirstOffset} }

// coordinatorEpochs returns a positive number that grows with each leader epoch of the transaction log.
func (s *settler) coordinatorEpochs() int64 {
	sum := int64(1)
	if topic, found := s.deps.View.Snapshot().Topic(protocol.TransactionStateTopic); found {
		for i := range topic.Partitions {
			sum += int64(max(topic.Partitions[i].LeaderEpoch, 0))
		}
	}
	return sum
}

func (s *settler) abortOrphans(ctx context.Context, partitions []*replica.Transactions) error {
	epochs := s.coordinatorEpochs()
	due := s.updateWatched(partitions, epochs)
	if len(due) == 0 {
		return nil
	}
	// Nearly always no partition of the log has a gap. An empty inquiry finds that out, and costs the coordinators nothing.
	if f := s.set.Transactions.InquireAll(ctx, &txn.Inquiry{}); !f.HasGap {
		if f.Incomplete == nil {
			s.markChecked(due, epochs)
		}
		return f.Incomplete
	}
	for some := range slices.Chunk(due, maxQuestions) {
		if err := s.abortOrphansAmong(ctx, some, epochs); err != nil {
			return err
		}
	}
	return nil
}

// updateWatched replaces s.watched, and returns the transactions to ask about.
func (s *settler) updateWatched(partitions []*replica.Transactions, epochs int64) (due []candidate) {
	before := s.watched
	s.watched = map[openKey]watch{}
	now := time.Now()
	for _, t := range partitions {
		for _, producer := range t.Producers {
			// Skip a producer without an open transaction, and one whose transaction a mirror has copied, which no coordinator here
			// knows.
			if producer.TxnFirstOffset < 0 || t.Copied[producer.ID] {
				continue
			}
			c := candidate{t, producer}
			w, found := before[c.key()]
			if !found {
				w.seen = now
			}
			s.watched[c.key()] = w
			if now.Sub(w.seen) >= settleInterval && w.checkedIn != epochs {
				due = append(due, c)
			}
		}
	}
	return due
}

func (s *settler) markChecked(candidates []candidate, epochs int64) {
	for _, c := range candidates {
		s.watched[c.key()] = watch{seen: s.watched[c.key()].seen, checkedIn: epochs}
	}
}

// abortOrphansAmong asks about transactions that were open before the inquiry. If a coordinator does not know one, it has either ended
// since, or is an orphan.
func (s *settler) abortOrphansAmong(ctx context.Context, candidates []candidate, epochs int64) error {
	var inquiry txn.Inquiry
	for _, c := range candidates {
		inquiry.Open = append(inquiry.Open, openOf(c.in, c.producer))
	}
	f := s.set.Transactions.InquireAll(ctx, &inquiry)
	allHaveAnswered := f.Incomplete == nil && !f.HasUnknown // HasUnknown: a broker does not understand inquiries
	var endings []ending
	var losses []replicastatus.Loss
	for _, c := range candidates {
		verdict, isKnown := f.Verdicts[openOf(c.in, c.producer)]
		isOrphan := verdict.Outcome == txn.Abort || !isKnown && allHaveAnswered
		if !isOrphan || !c.in.IsStillOpen(c.producer) {
			continue
		}
		endings = append(endings, newEnding(c.in, c.producer, &f))
		first := c.producer.TxnFirstOffset
		losses = append(losses, s.loss(c.in, verdict.ID, c.producer.ID, first, first+1,
			"The coordinator has lost a transaction. It was aborted in this partition, and may be committed in others."))
	}
	if err := s.recordLosses(ctx, losses); err != nil {
		return err
	}
	if err := forAll(endings, func(e ending) error { return s.end(ctx, e) }); err != nil {
		return err
	}
	if f.Incomplete == nil {
		s.markChecked(candidates, epochs)
	}
	return f.Incomplete
}
