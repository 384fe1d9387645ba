package coordinators

import (
	"context"
	"sync"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/txn"
)

// Answer answers an inquiry of another broker, or of this one. With inquiry.Sync, a transaction coordinator is the one who asks: before
// a commit, these partitions of __consumer_offsets must be synced to disk on all in-sync replicas.
func (s *Set) Answer(ctx context.Context, inquiry *txn.Inquiry) *txn.Answer {
	if len(inquiry.Sync) == 0 {
		return s.Transactions.Answer(ctx, inquiry)
	}
	answer := &txn.Answer{}
	var mu sync.Mutex
	_ = forAll(inquiry.Sync, func(tp protocol.TopicPartition) error { // the coordinator asks again for what the answer lacks
		p, err := s.settler.deps.Replicas.Partition(tp)
		if err != nil || tp.Topic != protocol.ConsumerOffsetsTopic {
			return err
		}
		if err := s.settler.await(ctx, p.SyncEverywhere); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		answer.Synced = append(answer.Synced, tp)
		return nil
	})
	return answer
}
