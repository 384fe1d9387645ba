package txn

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// logValue is Kafka's TransactionLogValue: the state of a transactional id in the log. Copies of a
// logValue share the array behind the field partitions, so that array is never changed.
type logValue struct {
	producerID int64
	epoch      int16
	timeoutMS  int32
	state      State
	partitions []protocol.TopicPartition // sorted; empty if there is no open transaction
	updateMS   int64                     // when the id came into this state, in ms since 1970
	startMS    int64                     // when the transaction began, in ms since 1970; −1 if Empty

	// version2 means that the transaction follows version 2 (KIP-890). In that version each transaction
	// raises the epoch, and its PrepareCommit or PrepareAbort record already has the raised one. The two
	// ids below are valid only with version2. They may be NoProducerID.
	version2 bool
	// loggedPreviousID is the producer id before this change of state. It differs from producerID if the change replaces an id whose
	// epochs are used up. Because it is in the log, a coordinator that takes over recognizes a repeated EndTxn which has the old id.
	loggedPreviousID int64
	nextID           int64 // in a prepared state, the producer id that follows if the epochs are used up

	flags flags
}

// flags are what a logValue has beyond Kafka's fields. The bits are stored, so they must not change.
type flags uint8

const (
	// mustAbort means that a partition of the open transaction has a gap, which may hide some of the transaction's records.
	mustAbort flags = 2
	// outdated means that the transaction log may have lost later states of this producer id. See outdated.go.
	outdated flags = 4
)

func (v *logValue) is(f flags) bool { return v.flags&f != 0 }

// setVersion2 sets whether a transaction that is about to be written follows version 2, and clears the two ids.
func (v *logValue) setVersion2(version2 bool) {
	v.version2 = version2
	v.clearPreviousAndNextID()
}

// clearPreviousAndNextID sets both ids to NoProducerID. Without version 2 they are unused. They are then set to 0, so that v equals
// what parseValue would read back.
func (v *logValue) clearPreviousAndNextID() {
	v.loggedPreviousID = 0
	v.nextID = 0
	if v.version2 {
		v.loggedPreviousID = NoProducerID
		v.nextID = NoProducerID
	}
}

// contains reports whether all these partitions are in the transaction.
func (v *logValue) contains(partitions ...protocol.TopicPartition) bool {
	for _, tp := range partitions {
		if _, in := slices.BinarySearchFunc(v.partitions, tp, protocol.TopicPartition.Compare); !in {
			return false
		}
	}
	return true
}

// commit reports whether a prepared transaction will be committed.
func (v *logValue) commit() bool { return v.state == PrepareCommit }

// nextProducer returns the producer id and epoch for the next transaction. v must be in a prepared or complete state.
func (v *logValue) nextProducer() (int64, int16) {
	if v.version2 && v.nextID != NoProducerID {
		return v.nextID, 0
	}
	return v.producerID, v.epoch
}

// sorted sorts partitions in place and removes duplicates.
func sorted(partitions []protocol.TopicPartition) []protocol.TopicPartition {
	slices.SortFunc(partitions, protocol.TopicPartition.Compare)
	return slices.Compact(partitions)
}
