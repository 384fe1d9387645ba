package reader

import (
	"context"
	"time"
)

// A lease lends batches to a fetch response. They are in a run, the cached part of a remote segment. If the client stops reading, the
// cache may evict them. When the client goes on, this file downloads them again, into a "private" run that it adds for the lease.
//
// A position counts bytes in the segment. The callers of all functions hold the cache's lock.

// reloadTimeout is how long a response waits for batches that the cache has evicted and must download again.
const reloadTimeout = 30 * time.Second

// reload waits until the lease's run has the byte at position again. It releases the cache's lock meanwhile.
func (l *lease) reload(position int64) error {
	c := l.cache
	began := time.Now()
	for !l.has(position) {
		switch {
		case c.goroutines.Stopped():
			return errStopped
		case time.Since(began) >= reloadTimeout:
			return context.DeadlineExceeded
		}
		p := c.partition(*l.run.segment.Partition)
		// An earlier private run will do if it is still in the cache and does not begin after position. Runs grow only forwards.
		inCache := l.run.element != nil
		hasRun := l.private && inCache && position >= l.run.firstMark().position
		if !hasRun {
			hasRun = l.moveToNewRun(p)
		}
		if hasRun {
			l.requestLoad(position)
			if download := &l.run.loadTask; download.err != nil && !download.retrying {
				return download.err
			}
		}
		// Wait for the download, or for room for a new run.
		changed := p.nextWake()
		c.mu.Unlock()
		<-changed // the cache's periodic tick closes it at the latest, so the timeout is checked in time
		c.mu.Lock()
	}
	return nil
}

// moveToNewRun gives the lease an empty private run. It returns false if the cache has too many runs.
func (l *lease) moveToNewRun(p *partition) (ok bool) {
	r := l.cache.addRun(p, l.run.segment, l.readOffset)
	if r == nil {
		return false
	}
	l.leaveRun()
	r.layout = l.layout
	r.leases = []*lease{l}
	r.restartAt(&l.cache.memory, l.start)
	l.run = r
	l.private = true
	return true
}

// requestLoad asks for the download of the lease's remaining batches into its private run.
func (l *lease) requestLoad(position int64) {
	c, r := l.cache, l.run
	c.recordConsumerRead(r)
	l.heldPosition = position
	l.usedAt = r.usedAt

	// The cache gives priority to runs that a consumer waits for. So act as a consumer that has read all batches of the run, and
	// now asks for the next offset. The run serves none below minOffset.
	runEnd := r.checkedEnd()
	r.lastReadOffset = max(runEnd.offset, r.minOffset)
	r.consumerMark = runEnd
	r.readAheadEnd = max(r.readAheadEnd, min(l.end.position, runEnd.position+c.loadSizeLimit())) // ahead by at most one load
	missingBytes := l.end.position - r.downloadedEnd
	c.handleMiss(r, r.lastReadOffset, missingBytes)
}
