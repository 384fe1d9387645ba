// Package coordinator runs the state machines of a coordinator that keeps its state in an
// internal topic, as the group coordinator does in __consumer_offsets and the transaction
// coordinator in __transaction_state. The topic's log is the source of truth: the state in
// memory was read from it, or was acknowledged by it.
//
// A coordinator defines the records of its topic and a pure state machine for each key (a
// group, a transactional id). The runtime does the rest: it finds the partition of a key,
// loads partitions when this broker begins to lead them, appends what the state machines
// write, tells them when it is durable, and ends them when the leadership ends.
// counter_test.go has a small but complete coordinator as an example.
//
// [Config] has the optional parts that not every coordinator needs:
//
//   - Index finds keys by labels, such as their topics.
//   - Scans take a step with all keys, or with those that have a label, at an interval, for expiry.
//   - OnMetadata takes a step with the keys of topics whose partitions are created or deleted.
//   - ReportRevision lets a report follow the keys that have changed.
//   - Transactions take a step with the keys that have written in a transaction, when it ends.
//   - LogStart deletes the records that no key needs any more.
//
// A broker drives every coordinator through [Service]. [Client] sends a request to the coordinator
// of a key, on any broker.
//
// # Locks
//
// An entry's mutex comes first. Under it the appender's mutex is taken, to queue writes in
// the order of the steps, and those of the index and of the changes. A partition's mutex guards its map
// of entries and is never held while an entry's mutex is taken. No lock is held while the log appends,
// while a client gets a response, or while a callback of the log runs.
package coordinator
