// Package tiering uploads the segments of tiered topics to remote storage, and deletes them there (KIP-405). Package
// reader reads them, and package catalog lists them.
//
// # Words
//
//   - A tiered topic keeps its older records in remote storage, the store. Its objects are in a bucket: one of S3, or a folder.
//   - An upload is one attempt to put a segment into the store. Its result is a remote segment, which is finished
//     (CopyFinished) once all its objects are stored.
//   - A partition's table lists its remote segments. The catalog builds the tables from the topic __remote_log_metadata.
//   - A missing range has offsets of a log that are neither on the disk nor in a known remote segment. Unlike a gap, it should have
//     records.
//   - A log's lineage says which leader epoch wrote which offsets. A log lacks epochs if its lineage begins above its start offset. A
//     leader's log is lost if the broker has none of it left, and short if only its end is missing.
//
// Package commitlog defines sealed segments, and package mirror the words of mirrors.
//
// # Tasks
//
// Each tiered partition has a background task, which is replaced when this broker's role changes: when it becomes the leader or
// a follower. A follower's task only tells its log which records are uploaded, so that local retention may delete them. A leader's
// task works in rounds of three steps:
//
//  1. It loads the table, and compares it with the log (reconcile.go). If the local log or its end was lost, it
//     first makes the log continue after the records in the store (lost_log.go, short_log.go).
//  2. It uploads the sealed segments below the last stable offset (uploader.go). It slows down while producers need the broker
//     (pacer.go).
//  3. It raises the log start offset for retention, and deletes the remote segments below it (expire.go). The type round holds the log
//     and the table for these steps.
//
// One goroutine does all three steps, so retention never acts on a table that is not loaded.
//
// # Crashes
//
//   - The leader writes a record to __remote_log_metadata before each change of the store, and another one afterwards. The
//     next leader thus finds each interrupted upload or deletion.
//   - A log counts a segment as uploaded only when the record that says so is committed.
//   - The log start offset is on the disk before the segments below it are deleted.
//   - An unfinished segment is deleted, and later deleted again, because the store may still complete the upload after the first
//     deletion (late_uploads.go).
//
// An old leader may go on using the store, because nothing fences it. That is harmless: it can only add segments with committed
// records, and delete segments of its own epochs that have expired.
//
// A deleted topic has no leader that could delete its remote segments. A request in ZooKeeper therefore stays after the
// topic is gone, until the segments are gone too (topic_deletion.go).
package tiering
