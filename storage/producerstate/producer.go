package producerstate

import (
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// cachedBatches is the number of newest batches that are remembered for each producer. A client
// has at most five requests in flight per connection, so it can only repeat one of these.
const cachedBatches = 5

// Producer is the state of one producer id.
type Producer struct {
	ID               int64
	Epoch            int16 // −1 if unknown
	CoordinatorEpoch int32 // that of the newest marker, or −1
	LastTimestamp    int64 // the timestamp of the newest batch or marker, in ms
	// TxnFirstOffset is the first offset of the open transaction, −1 if none is open.
	TxnFirstOffset int64

	batches     [cachedBatches]CachedBatch // oldest first
	cachedCount int8                       // how many elements of batches are in use
	// incomplete means that the field batches may lack earlier batches that the log has. That is so after a load, because a
	// snapshot stores only the newest batch.
	incomplete bool
	// wroteAfterGap means that a batch follows the log's last gap, even if a new epoch has cleared batches. Snapshots lack the field.
	wroteAfterGap bool
	// addedInPeriod says when the leader has asked the coordinator to add this partition to the open transaction. Only version 2
	// transactions (KIP-890) use it; see Period and BeginAdd in version2.go. Snapshots lack the field.
	addedInPeriod Period
	// endedTxnOffset is an offset inside the producer's transaction that has ended last, or 0.
	//
	// A topic may begin with records that a mirror has copied, and in the source the same producer id meant another producer.
	// ForgetBefore removes what those records have left in this state. endedTxnOffset tells it whether the ended transaction was a
	// copied one. The marker's offset would not tell, because this cluster may abort a copied transaction with a marker of its own.
	endedTxnOffset int64
}

func newProducer(id int64) Producer {
	return Producer{
		ID:               id,
		Epoch:            record.NoProducerEpoch,
		CoordinatorEpoch: -1,
		LastTimestamp:    record.NoTimestamp,
		TxnFirstOffset:   -1,
	}
}

// LastBatch returns the newest batch. ok is false if none is remembered, for example after a
// marker with a new epoch.
func (p *Producer) LastBatch() (b CachedBatch, ok bool) {
	if p.cachedCount == 0 {
		return CachedBatch{}, false
	}
	return p.batches[p.cachedCount-1], true
}

// LastSequence returns the newest batch's last sequence number, or −1.
func (p *Producer) LastSequence() int32 {
	if b, ok := p.LastBatch(); ok {
		return b.LastSequence
	}
	return record.NoSequence
}

// setEpoch sets the epoch. A new epoch drops the cached batches, because its sequence numbers start again.
func (p *Producer) setEpoch(epoch int16) {
	if p.Epoch != epoch {
		p.Epoch = epoch
		p.cachedCount = 0
		p.incomplete = false
	}
}

// addBatch caches the newest batch, and drops the oldest one if there is no room.
func (p *Producer) addBatch(b CachedBatch) {
	if p.cachedCount == cachedBatches {
		copy(p.batches[:], p.batches[1:])
		p.cachedCount--
	}
	p.batches[p.cachedCount] = b
	p.cachedCount++
	if p.cachedCount == cachedBatches { // a full cache lacks nothing
		p.incomplete = false
	}
}

// CachedBatch describes a batch that was appended.
type CachedBatch struct {
	LastSequence int32
	OffsetDelta  int32 // last offset − first offset
	LastOffset   int64
	Timestamp    int64 // the batch's maximum timestamp, ms
}

func cachedBatch(b record.Batch) CachedBatch {
	return CachedBatch{
		LastSequence: b.LastSequence(),
		OffsetDelta:  b.LastOffsetDelta(),
		LastOffset:   b.LastOffset(),
		Timestamp:    b.MaxTimestamp(),
	}
}

func (c CachedBatch) FirstOffset() int64 { return c.LastOffset - int64(c.OffsetDelta) }

func (c CachedBatch) FirstSequence() int32 {
	return record.SubtractSequence(c.LastSequence, c.OffsetDelta)
}
