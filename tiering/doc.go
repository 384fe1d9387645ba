// Package tiering copies the segments of tiered topics to remote storage, and deletes them there (KIP-405). Package
// reader reads them, and package catalog lists them.
//
// # Tasks
//
// Each tiered partition has a background task, which is replaced when this broker becomes its leader or a follower. A
// follower's task only tells its log which records have a remote copy, so that local retention may delete them. A leader's
// task repeats three steps:
//
//  1. It loads the list of remote segments, and compares it with the log (reconcile.go). If the local log or its end was lost, it
//     first makes the log continue after the records in the store (lost_log.go, short_log.go).
//  2. It copies the sealed segments below the last stable offset (copy.go). It slows down while producers need the broker
//     (pacer.go).
//  3. It raises the log start offset for retention, and deletes the remote segments below it (expire.go).
//
// One goroutine does all three steps, so retention never acts on a list that is not loaded.
//
// # Crashes
//
//   - The leader writes a record to __remote_log_metadata before each change of the store, and another one afterwards. The
//     next leader thus finds each interrupted upload or deletion.
//   - A log counts a segment as copied only when the record that says so is committed.
//   - The log start offset is on the disk before the segments below it are deleted.
//   - An unfinished copy is deleted, and later deleted again, because the store may still complete the upload after the first
//     deletion (late_uploads.go).
//
// An old leader may go on using the store, because nothing fences it. That is harmless: it can only add copies of committed
// records, and delete segments of its own epochs that have expired.
//
// A deleted topic has no leader that could delete its remote segments. A request in ZooKeeper therefore stays after the
// topic is gone, until the segments are gone too (topic_deletion.go).
package tiering
