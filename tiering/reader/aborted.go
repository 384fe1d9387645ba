package reader

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// A read_committed consumer needs the aborted transactions of the batches that it gets. Their markers can be in later
// segments. A background search collects the transactions from the transaction indexes of the remote segments.
//
// A run keeps the result of the search, an abortedList.

// ensureAbortedList starts the search for a run's aborted transactions, unless the run has a valid list. It reports whether the
// list is ready. segmentLast is the last offset of the run's segment that belongs to the log. The caller holds the cache's lock.
func (r *Reader) ensureAbortedList(run *run, log replica.RemoteLog, segmentLast int64) (ready bool) {
	// A transaction index has no checksum of its own. So the list is trusted only if it agrees with run.seenAborts: the ABORT markers
	// that were seen in the downloaded batches themselves. A mismatch leads to a new search, which reports it if it persists.
	if list := run.abortedList; list.isValidFor(log, segmentLast) {
		if err := list.checkContains(run.seenAborts); err == nil {
			run.seenAborts = nil // they need not be checked again
			return true
		}
	}
	if run.searchTask.due() { // false while a search is running, and during the pause after a failed one
		search := &abortSearch{reader: r, run: run, log: log, segmentLast: segmentLast, seenAborts: slices.Clone(run.seenAborts)}
		r.cache.startTask(run.partition, &run.searchTask, search)
	}
	return false
}

// abortSearch is the background job that builds a run's list.
type abortSearch struct {
	reader      *Reader
	run         *run
	log         replica.RemoteLog
	segmentLast int64
	seenAborts  []seenTxn
	result      *abortedList
}

// perform runs without the cache's lock.
func (j *abortSearch) perform(ctx context.Context) (err error) {
	r, segment := j.reader, j.run.segment
	j.result, err = r.searchAborted(ctx, j.log, segment, j.segmentLast)
	if err == nil {
		if mismatch := j.result.checkContains(j.seenAborts); mismatch != nil {
			err = r.indexes.damageError(segment, mismatch)
		}
	}
	if err != nil {
		r.indexes.forgetIfBadObject(segment, err)
		r.cache.reportFailure(ctx, segment, j.run.minOffset, err)
		return err
	}
	r.cache.updateReadStatusAt(ctx, j.log.Partition, j.run.minOffset, nil)
	return nil
}

// finish gets the error of perform, and runs with the lock.
func (j *abortSearch) finish(err error) error {
	if err != nil {
		return err
	}
	j.run.setAbortedList(&j.reader.cache.memory, j.result)
	j.run.loadedAt = time.Now()
	return nil
}

// searchAborted collects the aborted transactions that overlap the segment target, up to the offset targetLast. It reads the
// transaction indexes of target and the following segments, until all transactions that began by targetLast have ended, or until
// it reaches the local log.
func (r *Reader) searchAborted(ctx context.Context, log replica.RemoteLog, target *remote.Segment, targetLast int64) (*abortedList, error) {
	list := &abortedList{segmentLast: targetLast, epoch: latestEpoch(log)}
	// Each iteration looks in one segment for the markers at the offsets from..to, inclusive. That can be less than the whole
	// segment: segments can overlap, and can end with records that an unclean election has removed from the log.
	segment := target
	from, to := target.Start, targetLast
	for {
		txns, err := r.indexes.abortedTxns(ctx, segment)
		if err != nil {
			return nil, err
		}
		for _, t := range txns {
			markerInRange := from <= t.LastOffset && t.LastOffset <= to
			if markerInRange && t.FirstOffset <= targetLast {
				list.txns = append(list.txns, t)
				list.longest = max(list.longest, t.LastOffset-t.FirstOffset)
			}
		}
		// The producer snapshot at the segment's end shows which transactions are still open. It applies only if the segment belongs
		// to the log up to its end.
		if to == segment.End {
			firstOpen, err := r.indexes.firstOpen(ctx, segment)
			if err != nil {
				return list, err
			}
			if firstOpen > targetLast { // no transaction that overlaps target is still open
				return list, nil
			}
		}
		from = to + 1
		if from >= log.LocalStart {
			list.localFrom = from
			return list, nil
		}
		segment, to, err = r.find(ctx, log, from)
		if err != nil {
			return nil, err
		}
	}
}
