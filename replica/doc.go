// Package replica holds the partitions that this broker hosts. The controller makes the
// broker leader or follower of each. A leader serves clients and followers; a follower
// replicates the leader's log. A partition's "role" is the value that says which of the two this
// broker is, with the leader epoch, the replicas and the log. A role is immutable: each change replaces it.
//
// # Words
//
//   - The store has the logs on this broker's disks.
//   - A role with goneErr belongs to a partition that was deleted, or whose log directory has failed.
//   - A leadership lasts while this broker leads without interruption, and can span several leader epochs. To resign ends it early.
//   - A watcher, such as a waiting fetch, is notified of a partition's changes.
//   - While fail-over is on, a produce with acks=1 waits for the in-sync followers, unless they are excused for being slow (excuse.go).
//   - A leader that may lack committed records reports a loss, and appends a gap of empty batches (gap.go). The gap is unsettled
//     until the transaction coordinators have ended the transactions that it may have cut (settle.go).
//   - A follower objects if its leader tells it to truncate committed records (objection_follower.go).
//   - A relay topic keeps the state of its forwarding in its own log.
//
// Package cluster defines the view, package storage doubts and their limits, and package mirror the words of mirrors.
//
// # How an append becomes visible
//
// A leader appends to its log, which raises the log end offset. Followers fetch the
// records. The offset of a follower's next fetch tells the leader that the follower has
// them. The high watermark advances when all in-sync replicas have the records, on their disks if the topic is durable. In a
// durable topic, each replica waits for the sync of its journal, and these syncs overlap.
// Consumers read below the high watermark. A produce with acks=all gets its response
// when the high watermark has passed its records.
//
// # How the ISR changes
//
// A follower joins the ISR when its fetch shows that it has all records that a member of the ISR must have.
// It leaves when it has lacked records for replica.lag.time.max.ms. The leader proposes
// either change to the controller and keeps the proposal in the role until the response arrives.
// Until then it does not know whether the controller has applied the change. So the high watermark
// already waits for replicas that would join, and still waits for replicas that would leave.
//
// # How a follower follows
//
// For each broker from which it fetches, this broker has up to num.replica.fetchers fetchers, but at least one for each log
// directory. A fetcher has a connection, a fetch session and buffers of its own, and one request at a time. The next request
// tells the leader that the last response is in the log, so the fetcher sends it at once. Idle partitions share the fetcher's
// request, which waits at the leader. A thousand of them therefore cost only two requests a second.
//
// A follower's log may have records that the leader does not have. The first fetch carries
// the epoch of the follower's last record, and the leader responds with the place where its own log diverges
// (KIP-595). The follower truncates its log there and fetches from the new end. A response
// of an old leader must not reach the log after the controller has named another leader. So
// a follower changes its log only under the role's lock, and only if the role is the one in
// which it sent the request.
//
// A follower of a tiered partition fetches only what the leader has on its disk (remote_start.go). After the loss of a tiered log, its
// end is "unknown" until the leader or remote storage has shown it (unknown_end.go).
//
// In a mirror's copy, the leader itself appends the source's records (mirror.go).
//
// # How a leadership moves
//
// If the old leader still works, its successor first replicates all records that were acknowledged with acks=1, so that none are
// lost. That is a "hand-over" (handover.go). Consumers learn of the new leader epoch a little before or after the broker does.
// Where it is safe, the broker spares them the error for a wrong epoch (consumer_epochs.go).
//
// # How a replica that may have lost records is elected
//
// A log is in doubt after a reboot without a clean stop, or if it is shorter than expected or was missing (doubt.go). Its replica
// does not lead before it has compared the logs of all replicas (elections.go). The election is "pending" meanwhile.
// docs/design/elections.md has the rules.
//
// # How a damaged replica heals
//
// A leader whose log is damaged leaves the leadership to a replica that has the records (step_down.go). Leader or not, the replica
// then fetches the damaged offsets from the others (repairs.go). docs/design/damage.md has the reasons.
//
// # Parts
//
// [Replicas] and [Partition] consist of parts, which are their fields. A part does one job, such as tracking the followers, and
// has the state for it. It refers only to the other parts that it needs.
//
// Work that lasts as long as a leadership stays outside of this package:
// it learns of roles with [Replicas.Subscribe], and uses the log through a [Leadership].
//
// # Logs that stay untouched
//
// In two cases the broker neither leads nor follows (guard.go): the topic uses tiered storage, which is off on this broker, or
// ZooKeeper was restored from a backup that does not account for the log.
//
// # Locks
//
// A partition's role lock (logMu) comes before the locks of its log. Appends hold it shared, on
// followers and leaders. So no append is under way while the role changes, and the new
// leader epoch begins where the log ends. The lock can be held for as long as a disk hangs.
// The high watermark and the ISR change under a lock of their own (swapMu), which is never
// held while waiting for a disk. The lock that guards a leader's table of its followers' offsets
// comes last, and is held only briefly. No partition lock is held while other goroutines are woken, or while
// waiting for the network or ZooKeeper.
package replica
