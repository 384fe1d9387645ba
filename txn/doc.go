// Package txn is the transaction coordinator. It gives each transactional id a producer id and
// epoch, keeps the partitions of each transaction, and commits or aborts the transaction, as
// Kafka does. It serves both versions of the transaction protocol side by side. In version 1 a producer adds partitions to its
// transaction itself, and in version 2 (KIP-890) their leaders do that. docs/design/transactions.md has the design.
//
// Each transactional id is a pure state machine (transaction.go). Its state changes only when the record of the change is in
// __transaction_state (record.go). [Coordinator] runs the state machines on the runtime of package coordinator. That package defines
// steps, and their effects fx. Once the decision to commit or abort is stored, markerSender writes the transaction's markers to its
// partitions. __transaction_state is also called the transaction log.
//
// A "transition" is a change of state that is being written. A producer gets epochs up to maxProducerEpoch. Then its epochs are
// "used up", and it goes on with a new producer id, in epoch 0. No producer gets fencingEpoch. It is reserved, so that the end
// of a transaction can always raise the epoch.
//
// [Verifier] works for the leader of a partition, and talks to the coordinator of an id, which may be on any broker. In version 1
// it asks whether the partition is in the transaction. In version 2 it asks the coordinator to add the partition.
//
// A gap may hide records and markers of transactions:
//
//   - The leader of a partition with a gap asks all coordinators what has become of its open transactions. That request is an
//     "inquiry", and the decision on one transaction is a "verdict". The coordinator "dooms" an open transaction that may have
//     lost records: it can then only abort. A "suspect" is a doomed or committed transaction that may have lost records.
//   - A gap in the transaction log may hide later states of an id. That id is then "outdated", and its producer id is given up.
package txn
