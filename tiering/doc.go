// Package tiering copies the segments of tiered topics to remote storage, and deletes them there (KIP-405). Package
// reader reads them, and package catalog lists them.
//
// # Tasks
//
// Each tiered partition has one task for each role that this broker gets. A follower's task only tells its log which
// records have a copy, so that local retention may delete them. A leader's task works in rounds:
//
//  1. It loads the list of remote segments, and compares it with the log (reconcile.go). If the log was lost, it
//     first continues the log after the records in the store (lost_log.go).
//  2. It copies the sealed segments below the last stable offset (copy.go), and gives way to producers (pacer.go).
//  3. It raises the log start offset for retention, and deletes the remote segments below it (expire.go).
//
// One goroutine does all three steps. So retention never acts on a list that is not loaded.
//
// # Crashes
//
// A record in __remote_log_metadata comes before each change of the store, and another one follows it. So the next
// leader finds each interrupted upload or deletion. A log learns of a copy only from the catalog's table, which has only
// committed records. The log start offset is on the disk before the segments below it are deleted. An unfinished copy is
// deleted twice, because the store may complete its upload late (late_uploads.go).
//
// Nothing fences an old leader. It can only add copies of committed records, and delete what has expired in its own epochs.
//
// A deleted topic has no leader. So a request in ZooKeeper outlives it, until its objects are gone (topic_deletion.go).
package tiering
