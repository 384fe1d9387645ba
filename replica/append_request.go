package replica

import (
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/journal"
)

// AppendRequest describes who appends and which acknowledgement is required.
type AppendRequest struct {
	Origin         record.Origin // Client or Coordinator
	Writer         WriterKind
	ProduceVersion int16 // only for the origin Client
	Acks           int16
	// LedSince is the leader epoch in which a Coordinator began to coordinate the partition.
	// The append fails unless this broker has led without interruption since then.
	LedSince int32
	// Wakeups, if not nil, collects the functions that continue the fetches which waited for the records. The caller runs
	// them after more urgent work.
	Wakeups *Wakeups
	// Oversize lets the batch exceed max.message.bytes. Only brokers set it, for a single record that another topic has
	// accepted and that has no other place to go. An example is a dead letter.
	Oversize bool
	// RetryExpected means that the producer will send an earlier batch again. This batch is then
	// refused if it would be the producer's first batch in the log. Otherwise it would overtake the earlier batch.
	RetryExpected bool
	// DefersDiskWait lets the append return before its batch is on the disk, so that the appends to many partitions share
	// one sync. The high watermark waits in any case. With acks=1, the caller must check AppendResult.WaitsForDisk.
	DefersDiskWait bool
	// Hold, if it is set, puts off the journal's sync. The caller releases it after its last append.
	Hold *journal.Hold

	// endsTransaction, if set, reports whether a batch ends a transaction. Such a batch is written even to a full disk.
	endsTransaction func(record.Batch) bool
	// openSince is the first offset of the transaction that the marker of an ownMarkerWriter ends.
	openSince int64
}

// WriterKind says which special rules apply to the writer of a batch.
type WriterKind uint8

const (
	// OrdinaryWriter is a producer or a coordinator without special rules.
	OrdinaryWriter WriterKind = iota

	// The next kinds go with the origin Client.

	// AdminClient may append to internal topics. Kafka allows that for the client id "__admin_client".
	AdminClient
	// KafkaTiering is the producer with which a Kafka broker writes to __remote_log_metadata.
	KafkaTiering
	// OtherBroker is another broker of this cluster. It sends forwarded records, dead letters or remote log metadata.
	OtherBroker
	// ThisBroker appends forwarded records or dead letters that it has built itself.
	ThisBroker
	// ThisBrokerTiering appends remote log metadata that this broker has built itself.
	ThisBrokerTiering

	// The next kinds go with the origin Coordinator.

	// relayStateWriter appends the control batches in which a relay keeps its state. They are not validated.
	relayStateWriter
	// version2MarkerWriter appends the marker of a version 2 transaction.
	version2MarkerWriter
	// ownMarkerWriter appends a marker that the leader has decided on itself. It is accepted while a gap is unsettled.
	ownMarkerWriter
	// settlementWriter appends a record.Settlement. It is not validated.
	settlementWriter
)

// isBroker reports whether the writer is a Gracchus broker that acts as a producer.
func (k WriterKind) isBroker() bool { return k == OtherBroker || k.isThisBroker() }

// isThisBroker reports whether this process has just built the batch. Its checksum and its records need no check then.
func (k WriterKind) isThisBroker() bool { return k == ThisBroker || k == ThisBrokerTiering }

// mayBeTieredStorage reports whether the batch may come from a broker's tiered storage. On a full disk,
// __remote_log_metadata accepts only such batches.
func (k WriterKind) mayBeTieredStorage() bool {
	return k == KafkaTiering || k == OtherBroker || k == ThisBrokerTiering
}

// Values of acks in a Produce request.
const (
	AcksNone   int16 = 0
	AcksLeader int16 = 1
	AcksAll    int16 = -1
)

// ValidAcks reports whether acks is one of these three values. Kafka rejects a whole request that has
// another value, with kerr.InvalidRequiredAcks.
func ValidAcks(acks int16) bool {
	return acks == AcksNone || acks == AcksLeader || acks == AcksAll
}
