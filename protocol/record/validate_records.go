package record

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file checks the key, the timestamp and the size of each record in a batch against the topic's settings (LeaderRules).

// scanRecords reads the records, and returns an error if some are invalid. A fast first pass only collects statistics. The
// records are checked one by one only if the statistics show that one of them may be invalid.
func (r *LeaderRules) scanRecords(b Batch, payload []byte) (recordStats, error) {
	seen, err := readStats(payload, b.Count(), b.BaseTimestamp())
	if b.TimestampType() == LogAppendTime { // then all records have the batch's timestamp
		seen.minTimestamp = b.MaxTimestamp()
		seen.maxTimestamp = b.MaxTimestamp()
	}
	if err == nil && r.mayHaveErrors(b.TimestampType(), seen) {
		err = r.findErrors(b, payload)
	}
	if err == nil && r.limitsRecords(b.Codec()) {
		err = r.findOversizedRecord(payload)
	}
	return seen, err
}

// findErrors returns the errors of all invalid records.
func (r *LeaderRules) findErrors(b Batch, payload []byte) error {
	var errs errorList
	w := walker{rest: payload, left: b.Count()}
	var rec Record
	for i := int32(0); w.next(&rec); i++ {
		r.addRecordError(&errs, i, rec.Key, b.Timestamp(rec), b.Offset(rec), b.TimestampType())
	}
	return errs.err() // scanRecords has checked that all records are there
}

// addRecordError adds the error of record i to errs, if it has one. batchType is the timestamp type of its batch or message, and
// r.TimestampType is the topic's.
//
// A producer should not set the type LogAppendTime. As in Kafka, that is an error only in two cases: the topic has the type
// LogAppendTime too, or the record has no timestamp.
func (r *LeaderRules) addRecordError(errs *errorList, i int32, key []byte, timestamp, offset int64, batchType TimestampType) {
	switch {
	case r.Compacted && key == nil:
		errs.addMissingKey(i, r)
	case r.TimestampType == CreateTime && timestamp != NoTimestamp:
		if r.outOfRange(timestamp) {
			errs.addTimestampOutOfRange(i, timestamp, offset, r)
		}
	case batchType == LogAppendTime:
		errs.addLogAppendTime(i)
	}
}

// mayHaveErrors reports whether addRecordError can find an error, given the statistics of the batch.
func (r *LeaderRules) mayHaveErrors(batchType TimestampType, seen recordStats) bool {
	if r.Compacted && !seen.keyed { // some record has no key
		return true
	}
	if batchType == LogAppendTime { // a producer should not set this type; addRecordError decides whether it is an error
		return true
	}
	return r.TimestampType == CreateTime && (r.outOfRange(seen.minTimestamp) || r.outOfRange(seen.maxTimestamp))
}

func (r *LeaderRules) outOfRange(timestamp int64) bool {
	if timestamp < r.NowMS { // in the past
		return r.BeforeMaxMS != math.MaxInt64 && timestamp < r.NowMS-r.BeforeMaxMS
	}
	return timestamp-r.NowMS > r.AfterMaxMS
}

// limitsRecords reports whether MaxRecordBytes applies. It applies only to compressed batches from clients.
func (r *LeaderRules) limitsRecords(codec Codec) bool {
	return r.MaxRecordBytes > 0 && codec != None && r.Origin == Client
}

// findOversizedRecord checks each record against MaxRecordBytes. Each record begins with its size, which can be trusted because
// readStats has accepted the payload. The loop ends as soon as the rest is too short to hold a record above the limit.
func (r *LeaderRules) findOversizedRecord(payload []byte) error {
	for len(payload) > int(r.MaxRecordBytes) {
		size, start := wire.Varint(payload, 0)
		if err := r.checkRecordSize(int(size)); err != nil {
			return err
		}
		payload = payload[start+int(size):]
	}
	return nil
}

func (r *LeaderRules) checkRecordSize(size int) error {
	if size > int(r.MaxRecordBytes) {
		return fmt.Errorf("record of %d bytes, max.decompressed.message.bytes is %d: %w", size, r.MaxRecordBytes, kerr.InvalidRecord)
	}
	return nil
}
