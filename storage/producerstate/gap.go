package producerstate

import "github.com/gracchus-mq/gracchus/protocol/record"

// Gap is the log's last gap (see record.Gap). Producers may have lost batches and markers there. The zero value means that
// there is none.
type Gap struct {
	From, To int64
	// Unsettled means that no record.Settlement follows the gap. The leader appends that empty batch when it has brought the partition's
	// transactions into agreement with their coordinators. An unsettled gap includes the unsettled ones before it.
	Unsettled bool
}

// Gap returns the log's last gap.
func (s *State) Gap() Gap { return s.gap }

// appendEmpty records a batch without records and without a producer.
func (s *State) appendEmpty(b record.Batch) {
	switch {
	case b.IsSettlement():
		s.gap.Unsettled = false
	case b.IsGap():
		if !s.gap.Unsettled {
			s.gap = Gap{From: b.BaseOffset(), Unsettled: true}
		}
		s.gap.To = b.NextOffset()
		for _, p := range s.producers.byID {
			p.wroteAfterGap = false
		}
	}
}

// mayHaveLostBatches reports whether the producer has written no batch since the last gap.
func (s *State) mayHaveLostBatches(p *Producer) bool {
	if s.gap.To == 0 || p.wroteAfterGap {
		return false
	}
	last, hasBatch := p.LastBatch()
	return !hasBatch || last.LastOffset < s.gap.To
}

// skipsLostBatches reports whether a batch that is out of order may follow batches that are lost in the gap. The producer got their
// acknowledgements, and cannot send them again. librdkafka would treat a refusal as a fatal error.
func (s *State) skipsLostBatches(p *Producer, b record.Batch) bool {
	if !s.mayHaveLostBatches(p) {
		return false
	}
	last, hasBatch := p.LastBatch()
	return !hasBatch || b.ProducerEpoch() != p.Epoch || record.SequenceBefore(last.LastSequence, b.BaseSequence())
}

// KnowsNextSequence reports whether Check accepts only one sequence number for the producer's next batch.
func (s *State) KnowsNextSequence(id int64) bool {
	p, known := s.producers.get(id)
	return known && !s.mayHaveLostBatches(p)
}

// Kafka's snapshots have no field for the gap, so it is stored as a producer with the id −1. Its timestamp is negative, so Kafka
// drops it as expired. This bit is in the place of the coordinator epoch.
const unsettledBit = 1

// IsGap reports whether this entry of a snapshot describes the log's last gap, and no producer.
func (p *Producer) IsGap() bool { return p.ID == record.NoProducerID }

func (g Gap) snapshotEntry() *Producer {
	p := newProducer(record.NoProducerID)
	p.addBatch(CachedBatch{LastSequence: record.NoSequence, LastOffset: g.To - 1})
	p.LastTimestamp = -1 - g.From
	p.CoordinatorEpoch = 0
	if g.Unsettled {
		p.CoordinatorEpoch |= unsettledBit
	}
	return &p
}

func gapOfSnapshotEntry(p *Producer) Gap {
	last, ok := p.LastBatch()
	if !ok {
		return Gap{}
	}
	return Gap{
		From:      -1 - p.LastTimestamp,
		To:        last.LastOffset + 1,
		Unsettled: p.CoordinatorEpoch&unsettledBit != 0,
	}
}
