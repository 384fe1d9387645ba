package records

import (
	"slices"
	"sync"
)

// fetched has the records of one share fetch. The goroutine that handles them shares it with the one that acknowledges.
//
// The mark methods move a cursor in each partition, firstUnfinished. An acknowledgement covers the acquired offsets below the cursor.
// It accepts those in the list processed, and reports the others as gaps, which have no record. If failed is set, it also releases
// the record at the cursor.
type fetched struct {
	mu              sync.Mutex
	all             []*acquiredRecords // for each partition: its batches, and the ranges of offsets that are acquired but not yet acknowledged
	stopped         bool               // no further record may be handled
	handledSinceAck int64              // a number of records, which the next acknowledgement moves to Worker.handledTotal
}

// markHandled makes the next acknowledgement accept a record.
func (f *fetched) markHandled(acq *acquiredRecords, offset int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	acq.firstUnfinished = offset + 1
	acq.processed = append(acq.processed, offset)
	f.handledSinceAck++
}

// markFailed makes the next acknowledgement release a record.
func (f *fetched) markFailed(acq *acquiredRecords, offset int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	acq.firstUnfinished = offset
	acq.failed = true
}

// markGapsBefore makes the next acknowledgement report the unhandled offsets before end as gaps, which have no record.
func (f *fetched) markGapsBefore(acq *acquiredRecords, end int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	acq.firstUnfinished = end
}

// takeRenewal returns an acknowledgement of the marked records that also renews the locks of the others.
func (f *fetched) takeRenewal() (a acknowledgement, handled int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	const renew = true
	return f.takeAcknowledgement(renew)
}

// finish returns the last acknowledgement of the marked records, and stops the handling of the others.
func (f *fetched) finish() (a acknowledgement, handled int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopped = true
	const renew = false
	return f.takeAcknowledgement(renew)
}

// takeAcknowledgement returns the next acknowledgement, and the number of records handled since the last one. The caller holds f.mu.
func (f *fetched) takeAcknowledgement(renew bool) (a acknowledgement, handled int64) {
	handled = f.handledSinceAck
	f.handledSinceAck = 0
	return newAcknowledgement(f.all, renew), handled
}

func (f *fetched) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopped = true
}

// lookUp reports whether the worker has acquired an offset, and whether it must stop handling records.
func (f *fetched) lookUp(acq *acquiredRecords, offset int64) (isAcquired, stopped bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return acq.has(offset), f.stopped
}

// bounds returns the first acquired offset of a partition, and the offset after the last one.
func (f *fetched) bounds(acq *acquiredRecords) (first, end int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return acq.ranges[0].FirstOffset, acq.ranges[len(acq.ranges)-1].LastOffset + 1
}

// holdsRecords reports whether some acquired records are not acknowledged.
func (f *fetched) holdsRecords() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.all, func(acq *acquiredRecords) bool { return len(acq.ranges) > 0 })
}
