// Package commitlog stores one partition's log on disk, byte for byte as Kafka 3.9 does. Gracchus
// can open Kafka's logs, and Kafka can open those of Gracchus.
//
// A log is a directory of segments. A segment's file has whole record batches in the format
// of the wire protocol. Unless a batch has to be converted, the leader only writes offset and
// leader epoch into its header, and consumers get the same bytes. This is what makes the format
// fast. The file is named after its first offset:
//
//	00000000000000000000.log         batches of offsets 0 … 999
//	00000000000000000000.index       offset → position, one entry per 4 KiB of log
//	00000000000000000000.timeindex   timestamp → offset, at most one entry per 4 KiB of log
//	00000000000000000000.txnindex    aborted transactions, if there were any
//	00000000000000001000.log         batches from offset 1000 on: the active segment
//	00000000000000001000.index
//	00000000000000001000.timeindex
//	00000000000000001000.snapshot    producer state before offset 1000
//	leader-epoch-checkpoint          leader epoch → first offset
//	partition.metadata               the topic's id
//	gracchus-damage.json             the damage that waits for its repair, if any
//	gracchus-holes                   how far the holes reach that the log has got from another log, if any
//	gracchus-journal-<16 hex digits> an empty file, by whose number the log finds its entries in the journal
//	gracchus-tiered                  if this empty file exists, older records may be in remote storage
//	gracchus-end-unknown             if this empty file exists, remote storage may have records past the log's end
//
// Only the last segment, the active one, is written to. All others are sealed: their indexes
// are complete and have their final size. They do not change until retention, compaction or
// truncation removes them. An offset numbers a record, and a position is a byte in a segment's file.
// A log's base offset is where its first local segment begins.
//
// Package storage defines the words of log directories, package tiering those of uploads, and package mirror those of mirrors. The
// [Priority] of an append says how much of the disk's reserve the append may use.
//
// # Parts
//
// A [Log] appends, truncates, closes and reports its offsets. Its parts do the rest: [Reader], [Metadata], [Producers], [Flusher],
// [Durability], [Tier], [Retention], [Compactor] and [Checker]. [Open] loads a log and recovers it after a crash. The parts share
// a core, with the locks mu and syncMu. An error from its status.fail stops the log for good, whereas one from status.storageError fails
// only that call. A [Transfer] moves a log to another directory while it is in use. All logs of a broker share one [FileCache].
//
// # Tiered storage
//
// A tiered log begins below its first segment on disk. The records from the start offset to the local start
// offset are only in remote storage, and reading them returns [ErrRemote]. The log still keeps the leader
// epochs of these records. After an unclean election, remote storage can have two segments with the same offsets
// and different records, and the epochs show which of them belongs to this log. The files tier*.go implement this.
//
// # Damage
//
// A disk can return wrong bytes. A "verifier" checks the batches of a segment for all who pass them on: reads, compaction, uploads,
// moves, the recovery and [Checker.Scrub]. It reads through a "view", a segment that is opened for a check, and returns "pieces": each
// is a batch or a range of damage. Only the newest records go out unchecked, because they come from memory. A "hole" is a range of
// offsets without a batch, as compaction leaves them. What a check finds enters the log's list of damage, and [Log.Repair] ends it.
// docs/design/damage.md has the reasons.
//
// # Durability
//
// When an append returns, its data is in the kernel's page cache: killing the process loses nothing. A record is "durable" once it
// survives a power loss. [Flusher.Sync] makes it so in the log's own files, and callers that wait at the same time share one fsync.
// Below the synced offset, the records are durable there. Below the recovery point, their indexes are too, and recovery after a crash
// starts there.
//
// The log of a durable topic also hands each append to the journal of its log directory; see [Durability]. After a crash, a "replay"
// appends the batches from the journal that the log lacks (replay.go). In any other topic, a power loss can take acknowledged records.
// Their offsets are not used again; see [Log.AppendGap].
package commitlog
