package record

import "github.com/gracchus-mq/gracchus/protocol/wire"

// SyncPoint builds a batch without records that has the mark SyncSequence. A replica syncs its log to disk before it acknowledges such
// a batch. It takes one offset. ts is its timestamp in ms.
func SyncPoint(ts int64) Batch {
	b := Gap(1)
	wire.PutInt64(b[posMaxTimestamp:], ts)
	b.putProducer(NoProducerID, NoProducerEpoch, SyncSequence)
	b.updateCRC()
	return b
}

// IsSyncPoint reports whether SyncPoint has built the batch. It needs only the header.
func (b Batch) IsSyncPoint() bool { return b.Count() == 0 && b.WantsSync() }
