// Package state holds what the leader of a relay partition knows. Package relay defines the words of relay topics. A record is
// pending here only until it is ready. The state consists of:
//
//   - the position up to which the log is read;
//   - the timers and half messages that wait, in a table whose indexes are called slots;
//   - the latest decisions about such records;
//   - the ids of recent records, for deduplication;
//   - for each target partition, a queue of the records that are still to be forwarded, and a link to the receipts of the
//     forwarded ones.
//
// The state does not hold the records' bytes, called payloads. It refers to them by their offsets in the partition's log,
// called locations.
//
// The package is pure: it has no goroutine, clock or I/O. Each method that changes the state also encodes the change as an operation.
// The caller appends the operations to the partition's log, in control batches called steps, and the next leader replays them. An
// operation states the result of a change, not its cause. A replay therefore needs neither the records, nor the settings, nor the time.
//
// A checkpoint is a list of operations that builds the same state from nothing.
package state
