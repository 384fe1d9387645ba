package record

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file is the last step of ValidateForLeader, after the checks of the header. It decides whether the batch's payload must
// be read, and whether the batch must be built anew.

// checkRecords checks the records if necessary. It returns b with its maximum timestamp set, or a new batch if the codec or the
// offsets of the records must change.
func (r *LeaderRules) checkRecords(b Batch) (Batch, error) {
	target := r.TargetCodec
	if target == CompressionProducer || b.IsControl() {
		target = b.Codec()
	}
	if !r.needsRecords(b, target) {
		return r.withMaxTimestamp(b, b.MaxTimestamp()), nil
	}
	var seen recordStats
	var rebuilt Batch
	err := r.open(b, target, func(payload []byte) (err error) {
		seen, err = r.scanRecords(b, payload)
		if err != nil {
			return err
		}
		if target != b.Codec() || !seen.offsetsInOrder {
			rebuilt, err = r.rebuild(b, payload, target)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if rebuilt != nil { // the builder has already set its timestamps
		return rebuilt, nil
	}
	return r.withMaxTimestamp(b, seen.maxTimestamp), nil
}

// withMaxTimestamp sets the maximum timestamp in b's header, and returns b. A LogAppendTime topic gets the current time instead.
func (r *LeaderRules) withMaxTimestamp(b Batch, maxTimestamp int64) Batch {
	if r.TimestampType == LogAppendTime {
		maxTimestamp = r.NowMS
	}
	b.SetMaxTimestamp(maxTimestamp, r.TimestampType)
	return b
}

// needsRecords reports whether the records must be read. A batch that this process has built (r.BuiltHere) is read only if a rule
// needs its records. Any other batch is also read if it is uncompressed, which is cheap, or if r.Full demands that every batch is
// checked, as Kafka does. Otherwise the header must do, because decompressing is most of a broker's work on a batch.
func (r *LeaderRules) needsRecords(b Batch, target Codec) bool {
	batchType, topicType := b.TimestampType(), r.TimestampType
	switch {
	case !r.BuiltHere && (b.Codec() == None || r.Full):
		return true
	case target != b.Codec():
		return true // the records must be compressed again
	case r.Compacted:
		return true // each record needs a key
	case r.limitsRecords(b.Codec()):
		return true // the size of each record must be checked
	case batchType == LogAppendTime:
		return true // a producer should not set this type; whether that is an error depends on each record
	case topicType == LogAppendTime:
		return false // the broker's time replaces the timestamps of the records
	}
	// The records' timestamps are needed to check them against limits, or to fill in a maximum that the header lacks.
	limitsTimestamps := r.BeforeMaxMS != math.MaxInt64 || r.AfterMaxMS != math.MaxInt64
	return limitsTimestamps || b.MaxTimestamp() == NoTimestamp
}

// open decompresses the payload if necessary, and calls use with it.
func (r *LeaderRules) open(b Batch, target Codec, use func(payload []byte) error) error {
	if b.Codec() == None {
		return use(b.Payload())
	}
	limit := r.maxDecompressed()
	if target != b.Codec() {
		limit /= 2 // the new batch takes as much memory again
	}
	buf := getScratch()
	defer putScratch(buf)
	err := openPayload(buf, b.Payload(), b.Codec(), limit, use)
	if errors.Is(err, ErrTooLarge) {
		err = fmt.Errorf("%w: %w", kerr.MessageTooLarge, err)
	}
	return err
}

func (r *LeaderRules) maxDecompressed() int {
	if r.MaxDecompressed == 0 {
		return MaxDecompressed(r.MaxMessageBytes)
	}
	return r.MaxDecompressed
}

// rebuild builds a new batch from the records, with the codec target and with offsets in order.
func (r *LeaderRules) rebuild(b Batch, payload []byte, target Codec) (Batch, error) {
	builder := NewBuilder().
		SetBaseOffset(b.BaseOffset()).
		SetCodec(target, r.TargetLevel).
		SetProducer(b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()).
		SetTransactional(b.IsTransactional())
	if b.IsControl() {
		builder.SetControl()
	}
	if r.TimestampType == LogAppendTime {
		builder.SetLogAppendTime(r.NowMS)
	}
	w := walker{rest: payload, left: b.Count()}
	var rec Record
	for w.next(&rec) {
		builder.appendRecord(b.Timestamp(rec), &rec)
	}
	return r.finishBatch(builder)
}
