package commitlog

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// offsetsPerGapBatch is the most offsets in one batch of a gap. A segment spans fewer than 2³¹ offsets, so this leaves room for records.
const offsetsPerGapBatch = 1 << 30

// AppendGap appends empty batches (see record.Gap), so that the next record gets the offset upTo. It does nothing if the log is
// that long already. The partition serves nobody until then, so the batches may use the reserve of a full disk.
// It refuses more than record.MaxGapOffsets. Errors wrap kerr.KafkaStorageError.
func (l *Log) AppendGap(upTo int64, leaderEpoch int32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	if end := l.offsets.end.Load(); upTo > end && upTo-end > record.MaxGapOffsets {
		return l.status.storageError("append", fmt.Errorf("a gap from offset %d to %d is too large", end, upTo))
	}
	for end := l.offsets.end.Load(); end < upTo; end = l.offsets.end.Load() {
		b := record.Gap(int32(min(upTo-end, offsetsPerGapBatch)))
		if err := l.appender.checkSpace(Unblocking, len(b)); err != nil {
			return err
		}
		b.SetBaseOffset(end)
		b.SetLeaderEpoch(leaderEpoch)
		if l.Metadata.epochs.hasEpochOrLater(leaderEpoch + 1) { // a mirror's gap has the source's epoch; see AppendAsFollower
			l.Metadata.dropEmptyEpoch(end)
		}
		l.Metadata.beginEpoch(leaderEpoch, end)
		span := batchRange{first: end, last: b.LastOffset(), maxTimestamp: record.NoTimestamp}
		if _, err := l.appender.write(b, span, l.WithPriority(Unblocking)); err != nil {
			return err
		}
	}
	return nil
}
