package commitlog

import (
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Options describe the log to open.
type Options struct {
	FS vfs.FS
	// Dir is the partition's directory. It is created if it is missing. The caller makes its
	// name durable in the parent directory.
	Dir       string
	Partition protocol.TopicPartition
	Config    *config.Topic

	// Clean means that the log directory had a clean stop. Then indexes and snapshots are
	// trusted, and nothing is scanned.
	Clean bool
	// KeptWrites means that the host has not rebooted since the last stop, so even unsynced records are still there.
	KeptWrites bool
	// RecoveryPoint, StartOffset and HighWatermark are the log's entries in the checkpoint
	// files, or 0. They are limited to the range of the log.
	RecoveryPoint, StartOffset, HighWatermark int64
	// HasStartOffset distinguishes a checkpoint entry of 0 from a missing entry. It matters only for a log with tiered storage,
	// which can start below its first local segment.
	HasStartOffset bool
	// PartitionExisted means that the partition is not new. If its directory has no segment, it may still have records in
	// tiered storage, so the log's end is unknown; see [Tier.EndUnknown].
	PartitionExisted bool
	// CleanedOffset is the offset below which the log has been compacted, from the cleaner's checkpoint. It is −1 if the log
	// was never compacted.
	CleanedOffset int64

	// Files limits the number of open files. All logs of a broker share it.
	Files *FileCache
	// ProducerIDExpiration is producer.id.expiration.ms.
	ProducerIDExpiration time.Duration
	// VerifyTransactions returns the current transaction.partition.verification.enable. nil
	// verifies nothing.
	VerifyTransactions func() bool
	// OldProducerIDBound returns how many producer ids the cluster had handed out before its first mirror. Only ids below this
	// number can clash with those in the batches that a mirror copies. Optional.
	OldProducerIDBound func() int64
	// OnTruncate, if set, must write the checkpoints of the recovery point, the start offset and the cleaned offset. It is called
	// when one of them may have decreased, before the next append. A tiered log also calls it when the start offset can no longer
	// be derived from its first local segment.
	//
	// Outdated checkpoints would do harm after a crash. A recovery point that is too high would exempt records from recovery that
	// were never synced. A start offset above the log's end would make the log look lost.
	//
	// OnTruncate runs with the log's locks held, so the only thing that it is allowed to do with the log is to read its offsets.
	OnTruncate func(protocol.TopicPartition) error
	// OnDamage is called when the log finds damage, and at each change of its state. It may run with the log's locks held, and must
	// not block or call the log. Optional.
	OnDamage func(replicastatus.Damage)
	// Space decides which appends go on when the disk is full. Optional.
	Space Space
	// Journal makes the appends of a durable topic durable. Without it, only Flusher.Sync does.
	Journal *journal.Journal
	// Journaled has the journal of the last process, for the replay. Optional.
	Journaled *journal.Contents
	// WasDurable means that the last process has acknowledged only durable records, and that Journaled is intact.
	WasDurable bool
	// Aside sets aside the committed records that [Log.SetAsideAndTruncateTo] removes. Optional.
	Aside Aside
	// Disk describes the state of the log directory. Optional.
	Disk     Disk
	Observer Observer     // is told when the log has background work to do; optional
	Logger   *slog.Logger // nil discards all messages
}

// lostNothing reports whether the last stop has left all writes as they were. Otherwise a power failure may explain damage.
func (o *Options) lostNothing() bool { return o.Clean || o.KeptWrites }

// Disk describes the state of a log directory.
type Disk interface {
	// Path returns the directory's path.
	Path() string
	// Hangs reports whether writes are pending, and none has completed for a while. Code that also serves other logs should then not
	// wait for a log in this directory.
	Hangs() bool
	// Stalled reports whether the directory has hung for so long that other brokers should lead.
	Stalled() bool
	// BeginAppend is called before an append of a client's records, and EndAppend after it.
	// BeginAppend returns an error if too many bytes already wait for the disk, because waiting
	// records take memory that all clients share. The error wraps kerr.KafkaStorageError.
	BeginAppend(bytes int) error
	EndAppend(bytes int)
}

// unknownDisk is used if nothing is known about the disk.
type unknownDisk struct{}

func (unknownDisk) Path() string          { return "" }
func (unknownDisk) Hangs() bool           { return false }
func (unknownDisk) Stalled() bool         { return false }
func (unknownDisk) BeginAppend(int) error { return nil }
func (unknownDisk) EndAppend(int)         {}
