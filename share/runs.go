package share

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file finds out what the log has at an offset: a record to deliver, an expired record, or no record. A run's field Skip means
// that there is nothing to deliver. A batch is decoded only if its header does not say enough.

// maxExpired limits how many expired records one read goes through.
const maxExpired = 10_000

// expiryTime returns the timestamp below which a record has expired, in ms since 1970. It is 0 without a TTL.
func expiryTime(rules *queue.Rules) int64 {
	if rules.MessageTTL <= 0 {
		return 0
	}
	return time.Now().UnixMilli() - rules.MessageTTL.Milliseconds()
}

// isExpired reports whether a record with this timestamp is older than the TTL. One without a timestamp is not.
func (rd *logReader) isExpired(timestamp int64) bool {
	return timestamp >= 0 && timestamp < rd.expiredBefore
}

// firstRun returns the run that begins at r.First. The scanner must be at the first batch that ends at r.First or later. The run
// never extends beyond r or beyond that batch. maxToDeliver limits the length of a run of records to deliver.
//
// The caller makes sure that the limits allow one record: maxToDeliver is positive, and rd.expiredCount is below rd.maxExpired.
func (rd *logReader) firstRun(r Range, maxToDeliver int64) (run queue.LogRange, err error) {
	b := &rd.scanner.current
	if r.First < b.first { // compaction has removed whole batches
		return queue.LogRange{Range: Range{First: r.First, Last: min(r.Last, b.first-1)}, Skip: true}, nil
	}
	run.Range = Range{First: r.First, Last: min(r.Last, b.last)}
	run.Skip, err = rd.skips(b)
	if err != nil {
		return run, err
	}
	if run.Skip {
		return run, nil
	}
	needsTimestamps := rd.expiredBefore > 0 && !b.oneTimestamp // there is a TTL, and only some records may have expired
	if !b.mayHaveGaps() && !needsTimestamps {                  // the header says enough
		return rd.uniformRun(b.maxTimestamp, run.Range, maxToDeliver), nil
	}
	records, err := rd.decoder.decode(&rd.scanner)
	if err != nil {
		return run, err
	}
	if records == nil { // the batch cannot be decoded, so the header must do
		return rd.uniformRun(b.maxTimestamp, run.Range, maxToDeliver), nil
	}
	return rd.runFromRecords(records, run.Range, maxToDeliver), nil
}

// uniformRun returns the first run of r, assuming that each offset has a record with this timestamp. That is all of r, shortened to
// the limit for its kind of records.
func (rd *logReader) uniformRun(timestamp int64, r Range, maxToDeliver int64) queue.LogRange {
	run := queue.LogRange{Range: r, Expired: rd.isExpired(timestamp)}
	maxLength := maxToDeliver
	if run.Expired {
		maxLength = rd.maxExpired - rd.expiredCount
	}
	run.Last = min(r.Last, r.First+maxLength-1)
	return run
}

// runFromRecords returns the first run of r, which is a range within a decoded batch. The first record decides the kind of the run
// and how long it may be. The run then grows record by record, until an offset has no record, or a record is of the other kind.
func (rd *logReader) runFromRecords(records *record.Decoded, r Range, maxToDeliver int64) queue.LogRange {
	var longest queue.LogRange // the run if all records are like the first one
	length := int64(0)
	for record := range records.From(r.First) {
		if length == 0 {
			if record.Offset > r.First { // r begins with offsets that compaction has removed, and these are the run
				return queue.LogRange{Range: Range{First: r.First, Last: min(r.Last, record.Offset-1)}, Skip: true}
			}
			longest = rd.uniformRun(record.Timestamp, r, maxToDeliver)
		}
		next := r.First + length
		isAtLimit := next > longest.Last
		isAfterGap := record.Offset > next
		isOtherKind := rd.isExpired(record.Timestamp) != longest.Expired
		if isAtLimit || isAfterGap || isOtherKind {
			break
		}
		length++
	}
	if length == 0 { // the batch has no record from r.First on
		return queue.LogRange{Range: r, Skip: true}
	}
	return queue.LogRange{Range: Range{First: r.First, Last: r.First + length - 1}, Expired: longest.Expired}
}

// skips reports whether a batch has nothing to deliver: it is empty, or belongs to an aborted transaction that the
// group must not read.
func (rd *logReader) skips(b *batch) (bool, error) {
	if b.empty {
		return true, nil
	}
	if b.transactional && rd.scanner.readCommitted {
		return rd.scanner.aborted.has(rd.scanner.log, *b)
	}
	return false, nil
}
