// Package review protects the records on the brokers' disks after the cluster's metadata in ZooKeeper was restored from a
// backup. It is a part of the program and not a public API.
//
// A backup is older than the logs. Topics may have been created, expanded, moved, reconfigured or
// deleted since. The rule is: no record on any broker's disk is deleted or hidden unless the operator
// has confirmed this for its topic by name.
//
// A restore begins a review: a list in ZooKeeper of the restored topics and of what is found about them ([State]). At its first
// start afterwards, each broker compares its logs with the restored state and reports the differences, before it registers.
// A topic is on hold while it awaits the operator's decision. The [Monitor] of each broker then enforces the rule:
//
//   - A stray log is one that the restored state does not account for. It is neither served nor deleted,
//     and nobody can create its topic again or add partitions to it.
//   - A restored partition gets no leader while a stray log may have more records, or while none of its
//     replicas has a log. Otherwise new records would take the offsets of the old ones.
//   - Retention, compaction and unclean elections wait, because their settings may be outdated.
//   - Relay topics do not forward their records, and queues deliver nothing, because their
//     settings may be outdated or lost. Even without the settings, the logs show which topics are affected (traces.go).
//   - A follower does not truncate records from before the restore. Its log becomes a stray log instead.
//
// A log is missing if the restored state names a broker as a replica, but that broker lacks the log.
//
// "gracchus restore --from-logs" rebuilds topics from stray logs (package backup), and makes up an id if the logs have none.
// [Confirm] and [Discard] record the operator's decisions. A cluster that was never restored has no review, and the only
// cost is one read at each start.
package review
