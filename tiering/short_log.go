package tiering

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// A leader that lacks committed records may still have most of its log, for example after an unclean election. An earlier leader may
// have uploaded the records that it lacks. So before the leader gives them up and appends a gap, it looks for them in the table, and
// then in the store. If they continue its log, the leader goes on after them, like a leader that has lost its whole log (lost_log.go).

// shortLogPatience is how long such a leader tries. Unlike a lost log, it can do without the remote records, and an operator
// who has asked for an unclean election needs the partition.
const shortLogPatience = 30 * time.Second

// continueShortLog lets a short log serve again. loadErr is the error of a round that could not begin.
func (t *task) continueShortLog(ctx context.Context, r *round, loadErr error) error {
	var later *inventory.Log
	err := loadErr
	if err == nil {
		search, cancel := context.WithTimeout(ctx, shortLogPatience)
		later, err = findLaterRecords(search, r)
		cancel()
	}
	switch {
	case later != nil:
		return continueAfter(ctx, r, later)
	case err != nil && (time.Since(t.began) < shortLogPatience || ctx.Err() != nil):
		return err
	case loadErr != nil && t.isTableWorthWaitingFor(ctx):
		return loadErr
	case err != nil:
		t.segmentStore.logger.Warn("cannot look for lost records in tiered storage; the partition goes on without them",
			"partition", t.id.TopicPartition.String(), "err", err)
	}
	// The empty Continuation keeps the local log as it is.
	return localError(t.leadership.ContinueLog(ctx, replica.Continuation{}))
}

// isTableWorthWaitingFor reports whether the store has later records, and the table may still come. After a power failure, the
// election of the metadata topic can wait for an absent broker. The log cannot continue without the table, which tells what is
// being deleted.
func (t *task) isTableWorthWaitingFor(ctx context.Context) bool {
	log, err := t.currentLog()
	if err != nil || time.Since(t.began) >= t.segmentStore.electionWait+shortLogPatience {
		return false
	}
	if t.storedEnd == 0 { // a search is costly
		search, cancel := context.WithTimeout(ctx, shortLogPatience)
		defer cancel()
		if found, err := t.segmentStore.findLog(search, &t.id, func(*inventory.Upload) bool { return false }); err == nil {
			t.storedEnd = found.Next
		}
	}
	return t.storedEnd > log.EndOffset() || ctx.Err() != nil
}

// findLaterRecords returns the log in the store if that has all local records, and later ones. Otherwise it returns nil.
func findLaterRecords(ctx context.Context, r *round) (*inventory.Log, error) {
	end := r.log.EndOffset()
	if r.table.Highest() < end { // the usual case
		return nil, nil
	}
	found, err := findStoredLog(ctx, r)
	if err != nil {
		return nil, err
	}
	_, ownEpoch := r.role.partition.Leader()
	if found.Next <= end || found.HighestEpoch >= ownEpoch {
		return nil, nil
	}
	// The store's log may replace the local one in three cases. The local log is empty. Or both have its last offset in the same epoch,
	// and thus the same records up to it. Or the local log is outdated: the store's log begins after it, because an earlier leader has
	// deleted the records in between.
	storedEpoch, _ := found.Lineage().EpochAt(end - 1)
	isEmpty := end == r.log.StartOffset()
	sharesHistory := storedEpoch >= 0 && storedEpoch == r.log.Metadata.EpochAt(end-1)
	isOutdated := storedEpoch < 0 && found.HighestEpoch >= r.log.Metadata.EpochAt(end-1)
	if !isEmpty && !sharesHistory && !isOutdated {
		return nil, nil
	}
	later := continuation(r, found)
	if lacksLocalRecords := found.Start > max(later.Start, r.log.LocalStartOffset()); lacksLocalRecords {
		return nil, nil
	}
	return later, nil
}
