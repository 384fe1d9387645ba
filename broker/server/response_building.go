package server

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// This file makes a request wait, before its handler builds the response, while the memory for responses is used up. A fetch also
// waits while too many responses with records are being built.
//
// The lanes of fetches share the responseBudget for records, and all others share a second one. Only the budget for records limits how
// many responses are being built, in its fetchLimits. In the other, tryBeginBuilding always succeeds.

const (
	// The requests of an API key do not wait while its responses take less than 1/keyShare of the budget. Such a key is
	// not the cause of the shortage.
	keyShare = 64
	// responsePoll is the interval at which waiting requests look for stalled connections, whose clients have stopped reading.
	responsePoll = 100 * time.Millisecond
	// maxBuildWait is how long the first fetch of a queue waits for other responses to be built.
	maxBuildWait = stalledAfter
)

// waitToBuild waits until a response for c may be built. If it returns nil, the caller must call endBuilding later.
func (l *lane) waitToBuild(c *conn) error {
	b := l.budget
	limit, queueLock := b.limitAndQueueFor(c)
	var waitMetric *budget.Shortages // counts the wait under its cause
	switch {
	case l.lacksMemory(limit):
		waitMetric = &b.shortages
	case b.tryBeginBuilding():
		return nil
	default: // a fetch, while too many responses are being built
		waitMetric = &b.fetchLimits.buildShortages
	}
	begun := time.Now()
	defer func() { waitMetric.CountWait(time.Since(begun)) }()
	select {
	case queueLock <- struct{}{}: // the request is now the first of its queue
	case <-c.srv.drainExpired: // the broker is stopping, and the time for last responses is over
		return errClosed
	case <-c.ctx.Done():
		return errClosed
	}
	defer b.unlockQueue(queueLock)
	return l.waitAsFirst(c, limit)
}

// limitAndQueueFor returns the memory limit for a connection's requests, and the lock at which they queue. Only the request that holds
// the lock watches the budget. A connection has a lower limit until its first response was written, so that clients which send
// requests and never read cannot block the others.
func (b *responseBudget) limitAndQueueFor(c *conn) (limit int64, queueLock chan struct{}) {
	if c.responded.Load() {
		return b.maxBytes, b.otherConnsLock
	}
	return b.maxBytesForNewConns, b.newConnsLock
}

// unlockQueue lets the next waiting request become the first of its queue.
func (b *responseBudget) unlockQueue(queueLock chan struct{}) {
	if b.isForRecords() {
		<-queueLock
		return
	}
	// A response without records is not counted while it is built. Without a pause, all waiting requests would therefore see the same
	// free memory, and continue at once.
	const pause = 5 * time.Millisecond
	time.AfterFunc(pause, func() { <-queueLock })
}

// waitAsFirst is waitToBuild for the first request of a queue.
func (l *lane) waitAsFirst(c *conn, limit int64) error {
	b := l.budget
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	begun := time.Now()
	for {
		freed := b.nextFreed() // a channel that b.wake closes; taken before the checks, so that no wake is missed
		switch {
		case l.lacksMemory(limit):
			// Close stalled connections until only half of the limit is in use. If less were freed, other clients that do not
			// read their responses would fill the gap at once.
			bytesToFree := b.usedBytes.Load() - limit/2
			b.senders.closeStalled(stalledAfter, bytesToFree)
		case b.tryBeginBuilding():
			return nil
		case time.Since(begun) >= maxBuildWait:
			// The responses that are being built probably wait for a disk that hangs. Stop counting them, so that other requests
			// do not wait for that disk too.
			b.fetchLimits.building.Store(0)
			continue
		}
		select {
		case <-freed:
		case <-time.After(responsePoll):
		case <-c.srv.drainExpired:
			return errClosed
		case <-c.ctx.Done():
			return errClosed
		}
	}
}

// lacksMemory reports whether a request of the lane has to wait for memory. limit is the budget's limit for the request's connection.
func (l *lane) lacksMemory(limit int64) bool {
	b := l.budget
	if b.usedBytes.Load() <= limit {
		return false
	}
	negligibleBytes := b.maxBytes / keyShare
	return l.sendingBytes.Load() > negligibleBytes
}

// tryBeginBuilding counts another response as being built, unless too many are. If it returns true, the caller must call
// endBuilding later.
func (b *responseBudget) tryBeginBuilding() bool {
	if !b.isForRecords() {
		return true
	}
	building := b.fetchLimits.building.Add(1)
	if building <= b.fetchLimits.maxBuilding {
		return true
	}
	b.decrementBuilding()
	return false
}

// endBuilding stops counting a response as being built, after its handler has returned. promised is the number of bytes that
// Request.ResponseRoom has set aside for the response's records.
func (b *responseBudget) endBuilding(promised int64) {
	if !b.isForRecords() {
		return
	}
	b.fetchLimits.promisedBytes.Add(-promised)
	b.decrementBuilding()
	b.wake()
}

// decrementBuilding decrements the number of responses that are being built, but not below 0.
func (b *responseBudget) decrementBuilding() {
	for {
		n := b.fetchLimits.building.Load()
		if b.fetchLimits.building.CompareAndSwap(n, max(0, n-1)) { // waitAsFirst may have reset the count to 0
			return
		}
	}
}
