// Package state holds what the leader of a relay partition knows: the read position, the undecided
// and waiting records, the latest decisions, the ids against duplicates, and a queue of copies for each
// target partition. It has no payloads. It refers to them by their offsets in the partition's log.
//
// The package is pure: it has no goroutine, clock or I/O. Each method that changes the state also
// encodes the change as an operation. The caller appends the operations to the partition's log, and
// the next leader replays them. Operations are results, not commands. So a replay needs neither the
// records, nor the settings, nor the time.
//
// A checkpoint is a list of operations that builds the same state from nothing.
package state
