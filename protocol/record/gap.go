package record

import "github.com/gracchus-mq/gracchus/protocol/wire"

// A gap is a batch without records that covers offsets which must not be used again, because their records may be lost. Compaction
// leaves empty batches too, so all clients skip them.

// Gap builds a gap of this many offsets, with base offset 0 and no leader epoch. It has no timestamp, so that no search by time
// finds it, and it does not delay the retention of its segment.
func Gap(offsets int32) Batch {
	b := make(Batch, HeaderSize)
	wire.PutInt32(b[posLength:], HeaderSize-LogOverhead)
	b.SetLeaderEpoch(NoLeaderEpoch)
	b[posMagic] = 2
	wire.PutInt32(b[posLastOffsetDelta:], offsets-1)
	wire.PutInt64(b[posBaseTimestamp:], NoTimestamp)
	wire.PutInt64(b[posMaxTimestamp:], NoTimestamp)
	b.putProducer(NoProducerID, NoProducerEpoch, NoSequence)
	b.updateCRC()
	return b
}

// IsGap reports whether Gap has built the batch. It needs only the header. An empty batch of compaction keeps its timestamp.
func (b Batch) IsGap() bool {
	return b.Count() == 0 && !b.HasProducerID() && b.MaxTimestamp() == NoTimestamp
}

// GuessedGapOffsets is the size of a gap if nothing shows how far the partition had come.
const GuessedGapOffsets = 1_000_000_000

// MaxGapOffsets is the greatest size of a gap. Such a gap takes thousands of segments. Only a corrupt value can ask for more.
const MaxGapOffsets = 1 << 43

// Filler builds an empty batch for this many offsets, like those that compaction leaves. It has base offset 0 and no leader epoch.
func Filler(offsets int32, timestamp int64) Batch {
	b := Gap(offsets)
	wire.PutInt64(b[posMaxTimestamp:], timestamp)
	b.updateCRC()
	return b
}
