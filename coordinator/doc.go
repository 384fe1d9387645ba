// Package coordinator runs the state machines of a coordinator that keeps its state in an
// internal topic, as the group coordinator does in __consumer_offsets and the transaction
// coordinator in __transaction_state. The topic's log is the source of truth: the state in
// memory comes from records that were read from the log, or whose write the log has acknowledged.
//
// A coordinator defines the records of its topic and a pure state machine for each key (a
// group, a transactional id). This package's [Runtime] does the rest: it finds the partition of a key,
// loads partitions when this broker begins to lead them, appends what the state machines
// write, tells them when it is durable, and ends them when the leadership ends.
// counter_test.go has a small but complete coordinator as an example.
//
// A step is one call of a state machine, under its key's lock. It does no I/O, but adds writes and actions, such as responses,
// to its [Effects] (fx). The runtime carries them out afterwards. The type parameter M is the state machine, and A an action.
// A state machine is "dead" when its key no longer exists, or has moved to another broker.
//
// [Config] has optional parts that not every coordinator needs:
//
//   - Index finds keys by labels. A label is a string that describes a key, such as a topic that a group reads.
//   - Scans run a step at an interval, on all keys or on those with a label, to expire things.
//   - OnMetadata runs a step on the keys of topics whose partitions are created or deleted.
//   - ReportRevision tracks which keys have changed, so that a periodic report need not read all of them.
//   - Transactions run a step at the end of a transaction, on the keys that have written in it.
//   - LogStart deletes the records that no key needs any more, in a topic that is not compacted.
//
// A broker drives every coordinator through [Service]. [Client] sends a request to the coordinator
// of a key, on any broker.
//
// # Locks
//
// An [Entry] is one key with its state machine, and its mutex is the key's lock. That mutex is taken first.
// Three other mutexes may be taken under it:
//
//   - that of the partition's queue of writes (the appender), so that writes are queued in the order of the steps,
//   - that of the Index,
//   - that of the set of changed keys, for ReportRevision.
//
// A partition's mutex guards its map of entries, and is never held while an entry's mutex is taken. No lock is
// held while the log appends, while a client gets a response, or while a callback of the log runs.
package coordinator
