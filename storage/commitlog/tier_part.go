package commitlog

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Normally a segment is uploaded to remote storage as a whole, once all of it is below the last stable offset. That can
// deadlock if the followers' disks are full. They cannot take the leader's last records, so the last stable offset stays
// inside the segment. And they can free no space until its records are uploaded. For that case, this file opens only the
// segment's first batches, those below the last stable offset, for an upload.

// firstBatches describes the batches that are uploaded.
type firstBatches struct {
	lastBatch header          // the zero value if there is no batch
	newest    timestampOffset // their greatest timestamp, or -1, and the last offset of the batch that has it
}

// OpenStablePart opens the stable batches of one segment: those below the last stable offset. It begins at the segment that
// contains the offset from, skips empty segments, and chooses the first one with records.
//
// The result is nil if there is no stable batch at or after that offset. It is also nil if local.retention.ms would still keep the
// segment's first record, because an upload would free no space then. The size limit is not considered.
func (t *Tier) OpenStablePart(from int64, now time.Time) (*SealedFiles, error) {
	list := t.segments.list()
	stable := t.producers.lastStableOffset()
	from = max(from, t.offsets.start.Load())
	if from >= stable {
		return nil, nil
	}
	candidates := segmentsFrom(list, from)
	uploadBase := candidates[0].base // the upload also covers the offsets of the empty segments that are skipped
	i := slices.IndexFunc(candidates, func(s *segment) bool { return s.size.Load() > 0 })
	if i < 0 {
		return nil, nil
	}
	chosen := candidates[i]
	s := Sealed{BaseOffset: chosen.base, Size: chosen.size.Load(), reader: t.appender.reader, segment: chosen}
	oldest, err := s.FirstTimestamp()
	if err != nil {
		return nil, err
	}
	if t.keepsLocally(oldest, now) {
		return nil, nil
	}
	part, err := s.batchesBelow(stable)
	if err != nil {
		return nil, s.failed(err)
	}
	noStableBatch := part.lastBatch.size == 0
	if noStableBatch || part.lastBatch.last < from {
		return nil, nil
	}
	// Shorten s to these batches. syncAndOpen then shortens the indexes to match, with part.trim.
	s.NextOffset = part.lastBatch.nextOffset()
	s.Size = part.lastBatch.position + part.lastBatch.size
	return t.syncAndOpen(s, uploadBase, &part)
}

// keepsLocally reports whether local.retention.ms keeps a record with this timestamp on the disk.
func (t *Tier) keepsLocally(timestampMS int64, now time.Time) bool {
	keepMS := t.cfg.Load().LocalRetentionMS
	if keepMS < 0 {
		return true
	}
	age := now.UnixMilli() - timestampMS
	return age >= 0 && age <= keepMS // a timestamp in the future does not hold the upload back
}

// batchesBelow describes the segment's batches that end below an offset.
func (s Sealed) batchesBelow(offset int64) (firstBatches, error) {
	const stopScan, continueScan = true, false
	part := firstBatches{newest: timestampOffset{timestamp: -1}}
	_, _, err := s.segment.file.findBatch(0, s.Size, func(h header, _ []byte) bool {
		if h.last >= offset {
			return stopScan
		}
		part.lastBatch = h
		if h.maxTimestamp > part.newest.timestamp {
			part.newest = timestampOffset{h.maxTimestamp, h.last}
		}
		return continueScan
	})
	return part, err
}

// trim reduces the indexes and the timestamp in f, which are those of the whole segment, to the first batches. base is
// the segment's base offset, to which the offsets in the offset index and the time index are relative. The caller has already set
// f.Next to the offset after the first batches.
func (b *firstBatches) trim(f *SealedFiles, base int64) {
	f.OffsetIndex = entriesWhile(f.OffsetIndex, offsetEntrySize, func(e []byte) bool {
		offset := base + int64(wire.Int32(e))
		return offset < f.Next
	})
	f.TxnIndex = entriesWhile(f.TxnIndex, txnEntrySize, func(e []byte) bool {
		markerOffset := ParseAbortedTxn(e).LastOffset
		return markerOffset < f.Next
	})
	f.TimeIndex = entriesWhile(f.TimeIndex, timeEntrySize, func(e []byte) bool {
		timestamp := wire.Int64(e)
		return timestamp < b.newest.timestamp
	})
	if b.newest.timestamp >= 0 { // a finished time index must end with the greatest timestamp, so append that entry
		f.MaxTimestamp = b.newest.timestamp
		f.TimeIndex = wire.AppendInt64(f.TimeIndex, b.newest.timestamp)
		f.TimeIndex = wire.AppendInt32(f.TimeIndex, int32(b.newest.offset-base))
	}
}

// entriesWhile returns a copy of the first entries of an index that keep accepts. It returns nil for none.
func entriesWhile(index []byte, entrySize int, keep func(entry []byte) bool) []byte {
	n := 0
	for n+entrySize <= len(index) && keep(index[n:]) {
		n += entrySize
	}
	return append([]byte(nil), index[:n]...)
}
