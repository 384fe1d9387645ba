package record

import "github.com/gracchus-mq/gracchus/protocol/wire"

// settlementSequence is the base sequence of a settlement. A batch without a producer id has no other use for that field.
const settlementSequence int32 = 1

// Settlement builds the empty batch with which a leader stores that it has settled the transactions before a [Gap]. It takes one
// offset. ts is its timestamp in ms.
func Settlement(ts int64) Batch {
	b := Gap(1)
	wire.PutInt64(b[posMaxTimestamp:], ts)
	b.putProducer(NoProducerID, NoProducerEpoch, settlementSequence)
	b.updateCRC()
	return b
}

// IsSettlement reports whether Settlement has built the batch. It needs only the header.
func (b Batch) IsSettlement() bool {
	return b.Count() == 0 && !b.HasProducerID() && b.BaseSequence() == settlementSequence
}

// IsBlank reports whether the batch is a [Gap] or a [Settlement]. It needs only the header, of any format.
func (b Batch) IsBlank() bool {
	return len(b) >= HeaderSize && b.Magic() >= 2 && (b.IsGap() || b.IsSettlement())
}
