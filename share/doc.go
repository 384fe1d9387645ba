// Package share delivers the records of the partitions that this broker leads to share groups (KIP-932).
// It serves ShareFetch and ShareAcknowledge. It is not a promised API.
//
// A [Manager] has a session for each member, and a share-partition for each group and partition. A share-partition is
// loaded from the share coordinator (package state) at its first fetch, and dropped with the leadership. Pure state
// machines make the decisions: internal/machine for a share-partition, and internal/member for a member. This package
// passes events to them, and carries out their effects: it reads the log, sets timers, calls other brokers and writes
// dead letters. docs/design/share-groups.md has the design.
//
// # Words
//
// From KIP-932:
//
//   - A share-partition is the delivery state of one group in one partition.
//   - A fetch acquires an available record for a member. That is a delivery, and raises the record's delivery count.
//   - The member holds the record under an acquisition lock, and the record is in flight.
//   - The member acknowledges the record: it accepts, releases or rejects it. A released record is delivered again.
//   - A record is archived if it is rejected or reaches the delivery limit. It is done when it is accepted or archived.
//
// Our own:
//
//   - A queue is a share group. Its members are workers, and its records are jobs.
//   - A job queue is a group that uses one of four extensions: a limit of the records that a member holds (prefetch), an
//     order by key, locks that last as long as the member is alive (session locks), or a priority among its topics.
//   - An ordered queue delivers the records of each key one at a time. The first unfinished record of a key blocks the
//     later ones, its successors.
//   - A back-off is the wait of a failed record for its retry. A record expires when it is older than the group's time to live (TTL).
//   - A dead letter, or letter, is the message in the dead letter topic that is written before a record is archived.
//   - A lease is the short time in which a leader may deliver records, after the share coordinator has confirmed its
//     leadership. A check asks for that confirmation, and writes nothing.
//   - A run is a range of consecutive offsets of one kind: records to deliver, expired records, or offsets to skip.
//
// For records that make members fail:
//
//   - A last delivery is the last one that the delivery limit allows.
//   - An exclusive delivery gives a member one record while it holds no other record on any broker. If the member then
//     crashes, no other record can be the cause.
//   - A claim asks all brokers to give a member nothing, in preparation for an exclusive delivery.
//   - An extra delivery is an exclusive delivery beyond the delivery limit. A record gets it if the lock of its last
//     delivery was lost while the member also held other records, one of which may have been the cause.
//   - A member that closes its session gives back the records that it has not processed. These deliveries do not count.
//   - A member abandons its very first record if it stops without finishing it. That record may make every worker exit, so the
//     next new member begins with an exclusive delivery.
//
// In the code:
//
//   - A [Call] is a request in progress. Its fetch makes attempts to acquire records, and waits between them.
//   - The type partition is a share-partition. Its finder looks records up in the log, with a logReader and a batchScanner.
//   - The rules are a group's settings. A holder is the number of a session, as the owner of locks.
//   - A gap is any range of offsets without records, also after a compaction.
//   - A time of the type time.Duration counts from the start of the Manager.
//
// # Concurrency
//
// A share-partition has no goroutine, except while it loads, writes dead letters, lets records expire or follows a
// compaction. Requests, timers and the callbacks of writes do its work. The Manager has two periodic checks. One lets
// members keep their records during long jobs (long_jobs.go). The other serves queues that nobody fetches from (unattended.go).
//
// Locks are taken in this order: session.mu, finder.mu, partition.mu. Of these, only finder.mu is held while the log is read.
package share
