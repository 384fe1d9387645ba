package copier

import (
	"bytes"
	"fmt"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file decides whether the source's batches continue the log here. It does no I/O. An error from source.Stop stops the copy of
// a partition, and gives the operator the reason.

// tail describes the end of a log here.
type tail struct {
	end   int64
	epoch int32        // of the last record; −1 if it is unknown
	last  record.Batch // the header of the last batch; nil if the disk has none
}

func divergedAt(format string, args ...any) error {
	return source.Stop(mirrorstatus.Diverged, "%s; only this cluster has some records: keep them with gracchus mirror failover --topics, "+
		"or give them up with gracchus mirror follow --discard", fmt.Sprintf(format, args...))
}

// resumeAt compares the log here (own) with the source's (theirs), and returns the offset of the first fetch. If possible,
// that fetch requests the last batch here again, so that the batches can be compared. Epochs alone are not enough: a source
// that has lost its tail may write other records in the same epoch.
//
// theirs has the source's answer to the question where the leader epoch own.epoch ends. theirs.Epoch is the epoch that the answer
// is about, and theirs.EpochEnd is the offset at which that epoch ends in the source's log. theirs.Epoch is:
//   - own.epoch, if the source's log has that epoch.
//   - −1, if own.epoch is above the source's current epoch.
//   - Otherwise the next lower epoch in the source's log, or −1 if there is none.
func resumeAt(own tail, theirs source.Log) (int64, error) {
	knowsEpoch := own.epoch >= 0 // without an epoch, only the ends of the logs can be compared
	switch {
	case knowsEpoch && theirs.Epoch < 0:
		// Records that clients have written here have an epoch of this cluster, which is above the source's current one.
		return 0, divergedAt("clients have written offset %d here, or the source is back at an older state", own.end-1)
	case knowsEpoch && theirs.Epoch != own.epoch:
		return 0, divergedAt("the source does not know the leader epoch %d of offset %d", own.epoch, own.end-1)
	case knowsEpoch && theirs.EpochEnd < own.end:
		return 0, divergedAt("the source lacks at least the offsets %d to %d", theirs.EpochEnd, own.end-1)
	case !knowsEpoch && theirs.HighWatermark < own.end:
		return 0, divergedAt("the source has lost at least the offsets %d to %d", theirs.HighWatermark, own.end-1)
	case own.last != nil && theirs.Start < own.end: // both logs still have the last batch
		return own.end - 1, nil
	}
	return max(own.end, theirs.Start), nil // no batch can be compared, so begin with the first one that is missing here
}

// isSameBatch compares the header of the last batch here with the source's batch at that offset. A header has the checksum
// of the records, so equal headers mean equal batches. But each cluster compacts its log on its own, which rewrites batches.
// If that has happened to one of the two batches, only the fields that compaction keeps are compared. compacted is true for a
// compacted topic.
func isSameBatch(own, theirs record.Batch, compacted bool) bool {
	switch {
	case bytes.HasPrefix(theirs, own): // own is only a header, and theirs is a whole batch
		return true
	case own.Magic() < 2 || theirs.Magic() < 2:
		// The formats 0 and 1 do not show whether compaction has changed a batch. In a compacted topic, assume that it has.
		return compacted
	case own.IsGap() && theirs.IsGap(): // the gap here may begin elsewhere (source_gaps.go)
		return true
	case !isCleaned(own) && !isCleaned(theirs):
		return false
	}
	return own.BaseOffset() == theirs.BaseOffset() && own.LastOffset() == theirs.LastOffset() &&
		own.LeaderEpoch() == theirs.LeaderEpoch() && own.ProducerID() == theirs.ProducerID()
}

// lacksRecords reports whether a batch has fewer records than offsets, which means that compaction has removed some.
func lacksRecords(b record.Batch) bool { return b.Count() <= b.LastOffsetDelta() }

// isCleaned reports whether compaction has rewritten a batch.
func isCleaned(b record.Batch) bool { return lacksRecords(b) || b.HasDeleteHorizon() }
