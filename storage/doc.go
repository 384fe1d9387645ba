// Package storage manages a broker's log directories (log.dirs) and the partition logs in
// them, in the layout of Kafka 3.9. Kafka's broker can take over a directory of this one, and
// the other way round.
//
// # Words
//
// Package commitlog defines the words of a single log, package journal those of the journal, and package mirror those of mirrors.
//
//   - Damage is bytes on a disk that fail a check. The scrubber reads all logs again and again to find it.
//   - A job of the scrubber reads logs of one directory. It is the periodic pass through all logs, or an operator's request for a topic.
//   - A log is in doubt if it may lack records that this broker has acknowledged, for example after a power failure. The doubt is
//     proven if the log is certainly short, missing or set back.
//   - The limit of a log in doubt is an offset that none of its lost records reaches.
//   - The reserve is a file that holds disk space back for the time when the disk is full.
//   - Each log directory has a flusher, which syncs its logs in the background.
//   - A log or a log directory is set back if an older state of its files has replaced the last one, as with a snapshot of the disk.
//   - Committed records that a truncation removes are set aside: they are saved in a file for the operator.
//   - A move copies a partition's log to a future log in another log directory, which replaces it at the end.
//   - A claim is a lock that keeps other goroutines from creating, deleting or moving a partition.
//   - A trailer is a checksum at the end of a small text file (trailer.go).
//
// # A log directory
//
//	meta.properties                   broker id and cluster id
//	gracchus-meta-copy                a copy of that file, from which it is repaired
//	.lock                             locked while a broker uses the directory
//	.kafka_cleanshutdown              exists only after a clean stop
//	gracchus-generation               shows that the directory was set back, see [Generations]
//	recovery-point-offset-checkpoint  per log: everything below this offset is durable
//	log-start-offset-checkpoint       per log: the log start offset, if DeleteRecords moved it
//	replication-offset-checkpoint     per log: the offset below which its records are known to be committed
//	cleaner-offset-checkpoint         per compacted log: where the next compaction begins
//	gracchus-reserve                  the reserve
//	gracchus-scrub.json               the progress of the [Scrubber], and the history of [Damage]
//	gracchus-log-doubts.json          the logs that may have lost records, see [Doubts]
//	gracchus-journal                  the latest appends to durable logs, see package journal; a clean stop removes it
//	gracchus-failed-sync              if this empty file exists, the next start drops the page cache (failed_sync.go)
//	gracchus-aside.orders-0.….log     committed records that a truncation has removed, see [AsideFile]
//	gracchus-damaged.orders-0.….log   damaged bytes that a repair has replaced
//	orders-0/, orders-1/, …           partition logs, see package commitlog
//	orders-2.<id>-delete/             a deleted partition, removed after file.delete.delay.ms
//	orders-3.<id>-future/             the future log of a partition that moves here, see [Move]
//
// Any other sub-directory keeps the broker from starting, as in Kafka. Other files are ignored.
//
// # Life of a Store
//
// [Open] locks the directories and reads their meta.properties. [Store.Identify] checks and
// writes these. [Store.Load] opens all logs. In a directory without a clean stop, it recovers
// them and replays the journal (journal.go). [Store.Start] starts the periodic work. [Store.Stop]
// stops cleanly, so that the next start needs no recovery.
//
// # Full, failed and hanging disks
//
// A log directory is full from the first operation that finds no space. It does not count as failed, because a failed
// directory needs a restart of the broker. Appends return kerr.KafkaStorageError until there is space again, and clients retry.
// Appends with a priority, such as offset commits, and everything else go on (see diskSpace). The exception is a network file
// system that accepts writes, and reports a full disk only in the fsync. That counts as a failure.
//
// Any other I/O error takes its log directory offline until the broker restarts. Its logs
// return kerr.KafkaStorageError, subscribers are notified (see [Monitor.OnDirFailure]), and
// nothing more is written there. The broker goes on with the other directories, and exits when
// the last one fails.
//
// A log directory hangs if writes to it are pending, and none has completed for a second. It does not count as failed, and only
// its own writes wait. After gracchus.log.dir.stall.timeout.ms it is stalled: other brokers take over the leadership of its
// partitions (see writeMonitor).
package storage
