// Package commitlog stores one partition's log on disk, byte for byte as Kafka 3.9 does. Each
// broker can open the logs of the other one.
//
// A log is a directory of segments. A segment's file has whole record batches in the format
// of the wire protocol. Unless a batch has to be converted, the leader only writes offset and
// leader epoch into its header, and consumers get the same bytes. This is what makes the format
// fast. The file is named after its first offset:
//
//	00000000000000000000.log         batches of offsets 0 … 999
//	00000000000000000000.index       offset → position, one entry per 4 KiB of log
//	00000000000000000000.timeindex   timestamp → offset, as sparse
//	00000000000000000000.txnindex    aborted transactions, if there were any
//	00000000000000001000.log         batches from offset 1000 on: the active segment
//	00000000000000001000.index
//	00000000000000001000.timeindex
//	00000000000000001000.snapshot    producer state before offset 1000
//	leader-epoch-checkpoint          leader epoch → first offset
//	partition.metadata               the topic's id
//	gracchus-tiered                  empty; older records may be in remote storage
//	gracchus-end-unknown             empty; remote storage may have records past the end
//
// Only the last segment, the active one, is written to. All others are sealed: their indexes
// are complete and have their final size. They do not change until retention, compaction or
// truncation removes them.
//
// # Parts
//
// A [Log] appends, truncates, closes and reports its offsets. Its parts do the rest: [Reader],
// [Metadata], [Producers], [Flusher], [Tier], [Retention] and [Compactor]. [Open] loads a log and
// recovers it after a crash. A [Copy] moves it to another directory while it is in use. All logs
// of a broker share one [FileCache].
//
// # Tiered storage
//
// A tiered log begins below its first segment. The records from the start offset to the local start
// offset are only in remote storage, and reading them returns [ErrRemote]. The log keeps their leader
// epochs, because these tell its remote segments from those of a history that an unclean election
// has ended. The files tier*.go have all of this.
//
// # Durability
//
// When an append returns, its data is in the kernel's page cache: killing the process loses
// nothing. [Flusher.Sync] makes it survive a power loss; flush.messages=1 does so before each
// acknowledgement, with one fsync for all that wait. Recovery starts at the recovery point.
// Everything below it is durable, including indexes.
package commitlog
