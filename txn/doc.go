// Package txn is the transaction coordinator. It gives each transactional id a producer id and
// epoch, keeps the partitions of each transaction, and commits or aborts the transaction, as
// Kafka does, in versions 1 and 2 at once. docs/design/transactions.md has the design.
//
// Each transactional id is a pure state machine (transaction.go). Its state changes only when the
// record of the change is in __transaction_state (record.go). [Coordinator] runs the state machines
// on the runtime of package coordinator. When a transaction is prepared, markerSender writes its
// markers to the partitions. [Verifier] asks the coordinator of an id, on any broker, whether a
// partition is in its transaction (version 1), or to add it (version 2).
package txn
