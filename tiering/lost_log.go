package tiering

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// A leader of a tiered partition may have lost its local log, for example with its disk. It must not begin again at offset 0,
// because the remote store still has the older records. This file makes its log continue after them:
//
//  1. findStoredLog searches the store for the newest range of records in which none is missing, from found.Start to found.Next.
//  2. checkStoredEnd refuses that result if later records seem to exist.
//  3. continuation chooses the log start offset. It is above found.Start if records were deleted on purpose. It is below
//     found.Start if the store has older records before a missing range. These records must be kept.
//  4. replica.Leadership.ContinueLog reports the records after found.Next as lost, and skips their offsets.
//
// The table may be lost too, which is why the store itself is searched. The found segments are added to the table later
// (reconcile.go).

// refusalPause is the time between two searches after checkStoredEnd has refused. A search is costly: it reads the manifest
// of every segment.
const refusalPause = 30 * time.Second

// continuer continues a lost log. It remembers a refusal from one round to the next.
type continuer struct {
	refusal   error // why checkStoredEnd has rejected the result of the last search, or nil
	refusedAt time.Time
}

// run does the steps above.
func (c *continuer) run(ctx context.Context, r *round) error {
	if c.refusal != nil && time.Since(c.refusedAt) < refusalPause {
		return c.refusal
	}
	found, err := findStoredLog(ctx, r)
	if err != nil {
		return err
	}
	c.refusal = checkStoredEnd(r, found)
	c.refusedAt = time.Now()
	if c.refusal != nil {
		return c.refusal
	}
	return continueAfter(ctx, r, continuation(r, found))
}

// continueAfter replaces the local log by an empty one that continues newLog.
func continueAfter(ctx context.Context, r *round, newLog *inventory.Log) error {
	restart := func(log *commitlog.Log) error {
		if newLog.Start == newLog.Next { // no record is left
			return log.TruncateFullyAndStartAt(newLog.Next)
		}
		return log.StartAt(newLog.Next, newLog.Start, newLog.Epochs, newLog.Snapshot)
	}
	err := r.role.leadership.ContinueLog(ctx, replica.Continuation{End: newLog.Next, Restart: restart, Open: newLog.Open})
	if err == nil {
		r.segmentStore.logger.Warn("the leader lacked records of a tiered partition, and continues after the remote ones; "+
			"any records that were not uploaded are lost",
			"partition", r.role.id.TopicPartition.String(), "start", newLog.Start, "lostFrom", newLog.Next,
			"openTransactions", len(newLog.Open))
	}
	return localError(err)
}

// continuation returns the log that the partition continues with. Usually that is a copy of found, with the new log start offset.
func continuation(r *round, found *inventory.Log) *inventory.Log {
	state := r.log.MirrorState()
	isMirrored := state != mirrorconfig.NoState
	logStart := chooseLogStart(r, found, isMirrored)
	if state.ExpectsSource() { // the next records come from the source; false, for example, once this cluster has taken over
		return continuationForMirror(found, logStart)
	}
	if logStart >= found.Next { // no record is left; start after all known offsets, so that none is used twice
		firstUnused := max(logStart, r.table.Highest()+1, r.log.EndOffset())
		return &inventory.Log{Start: firstUnused, Next: firstUnused}
	}
	newLog := *found
	newLog.Start = logStart
	return &newLog
}

// chooseLogStart returns the lowest stored offset that was not deleted on purpose.
func chooseLogStart(r *round, found *inventory.Log, isMirrored bool) int64 {
	logStart := max(lowestStoredOffset(r.table, found), r.log.StartOffset())
	if isMirrored { // the mirror may have copied deleted offsets again, and starting above them would hide the new segments
		return logStart
	}
	return max(logStart, r.table.AfterDeleted(found.Lineage()))
}

// continuationForMirror lets the log continue at found.Next, even if logStart is higher. Using those offsets again is right here,
// because the mirror copies the source's records with their offsets.
func continuationForMirror(found *inventory.Log, logStart int64) *inventory.Log {
	newLog := *found
	newLog.Start = min(logStart, found.Next)
	newLog.Open = nil // abort no open transaction, because the mirror will also copy their markers
	return &newLog
}

// findStoredLog searches the store. It ignores the segments whose deletion has begun.
func findStoredLog(ctx context.Context, r *round) (*inventory.Log, error) {
	isBeingDeleted := func(u *inventory.Upload) bool {
		listed := r.table.Segment(u.ID)
		return listed != nil && listed.State == remote.DeleteStarted
	}
	return r.segmentStore.findLog(ctx, r.table.Partition(), isBeingDeleted)
}

// findLog calls inventory.FindLog, and limits the searches that run at the same time.
func (s *segmentStore) findLog(ctx context.Context, p *remote.Partition, ignore func(*inventory.Upload) bool) (*inventory.Log, error) {
	if err := s.searches.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.searches.Release()
	return inventory.FindLog(ctx, s.objects, p, ignore)
}

// checkStoredEnd returns an error if anything suggests that the partition has later records than the found ones. The search
// can miss them if the bucket is wrong, or the keys to read them are missing. The log must not use their offsets again.
func checkStoredEnd(r *round, found *inventory.Log) error {
	for _, u := range found.Skipped[inventory.Unreadable] {
		if u.Start >= found.Next {
			return fmt.Errorf("the segment %v at offset %d cannot be read: %w", u.ID, u.Start, u.Damage)
		}
	}
	// The table must not list a finished segment that is later than the last found record.
	lastFoundEpoch, _ := found.Lineage().EpochAt(found.Next - 1)
	for _, s := range r.table.Segments() {
		epoch := s.Epochs[len(s.Epochs)-1].Epoch
		isLater := epoch > lastFoundEpoch || (epoch == lastFoundEpoch && s.End >= found.Next)
		if s.State == remote.CopyFinished && isLater {
			return fmt.Errorf("%s lists %v: %w", remoteconfig.MetadataTopicName, s, bucket.ErrNotFound)
		}
	}
	if _, ownEpoch := r.role.partition.Leader(); found.HighestEpoch > ownEpoch {
		return fmt.Errorf("the store has leader epoch %d, and this leader has %d; another cluster may use the topic",
			found.HighestEpoch, ownEpoch)
	}
	return nil
}

// lowestStoredOffset returns the lowest offset that the table or the store has, without the records that were deleted on purpose.
//
// It can be lower than found.Start. If the store has the offsets 0 to 99 and 200 to 299, found.Start is 200, but the result is 0. A
// log that started at 200 would have no missing range, but retention would delete the first 100 records. Starting at 0 keeps those
// records, and the reconciler reports the missing range to the operator.
func lowestStoredOffset(table *remote.Table, found *inventory.Log) int64 {
	lineage := found.Lineage()
	if len(lineage.Epochs) == 0 { // the search has found no segment
		return 0
	}
	const fromOffset = 0
	first := min(found.Start, table.FirstPresent(lineage, fromOffset))
	for _, u := range slices.Concat(found.Skipped[inventory.BelowGap], found.Skipped[inventory.Unreadable]) {
		first = min(first, u.Start)
	}
	// The lineage is not limited to the found range. It was stored with the last upload, and begins at the log start offset of that
	// time, which is 0 in the example. Records below that offset were deleted on purpose.
	logStartAtLastUpload := lineage.Epochs[0].Start
	return max(first, logStartAtLastUpload)
}
