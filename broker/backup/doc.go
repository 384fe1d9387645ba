// Package backup saves the state of a cluster from ZooKeeper to a file, restores it, and rebuilds
// topics from the log directories of brokers if there is no backup. It also writes the znodes for a
// restore of topics from the bucket of tiered storage (tiered.go).
//
// A backup is older than the records on the brokers' disks. That has three consequences:
//
//   - Leader epochs, the controller epoch and producer ids must only grow, and the cluster may have used higher ones
//     since the backup. A restore therefore continues them far above the highest that it can see (numbers.go).
//   - It is unknown which replicas were in sync when the state was lost. Restored partitions therefore have no leader
//     and an empty ISR. No broker ever writes that state, so the controller recognizes it. It waits for all replicas
//     of the partition, and elects the one with the most records.
//   - The disks may have logs of topics, partitions and replicas that the backup does not know. Package review keeps
//     brokers from deleting these logs, so that a rebuild can add them to the state (plan.go).
//
// To bound memory, a backup and its restore process the znodes in parts (tree.go, file.go). They read and write many
// znodes in each request (reader.go, writer.go).
//
// Brokers must not run during a restore. Until a restore has finished, the znode /cluster/id holds a marker in place of
// the id, so that no broker starts on a part of the state (marker.go). An interrupted restore can be repeated.
//
// # Words
//
//   - The trunk is the first two levels of znodes, such as /brokers and /brokers/topics.
//   - A rebuild is one run of "gracchus restore --from-logs", and a [Plan] says what it adds to ZooKeeper. It often follows the
//     restore of a backup, and can be repeated on each broker's host.
//   - Package review defines the review that follows a restore, and its stray and missing logs.
package backup
