package reader

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// This file serves reads from runs.
//
// Read never waits. If something that it needs is not in memory, it starts a background task, and returns replica.ErrDownloading. The
// task then wakes the partition's fetches, which read again.

// query combines a RemoteRead with the segment that contains the requested offset. If RemoteRead.Partial is set, the caller might use
// only the first batch of the result.
//
// The end of a segment need not belong to the log. For example, a leader uploads the offsets 0 to 99, and an unclean election then
// picks a replica that has only 0 to 79. The new leader writes other records from 80 on, so segmentLast is 79.
type query struct {
	replica.RemoteRead
	log         replica.RemoteLog
	table       *remote.Table
	segment     *remote.Segment // nil if the table is not loaded, or has no segment with the offset
	segmentLast int64           // the last offset of the segment that belongs to the log
	blocking    bool            // the query is from ReadAndWait
}

// pendingError returns the error of a query that needs the result of a background task. It is ErrDownloading, unless the task's last
// attempt has failed. A blocking query then still waits for a retry that is under way.
func (q *query) pendingError(t *task) error {
	if t.hasFailed() || (t.err != nil && !q.blocking) {
		return t.err
	}
	return replica.ErrDownloading
}

// Read implements replica.RemoteReader.
func (r *Reader) Read(log replica.RemoteLog, req replica.RemoteRead) (replica.RemoteResult, error) {
	result, _, err := r.read(query{RemoteRead: req, log: log})
	return result, err
}

// ReadAndWait implements replica.RemoteReader.
func (r *Reader) ReadAndWait(ctx context.Context, log replica.RemoteLog, req replica.RemoteRead) (replica.RemoteResult, error) {
	for {
		result, changed, err := r.read(query{RemoteRead: req, log: log, blocking: true})
		if !errors.Is(err, replica.ErrDownloading) {
			return result, err
		}
		if err := async.Wait(ctx, changed); err != nil {
			return result, err
		}
	}
}

// read serves a query from memory. With any error but errStopped, it returns a channel that is closed when another attempt makes sense.
func (r *Reader) read(q query) (result replica.RemoteResult, changed <-chan struct{}, err error) {
	if table, err := r.catalog.Table(r.noWait, q.log.Partition); err == nil {
		q.table = table
		q.segment, q.segmentLast = table.Find(q.log.Lineage, q.Offset)
	}
	c := r.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.goroutines.Stopped() {
		return result, nil, errStopped
	}
	p := c.partition(q.log.Partition)
	if q.log.Wake != nil {
		p.wakeFetches = q.log.Wake
	}
	if q.segment == nil {
		r.startLookup(p, q.log, q.Offset)
		err = q.pendingError(&p.lookupTask)
	} else {
		result, err = r.readSegment(p, &q)
	}
	if err != nil {
		return result, p.nextWake(), err
	}
	return result, nil, nil
}

// readSegment serves a query from its run. The caller holds the cache's lock.
func (r *Reader) readSegment(p *partition, q *query) (result replica.RemoteResult, err error) {
	c := r.cache
	result.Next = q.Offset
	run := p.find(q.segment, q.Offset)
	if q.MaxBytes <= 0 && !q.MinOne { // the response is full, and the read does not insist on at least one batch
		if run != nil {
			c.recordUse(run) // this is no read, but the consumer will come back, so the run must not look idle
		}
		return result, nil
	}
	if run == nil {
		run = c.addRun(p, q.segment, q.Offset)
		if run == nil { // the cache has too many runs at the moment
			return result, replica.ErrDownloading
		}
	}
	c.recordConsumerRead(run)
	startMark, firstHeader, found := run.moveConsumerTo(q.Offset)
	switch {
	case !found && !run.reachesSegmentEnd(): // the batch is not downloaded yet
		c.handleMiss(run, q.Offset, q.firstLoadBytes())
		return result, q.pendingError(&run.loadTask)
	case !found || firstHeader.Base > q.segmentLast: // compaction has removed all records from q.Offset to q.segmentLast
		result.Next = q.segmentLast + 1
		return result, nil
	case firstHeader.Last > q.segmentLast:
		return result, fmt.Errorf("the log's leader epoch ends at offset %d, inside of a batch of %v", q.segmentLast, q.segment)
	}
	return r.serveBatches(run, startMark, firstHeader, q)
}

// serveBatches returns the run's batches from startMark on, within the query's limits. It then starts to download the next ones.
func (r *Reader) serveBatches(
	run *run, startMark mark, firstHeader commitlog.BatchHeader, q *query,
) (result replica.RemoteResult, _ error) {
	c := r.cache
	result.Next = q.Offset
	upTo := min(q.UpTo, q.segmentLast+1) // the first offset that must not be returned
	if q.WithoutGaps {                   // the result must contain no gap; each gap begins a leader epoch, so stop at the epoch's end
		_, lastOfEpoch := remote.Lineage{Epochs: q.segment.Epochs, End: q.segment.End + 1}.EpochAt(firstHeader.Last)
		upTo = min(upTo, lastOfEpoch+1)
	}
	endMark := run.endOfRead(startMark, q.byteLimit(firstHeader), upTo)
	if endMark == startMark { // no batch fits into the limits of the read
		// The consumer has still moved to startMark. The batches before it can now be freed for loads that wait for memory.
		c.startQueuedLoads()
		return result, nil
	}
	if q.ReadCommitted && run.transactional {
		listIsReady := r.ensureAbortedList(run, q.log, q.segmentLast)
		if !listIsReady {
			return result, q.pendingError(&run.searchTask)
		}
		result.Aborted = run.abortedList.between(q.Offset, endMark.offset)
		result.AbortedFrom = run.abortedList.localFrom // if not 0, the caller must also search the local log from this offset on
	}
	leased := c.lease(run, startMark, endMark, q.Partial)
	result.Range = commitlog.RangeOf(leased, startMark.position, int(endMark.position-startMark.position), firstHeader.Base)
	result.Next = endMark.offset
	readAheadFrom := endMark
	if q.Partial {
		readAheadFrom = startMark.after(firstHeader)
	}
	r.readAhead(run, readAheadFrom.position, q)
	return result, nil
}

// byteLimit returns the most bytes that the read may return.
func (q *query) byteLimit(firstHeader commitlog.BatchHeader) int64 {
	if q.MinOne {
		return max(int64(q.MaxBytes), firstHeader.Size)
	}
	return int64(q.MaxBytes)
}

// firstLoadBytes returns how many bytes to download for a read that has missed the cache: about as many as the read will use.
func (q *query) firstLoadBytes() int64 {
	if q.Partial {
		return minLoad
	}
	return min(max(int64(q.MaxBytes), minLoad), maxFirstLoad)
}
