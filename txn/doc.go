// Package txn is the transaction coordinator. It gives each transactional id a producer id and
// epoch, keeps the partitions of each transaction, and commits or aborts the transaction, as
// Kafka does. It serves both versions of the transaction protocol side by side. In version 1 a producer adds partitions to its
// transaction itself, and in version 2 (KIP-890) their leaders do that. docs/design/transactions.md has the design.
//
// Each transactional id is a pure state machine (transaction.go). Its state changes only when the
// record of the change is in __transaction_state (record.go). [Coordinator] runs the state machines
// on the runtime of package coordinator. Once the decision to commit or abort is stored, markerSender writes the transaction's
// markers to its partitions. Package coordinator defines steps and their effects (fx).
//
// A "transition" is a change of state that is being written. A producer gets epochs up to maxProducerEpoch. Then its epochs are
// "used up", and it goes on with a new producer id, in epoch 0. No producer gets fencingEpoch. It is reserved, so that the end
// of a transaction can always raise the epoch.
//
// [Verifier] works for the leader of a partition, and talks to the coordinator of an id, which may be on any broker. In version 1
// it asks whether the partition is in the transaction. In version 2 it asks the coordinator to add the partition.
//
// After a loss of records, leaders and coordinators find out what has become of their transactions (inquiry.go, outdated.go).
// durable.go keeps the transactions of topics with flush.messages=1 whole.
package txn
