package machine

import (
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file chooses the size of a lane's batches. They shrink when the target refuses one, until the records at fault are found, and
// grow again afterwards.

const (
	// maxBatchRecords limits the records in a batch. The result of a batch changes the stored state of each of its records, and
	// these changes must fit into one control record.
	maxBatchRecords = 4096
	// regrowAfter is the number of written batches after which a lane tries larger ones again. The
	// target's limit may have been raised.
	regrowAfter = 100
)

// batchSize returns how many of the first records go into a new batch of at most maxBytes. A batch has at least one record, and
// never mixes stuck records, which the target has refused before, with others. overhead is added to the size of each record.
func (l *lane) batchSize(records []state.Queued, maxBytes, overhead int) (count int) {
	size := 0
	for _, rec := range records[:min(len(records), l.maxRecords)] {
		size += int(rec.Size) + overhead
		if count > 0 && (size > min(maxBytes, l.maxBytes) || l.stuck[rec] != l.stuck[records[0]]) {
			break
		}
		count++
	}
	return count
}

// handleRefusal looks for the records that made the target refuse a batch of count records and the given bytes. If the records at
// fault are known to be at the front, it marks them as rejected, and lets batches grow again. Otherwise it makes the next batch
// smaller, to find them. In this way the other records still get through, in order.
func (l *lane) handleRefusal(r Result, count, bytes int) {
	l.rejectReason = r.Outcome
	l.rejectedCount = countLeadingFaults(r.Invalid, count)
	switch {
	case l.rejectedCount > 0:
		l.maxRecords = min(2*l.maxRecords, maxBatchRecords)
	case r.Outcome == TooLarge:
		l.maxBytes = max(bytes/2, 1)
		l.batchesSinceResize = 0
		l.maxRecords = count / 2
	case len(r.Invalid) > 0 && r.Invalid[0] > 0 && int(r.Invalid[0]) < count:
		l.maxRecords = int(r.Invalid[0]) // the next batch ends before the first record at fault
	default: // the target has not said which record is at fault, so bisect
		l.maxRecords = count / 2
	}
}

// countLeadingFaults returns how many records at the front of a refused batch are known to be at fault. faultIndexes are those
// that the target has named. For 0, 1, 5 the result is 2.
func countLeadingFaults(faultIndexes []int32, batchCount int) int {
	if batchCount == 1 { // the only record must be at fault
		return 1
	}
	n := 0
	for n < min(len(faultIndexes), batchCount) && int(faultIndexes[n]) == n {
		n++
	}
	return n
}

// grow allows larger batches again after a success. maxBytes is the upper limit.
func (l *lane) grow(maxBytes int) {
	l.maxRecords = min(2*l.maxRecords, maxBatchRecords)
	l.batchesSinceResize++
	if l.batchesSinceResize >= regrowAfter {
		l.maxBytes = min(2*l.maxBytes, maxBytes)
		l.batchesSinceResize = 0
	}
}
