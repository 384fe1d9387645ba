// Package producerstate holds what a partition knows about its producers: sequence numbers, which make appends idempotent (KIP-98),
// epochs, which fence old producers, and open transactions, which limit what read_committed consumers can read. A snapshot is a file
// with that state at one offset.
package producerstate

import (
	"maps"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Origin says who has written a batch, such as a client or a coordinator.
type Origin = record.Origin

// State has the producers of one partition. It is not safe for concurrent use. The partition's
// log calls all methods with its lock held.
type State struct {
	expiration time.Duration
	producers  table
	// open has the open transactions. completed has the ended ones whose marker may still be above the high
	// watermark. Both ascend by first offset.
	open, completed []transaction
	endOffset       int64
	gap             Gap
	search          Search // progress of the search in the log for the batches that a snapshot lacks

	// A verification asks the coordinator whether a transaction is open, before its first batch is appended.
	verificationRequired func() bool
	verifying            map[int64]*Verification // by producer id; nil if empty
}

// New returns an empty state at offset 0. Expire removes a producer that has no open
// transaction and was inactive for expiration (producer.id.expiration.ms).
func New(expiration time.Duration) *State {
	return &State{expiration: expiration}
}

// SetExpiration replaces the limit that New got.
func (s *State) SetExpiration(expiration time.Duration) { s.expiration = expiration }

// EndOffset returns the offset after the last batch in the state.
func (s *State) EndOffset() int64 { return s.endOffset }

// Len returns the number of producers.
func (s *State) Len() int { return int(s.producers.size) }

// Producers returns copies of the producers, in no order.
func (s *State) Producers() []Producer {
	producers := make([]Producer, 0, s.Len())
	for _, p := range s.producers.byID {
		producers = append(producers, *p)
	}
	return producers
}

// Producer returns a copy of one producer's state.
func (s *State) Producer(id int64) (Producer, bool) {
	if p, ok := s.producers.get(id); ok {
		return *p, true
	}
	return Producer{}, false
}

// Load replaces the state with the producers of a snapshot at endOffset, except those that have
// expired by nowMS.
func (s *State) Load(producers []Producer, endOffset, nowMS int64) {
	s.Reset(endOffset)
	// The snapshot has only the newest batch of each producer. A later search of the log finds the earlier batches.
	s.search = Search{Before: endOffset, Left: MaxSearchedBatches}
	for _, p := range producers {
		if p.IsGap() {
			s.gap = gapOfSnapshotEntry(&p)
			continue
		}
		if s.expired(&p, nowMS) {
			continue
		}
		s.producers.put(&p)
		if p.TxnFirstOffset >= 0 {
			s.open = insert(s.open, transaction{
				producerID:  p.ID,
				firstOffset: p.TxnFirstOffset,
				marker:      -1,
				timestamp:   p.LastTimestamp,
			})
		}
	}
}

// Reset replaces the state with an empty one at endOffset.
func (s *State) Reset(endOffset int64) {
	s.producers = table{}
	clear(s.verifying)
	s.open = s.open[:0]
	s.completed = s.completed[:0]
	s.endOffset = endOffset
	s.search = Search{}
	s.gap = Gap{}
}

// TruncateBefore notes that the log now starts at logStart. Producers stay even if all their
// records are gone, so that they can continue their sequence numbers.
func (s *State) TruncateBefore(logStart int64) {
	s.forgetCompleted(logStart)
	s.endOffset = max(s.endOffset, logStart)
}

// Expire removes the producers that have been inactive for too long, and old verifications that no
// batch has used.
func (s *State) Expire(nowMS int64) {
	s.producers.deleteFunc(func(p *Producer) bool { return s.expired(p, nowMS) })
	maps.DeleteFunc(s.verifying, func(_ int64, v *Verification) bool {
		awaitsCoordinator := v.pending != 0
		return !awaitsCoordinator && nowMS-v.requestedMS >= s.expiration.Milliseconds()
	})
}

func (s *State) expired(p *Producer, nowMS int64) bool {
	return p.TxnFirstOffset < 0 && nowMS-p.LastTimestamp >= s.expiration.Milliseconds()
}
