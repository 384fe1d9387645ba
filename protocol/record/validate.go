package record

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Origin is the source of an append. It decides what is checked.
type Origin int8

const (
	Client      Origin = iota // a Produce request
	Coordinator               // a coordinator of this broker: offsets, transaction states, markers
	Replication               // a follower that replicates, or recovery
)

// CompressionProducer is the value of LeaderRules.TargetCodec that keeps the producer's codec.
const CompressionProducer Codec = -1

const (
	// firstBatchProduce is the first version of Produce with one record batch per partition
	// (KIP-98). Earlier versions have message sets.
	firstBatchProduce = 3
	// firstZstdProduce is the first version of Produce that may carry zstd
	// (KIP-110).
	firstZstdProduce = 7
)

// LeaderRules has the rules that a batch must meet before a leader appends it.
type LeaderRules struct {
	Origin          Origin
	ProduceVersion  int16                   // of the request; only for Client
	Partition       protocol.TopicPartition // for error texts
	MaxMessageBytes int32                   // max.message.bytes
	MaxRecordBytes  int32                   // max.decompressed.message.bytes; 0 means no limit
	SegmentBytes    int32                   // segment.bytes
	Compacted       bool                    // cleanup.policy has compact: records need keys

	TimestampType TimestampType // message.timestamp.type
	// BeforeMaxMS and AfterMaxMS limit how far CreateTime timestamps may be from NowMS.
	// math.MaxInt64 means no limit.
	BeforeMaxMS, AfterMaxMS int64
	NowMS                   int64

	// TargetCodec is compression.type, CompressionProducer for "producer".
	TargetCodec Codec
	TargetLevel int // DefaultLevel for the codec's own

	// Full decompresses every batch and checks its records, as Kafka does. Without it, a batch is
	// decompressed only if the result depends on its records.
	Full            bool
	MaxDecompressed int // the size limit of a decompressed batch, in bytes; with 0, it is derived from MaxMessageBytes

	// BuiltHere means that this process has just built the batch. Its checksum is not verified, and its
	// records are read only if a rule needs them.
	BuiltHere bool
}

// ValidateForLeader checks the bytes of one partition in a Produce request, and returns the batch
// to append.
//
// It usually changes the batch in place and returns it. An incomplete second batch at the end of records is dropped.
// It builds a new batch if the codec or the offsets of the records must change. The log sets base
// offset and leader epoch later. logAppendTimeMS is NowMS on a LogAppendTime topic, else
// NoTimestamp.
//
// Before Produce version 3, records may be a message set, which becomes one new batch. b is nil if
// the set has no whole message, because then there is nothing to append.
//
// Errors wrap kerr.InvalidRecord, InvalidTimestamp, CorruptMessage, MessageTooLarge,
// RecordListTooLarge or UnsupportedCompressionType. Errors in single records are an
// *InvalidRecordError.
//
// The checks have Kafka's order, so a batch with several errors gets the same response.
func ValidateForLeader(records []byte, r LeaderRules) (b Batch, logAppendTimeMS int64, err error) {
	if r.Origin == Client && r.ProduceVersion < firstBatchProduce {
		b, err = r.checkSet(records)
	} else {
		b, err = r.checkBatch(records)
	}
	if err != nil {
		return nil, NoTimestamp, err
	}
	if b == nil {
		return nil, NoTimestamp, nil
	}
	if len(b) > int(r.SegmentBytes) {
		return nil, 0, fmt.Errorf("batch of %d bytes, segments have at most %d: %w", len(b), r.SegmentBytes, kerr.RecordListTooLarge)
	}
	if r.TimestampType == LogAppendTime {
		return b, r.NowMS, nil
	}
	return b, NoTimestamp, nil
}

// checkBatch checks the records of Produce version 3 and later.
func (r *LeaderRules) checkBatch(records []byte) (Batch, error) {
	b, err := theOnlyBatch(records)
	if err != nil {
		return nil, err
	}
	if r.Origin == Client && b.Codec() == Zstd && r.ProduceVersion < firstZstdProduce {
		return nil, fmt.Errorf("zstd in Produce version %d: %w", r.ProduceVersion, kerr.UnsupportedCompressionType)
	}
	if err := r.checkBytes(b); err != nil {
		return nil, err
	}
	if err := r.checkHeader(b); err != nil {
		return nil, err
	}
	return r.checkRecords(b)
}

// theOnlyBatch returns the one batch that Produce has since version 3. Like Kafka, it ignores a
// partial batch at the end. Other bytes after the batch are an error.
func theOnlyBatch(records []byte) (Batch, error) {
	b, rest, err := Next(records)
	switch {
	case errors.Is(err, ErrTruncated):
		return nil, fmt.Errorf("%d bytes hold no whole record batch: %w", len(records), kerr.InvalidRecord)
	case errors.Is(err, ErrUnsupportedMagic):
		return nil, fmt.Errorf("message format %d, only 2 is accepted: %w", b.Magic(), kerr.InvalidRecord)
	case err != nil:
		return nil, err
	}
	_, _, err = Next(rest)
	switch {
	case errors.Is(err, ErrTruncated): // the normal case: rest is empty, or has only a partial batch
		return b, nil
	case err == nil, errors.Is(err, ErrUnsupportedMagic): // a second batch follows, or a message in an old format
		return nil, fmt.Errorf("more than one record batch for a partition: %w", kerr.InvalidRecord)
	}
	return nil, err
}

// checkBytes checks the batch's base offset, size, checksum and codec. Kafka makes these checks without the log's lock.
func (r *LeaderRules) checkBytes(b Batch) error {
	if r.Origin == Client && b.BaseOffset() != 0 {
		return fmt.Errorf("producer sent a batch with base offset %d instead of 0: %w", b.BaseOffset(), kerr.InvalidRecord)
	}
	if err := r.checkSize(b); err != nil {
		return err
	}
	if !r.BuiltHere {
		if err := b.CheckCRC(); err != nil {
			return err
		}
	}
	if b.Codec() > Zstd { // Zstd has the highest number of all codecs
		return fmt.Errorf("%v: %w", b.Codec(), kerr.UnsupportedCompressionType)
	}
	return nil
}

func (r *LeaderRules) checkSize(b Batch) error {
	if len(b) > int(r.MaxMessageBytes) {
		return fmt.Errorf("batch of %d bytes, at most %d are allowed: %w", len(b), r.MaxMessageBytes, kerr.MessageTooLarge)
	}
	return nil
}

// checkHeader checks the header of a client's batch. The rules do not apply to coordinators, which
// write control records and set no sequence numbers.
func (r *LeaderRules) checkHeader(b Batch) error {
	if r.Origin != Client {
		return nil
	}
	span := int64(b.LastOffsetDelta()) + 1
	switch count := int64(b.Count()); {
	case span <= 0:
		return fmt.Errorf("batch with a last offset delta of %d: %w", b.LastOffsetDelta(), kerr.InvalidRecord)
	case count <= 0:
		return fmt.Errorf("batch of %d records: %w", count, kerr.InvalidRecord)
	case count != span:
		return fmt.Errorf("batch of %d records takes %d offsets: %w", count, span, kerr.InvalidRecord)
	case b.IsControl():
		return fmt.Errorf("clients may not write control records: %w", kerr.InvalidRecord)
	case b.HasProducerID() && b.BaseSequence() < 0:
		return fmt.Errorf("batch of producer %d with sequence number %d: %w", b.ProducerID(), b.BaseSequence(), kerr.InvalidRecord)
	}
	return nil
}
