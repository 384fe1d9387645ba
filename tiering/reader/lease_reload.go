package reader

import (
	"context"
	"time"
)

// When a client goes on after the cache has evicted the batches of its lease, this file downloads them again, into a private run that
// it adds for the lease.
//
// The lease lends the batches between the marks l.start and l.end. A run can serve those between its marks firstMark() and
// checkedEnd().
//
// The callers of all functions hold the cache's lock.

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
			if l.run.loadTask.hasFailed() {
				return l.run.loadTask.err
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

// moveToNewRun gives the lease an empty private run that begins at l.start. It returns false if the cache has too many runs.
func (l *lease) moveToNewRun(p *partition) (ok bool) {
	r := l.cache.addRun(p, l.run.segment, l.readOffset)
	if r == nil {
		return false
	}
	l.leaveRun()
	r.layout = l.layout // what the segment's manifest and index say; the new run need not read them again
	r.leases = []*lease{l}
	r.restartAt(&l.cache.memory, l.start)
	l.run = r
	l.private = true
	return true
}

// requestLoad asks for the download of the lease's remaining batches into its private run.
func (l *lease) requestLoad(position int64) {
	c, r := l.cache, l.run
	// Keep the cache from evicting the bytes from position on again.
	c.recordConsumerRead(r)
	l.heldPosition = position
	l.usedAt = r.usedAt

	// Read ahead to the end of the lease, but by at most one download.
	oneLoadAhead := r.checkedEnd().position + c.loadSizeLimit(r)
	r.readAheadEnd = max(r.readAheadEnd, min(l.end.position, oneLoadAhead))

	// The cache gives priority to runs that a consumer waits for. So report a cache miss, as a consumer would.
	nextOffset := r.moveConsumerToEnd()
	bytesToDownload := l.end.position - r.downloadedEnd
	c.handleMiss(r, nextOffset, bytesToDownload)
}

// moveConsumerToEnd acts as if a consumer had read all batches of the run. It returns the offset that this consumer would ask for next.
func (r *run) moveConsumerToEnd() (nextOffset int64) {
	end := r.checkedEnd()
	r.consumerMark = end
	r.lastReadOffset = max(end.offset, r.minOffset) // the run serves no offset below minOffset
	return r.lastReadOffset
}
