package coordinator

import (
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Write is one or more records that a coordinator's state machine appends to the log, all in
// one batch.
type Write interface {
	// Size returns an upper bound of the records' size in a batch, in bytes.
	Size() int
	// Kind returns the kind of the write. Only writes of the same kind share a batch.
	Kind() Kind
	// AppendTo adds the records to a batch.
	AppendTo(b *BatchBuilder)
}

// Kind is what all writes of a batch have in common. The zero value is a write that is part of
// no transaction and waits for Config.Acks.
type Kind struct {
	Unacknowledged bool // the write does not wait for other replicas: it is done when the leader has it
	// Transactional says that the records are part of a transaction of this producer.
	Transactional bool
	ProducerID    int64
	ProducerEpoch int16
}

// BatchBuilder builds the batches of one partition, one after the other. To add a record, set
// Key and Value and call Add. Add copies both, so their memory can be reused for the next record.
type BatchBuilder struct {
	Key, Value []byte
	// BaseSequence is record.NoSequence unless a write sets it.
	BaseSequence int32

	records       *record.Builder
	codec         record.Codec
	compressLarge bool // compress batches that would be too large
}

// NewBatchBuilder returns a builder of batches that are compressed with codec. With compressLarge,
// a batch that would be too large is compressed even if codec is None.
func NewBatchBuilder(codec record.Codec, compressLarge bool) *BatchBuilder {
	return &BatchBuilder{records: record.NewBuilder(), codec: codec, compressLarge: compressLarge}
}

// Reset begins a batch.
func (b *BatchBuilder) Reset() {
	b.records.Reset()
	b.records.SetCodec(b.codec, record.DefaultLevel)
	b.BaseSequence = record.NoSequence
}

// Add adds the record of Key and Value.
func (b *BatchBuilder) Add(timeMS int64) { b.records.Append(timeMS, b.Key, b.Value) }

// AddTombstone adds a record that deletes Key.
func (b *BatchBuilder) AddTombstone(timeMS int64) { b.records.Append(timeMS, b.Key, nil) }

// Build returns the batch of the records that were added since Reset. kind is the kind of their
// writes. maxBytes is the size above which compressLarge applies.
func (b *BatchBuilder) Build(kind Kind, maxBytes int) (record.Batch, error) {
	if kind.Transactional {
		b.records.SetProducer(kind.ProducerID, kind.ProducerEpoch, b.BaseSequence)
	} else {
		b.records.SetProducer(record.NoProducerID, record.NoProducerEpoch, b.BaseSequence)
	}
	b.records.SetTransactional(kind.Transactional)
	if b.compressLarge && b.codec == record.None && b.records.Size() > maxBytes {
		b.records.SetCodec(record.Zstd, record.DefaultLevel)
	}
	return b.records.Build()
}

// MaxString is the longest string that a record can hold, in bytes.
const MaxString = math.MaxInt16

// ReadValue reads the version of a record's value, and returns a reader of the rest. Versions
// from firstFlexible on are flexible (KIP-482).
func ReadValue(b []byte, firstFlexible int16) (version int16, rest wire.Reader) {
	r := wire.NewReader(b, false)
	version = r.Int16()
	return version, wire.NewReader(r.Rest(), version >= firstFlexible)
}
