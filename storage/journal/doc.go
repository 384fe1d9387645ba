// Package journal makes the appends to all logs of a log directory durable with one sync.
//
// A sync of each log would cost one flush of the disk for each partition. So a log writes its batches to its own files without a
// sync, and also adds them to the [Journal]. After a crash, [Read] returns them, and each log replays those that it lacks.
// The package knows no rule of a partition: batches are only bytes to it. docs/design/storage.md has the reasons.
//
// # Words
//
//   - An entry is a copy of one append.
//   - A group is the entries of one write and one sync. It has all that arrived during the previous sync, so there is no timer.
//   - A trim syncs the logs that have entries. Their groups are no longer needed then, and later ones overwrite them.
//   - An append goes around the journal if it is large, or if there is no room. A sync of its log makes it durable instead.
//     So nobody ever waits for room.
//
// # The file
//
// The file begins with two copies of a header, and the rest is a ring of groups. Each group begins at a new block, so no write
// touches a block with acknowledged records. The groups are numbered, and each names the oldest one that is still needed. A group is
// written only when the previous one is synced. So a crash can tear only the last group, and any other missing number is damage.
package journal
