package coordinators

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/txn"
)

// A partition with an unsettled gap refuses transactions, so its producers' state stands still. The leader settles it in steps
// that the next leader can repeat after a crash at any point:
//
//  1. It asks all coordinators. They make sure that no open transaction of the partition can commit.
//  2. It reports the transactions that may have lost a part.
//  3. It ends the open transactions.
//  4. It appends a record.Settlement, which opens the partition again.

// settleGaps settles partitions, in as few inquiries as their size allows.
func (s *settler) settleGaps(ctx context.Context, partitions []*replica.Transactions) error {
	var errs []error
	for len(partitions) > 0 {
		inquiry, n := s.nextInquiry(partitions)
		findings := s.set.Transactions.InquireAll(ctx, inquiry)
		if findings.Incomplete != nil {
			return findings.Incomplete
		}
		errs = append(errs, s.applyFindings(ctx, partitions[:n], &findings))
		partitions = partitions[n:]
	}
	return errors.Join(errs...)
}

// nextInquiry returns an inquiry about the first n partitions.
func (s *settler) nextInquiry(partitions []*replica.Transactions) (inquiry *txn.Inquiry, n int) {
	inquiry = &txn.Inquiry{}
	producers := 0
	for ; n < len(partitions) && len(inquiry.Gaps)+len(inquiry.Open) < maxQuestions && producers < maxProducers; n++ {
		s.addGap(inquiry, partitions[n])
		producers += len(partitions[n].Producers)
	}
	return inquiry, n
}

func (s *settler) addGap(inquiry *txn.Inquiry, t *replica.Transactions) {
	closedFor := time.Since(s.closedSince(t.TP, t.LeaderEpoch))
	inquiry.Gaps = append(inquiry.Gaps, txn.PartitionGap{TP: t.TP, ClosedMS: closedFor.Milliseconds(), MayHideSynced: true})
	for _, producer := range t.Producers {
		if isInterrupted(t, producer) && !t.Copied[producer.ID] { // no coordinator here knows a transaction that a mirror has copied
			inquiry.Open = append(inquiry.Open, openOf(t, producer))
		}
	}
}

// isInterrupted reports whether a producer's open transaction has begun before the gap. Only a leader that does not settle gaps, such
// as Kafka, can have accepted a later one.
func isInterrupted(t *replica.Transactions, producer producerstate.Producer) bool {
	return producer.TxnFirstOffset >= 0 && producer.TxnFirstOffset < t.Gap.To
}

// applyFindings carries out the steps 2 to 4.
func (s *settler) applyFindings(ctx context.Context, partitions []*replica.Transactions, f *txn.Findings) error {
	suspects := map[protocol.TopicPartition][]txn.Suspect{}
	for _, suspect := range f.Suspects {
		suspects[suspect.TP] = append(suspects[suspect.TP], suspect)
	}
	endings := map[*replica.Transactions][]ending{}
	var losses []replicastatus.Loss
	for _, t := range partitions {
		for _, producer := range t.Producers {
			if isInterrupted(t, producer) {
				endings[t] = append(endings[t], newEnding(t, producer, f))
			}
		}
		losses = append(losses, s.lossesOf(t, endings[t], suspects[t.TP])...)
	}
	if err := s.recordLosses(ctx, losses); err != nil {
		return err
	}
	return forAll(partitions, func(t *replica.Transactions) error {
		if err := forAll(endings[t], func(e ending) error { return s.end(ctx, e) }); err != nil {
			return err
		}
		if err := s.await(ctx, t.FinishSettling); err != nil {
			return err
		}
		s.forgetClosure(t.TP)
		return nil
	})
}

// lossesOf returns one report for each producer whose transactions may have lost a part in a partition.
func (s *settler) lossesOf(t *replica.Transactions, endings []ending, suspects []txn.Suspect) (losses []replicastatus.Loss) {
	reported := map[int64]bool{}
	report := func(id string, producerID, from int64, detail string) {
		if !reported[producerID] {
			reported[producerID] = true
			losses = append(losses, s.loss(t, id, producerID, from, t.Gap.To, detail))
		}
	}
	// Only a producer's first report is kept. Aborts come first, because only their reports point to records before the gap. A
	// Doomed suspect is still open, and must abort.
	for _, e := range endings {
		if e.verdict.Outcome != txn.Commit {
			report(e.verdict.ID, e.producer.ID, e.producer.TxnFirstOffset,
				"Records of a transaction are still in the log, but aborted. It may be committed in other partitions, and so may later ones.")
		}
	}
	producers := map[int64]producerstate.Producer{}
	for _, producer := range t.Producers {
		producers[producer.ID] = producer
	}
	for _, suspect := range suspects {
		if !suspect.Doomed && s.lacksMarker(producers, suspect) {
			report(suspect.ID, suspect.ProducerID, t.Gap.From, "Committed transactions may lack records in this partition.")
		}
	}
	for _, e := range endings {
		if e.verdict.Outcome == txn.Commit {
			report(e.verdict.ID, e.producer.ID, t.Gap.From, "A committed transaction may lack its last records in this partition.")
		}
	}
	for _, suspect := range suspects {
		if suspect.Doomed {
			report(suspect.ID, suspect.ProducerID, t.Gap.From, "The open transaction may have lost records, so it cannot commit.")
		}
	}
	return losses
}

// lacksMarker reports whether a partition has not got the marker of a commit. In version 1 of the transaction protocol, only the time
// shows that.
func (s *settler) lacksMarker(producers map[int64]producerstate.Producer, commit txn.Suspect) bool {
	producer, isKnown := producers[commit.ProducerID]
	switch {
	case !isKnown: // unless the producer has expired
		return time.Since(time.UnixMilli(commit.TimeMS)) < s.deps.Config.Producers.Expiration
	case commit.Version2:
		return producer.Epoch < commit.Epoch
	}
	return producer.Epoch <= commit.Epoch && producer.LastTimestamp < commit.TimeMS
}
