package inventory

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// This file lets a partition that has lost its local log continue after its records in the bucket. A Log describes the records that
// the uploads have, from the newest one back to the first missing range. Its offsets are [l.Start, l.Next). The "local log" is
// something else: the commitlog.Log on the broker's disk.

// FindLog returns the Log of one partition, which is empty if there are no uploads. It leaves out the uploads for which ignore
// returns true.
func FindLog(ctx context.Context, store *objects.Store, p *remote.Partition, ignore func(*Upload) bool) (*Log, error) {
	uploads, err := listUploads(ctx, store, p)
	if err != nil {
		return nil, err
	}
	uploads = slices.DeleteFunc(uploads, ignore)
	if err := ReadManifests(ctx, store, uploads); err != nil {
		return nil, err
	}
	logs, err := Logs(ctx, store, uploads)
	return cmp.Or(logs[*p], &Log{}), err
}

// Lineage returns the Log's leader epochs. They begin at the log start offset that the partition had at the last upload.
func (l *Log) Lineage() remote.Lineage { return l.lineage }

// SkipsHistory reports whether the Log leaves out a diverged segment that begins in an earlier epoch than the Log's first record. A
// segment is "diverged" if a later leader did not have its records. The partition's whole earlier history then seems to be missing,
// which a restore reports as a loss.
//
// Suppose that epoch 3 has uploaded the offsets 0 to 999, and that epoch 4 has followed after an unclean election:
//
//   - Usually the new leader lacked only the newest records. The Log then still begins in epoch 3, and the result is false.
//   - If the new leader had no records at all, the Log begins in epoch 4, and the result is true.
func (l *Log) SkipsHistory() bool {
	diverged := l.Skipped[Diverged]
	if len(diverged) == 0 {
		return false
	}
	firstOffset := l.lineage.Epochs[0].Start
	firstEpochWithRecords, _ := l.lineage.EpochAt(firstOffset) // Epochs[0] itself may have no records
	return slices.ContainsFunc(diverged, func(u *Upload) bool { return u.Segment.Epochs[0].Epoch < firstEpochWithRecords })
}

// Continue durably empties a local log, and lets it continue where l ends. It aborts the transactions that are open there: nobody
// knows their outcome, no coordinator will end them, and read_committed consumers would wait for ever.
//
// It also raises the epochs of those producers, so that the local log refuses their later batches. So it is only for a restore: the
// markers of a coordinator that has survived would be refused too.
func (l *Log) Continue(localLog *commitlog.Log, leaderEpoch int32) error {
	// The local log gets l.Next as its end offset and l.Start as its log start offset. The records in between are only in the bucket.
	epochCheckpointFile, producerSnapshotFile := l.Epochs, l.Snapshot
	if err := localLog.StartAt(l.Next, l.Start, epochCheckpointFile, producerSnapshotFile); err != nil {
		return err
	}
	for _, producer := range l.Open {
		if producer.Epoch < math.MaxInt16 {
			producer.Epoch++
		}
		const isCommit = false
		coordinatorEpoch := max(producer.CoordinatorEpoch, 0) // it is negative if the producer has had no marker yet
		abortMarker := record.EndTxnMarker(producer.ID, producer.Epoch, coordinatorEpoch, isCommit, time.Now().UnixMilli())
		if _, err := localLog.AppendAsLeader(abortMarker, leaderEpoch, record.Coordinator); err != nil {
			return fmt.Errorf("abort the transaction of producer %d: %w", producer.ID, err)
		}
	}
	return localLog.Flusher.Sync(localLog.EndOffset())
}
