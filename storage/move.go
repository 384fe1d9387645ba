package storage

import (
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Move is the move of a partition to another log directory. The future log is in a directory with the suffix -future. The records
// are copied to it while the partition stays in use. After a crash, Gracchus or Kafka continues to copy.
//
// One goroutine calls Next until the future log has all records. It then calls Switch and Complete, which make the future log the
// partition's log. Any goroutine may cancel the move.
//
// Compaction of both logs is paused during the move. It resumes for the log that stays: the new one after Switch, and the old one if
// the move is given up.
type Move struct {
	table *logTable
	to    *partitionLog
	// from is the current log. transfer copies its records to the future log.
	//
	// Both are nil while the partition has no log in use: its log directory is offline, or the broker has not yet been told to lead or
	// follow it. Such a move only waits in the table. Other packages never get it, so the exported methods do not check for nil.
	from     *partitionLog
	transfer *commitlog.Transfer

	switching switchProgress // used from Switch to Complete
}

// Partition returns the partition that moves.
func (m *Move) Partition() protocol.TopicPartition { return m.to.tp }

// Target returns the path of the log directory to which the partition moves.
func (m *Move) Target() string { return m.to.dir.path }

// From returns the log that is copied.
func (m *Move) From() *commitlog.Log { return m.from.log }

// Lag returns how many offsets the future log is behind.
func (m *Move) Lag() int64 { return m.transfer.Lag() }

// Active reports whether the move goes on: it has neither ended nor been cancelled, and the old log's directory is online.
func (m *Move) Active() bool { return m.table.moveOf(m.to.tp) == m && m.from.dir.online() }

// Next copies about maxBytes; see commitlog.Transfer.Next.
func (m *Move) Next(maxBytes int32) (copied int, done bool, err error) {
	return m.transfer.Next(maxBytes)
}

// EndOffset returns the end offset of the future log.
func (m *Move) EndOffset() int64 { return m.to.log.EndOffset() }

// SyncedOffset returns the offset below which the future log is durable.
func (m *Move) SyncedOffset() int64 { return m.to.log.Flusher.SyncedOffset() }

// Sync makes everything that has been copied durable.
func (m *Move) Sync() error { return m.to.log.Flusher.Sync(m.to.log.EndOffset()) }

// SaveOffsets makes the log start offset of the future log durable.
func (m *Move) SaveOffsets() error { return m.to.dir.checkpoints.update(logStarts) }

// Cancel ends the move and deletes the future log. It does nothing if the move has ended.
func (m *Move) Cancel() error {
	release, _, err := m.table.claim(m.to.tp)
	if err != nil {
		return err
	}
	defer release()
	if m.table.moveOf(m.to.tp) != m {
		return nil
	}
	return m.dropFuture()
}

// dropFuture ends a move and deletes its future log. The caller has claimed the partition.
func (m *Move) dropFuture() error {
	m.table.removeMove(m)
	m.abandonTransfer()
	d := m.to.dir
	m.to.log.Abandon()
	d.forget(m.to)
	if !d.online() {
		return nil // the next start finds the future log and continues
	}
	if err := d.renameForDeletion(filepath.Base(m.to.log.Dir()), m.to.tp); err != nil {
		return storageError(err)
	}
	async.Signal(d.checkpointRequest)
	// Make the rename durable. Otherwise a power loss could bring this future log back beside that of a later move.
	if err := d.fs.SyncDir(d.path); err != nil {
		return storageError(err)
	}
	return nil
}

// abandonTransfer stops the transfer of a move that is given up, and lets the current log be compacted again.
func (m *Move) abandonTransfer() {
	if m.from != nil {
		m.transfer.End()
		m.from.log.Compactor.Resume()
	}
}

// CheckFutureName returns an error that wraps kerr.InvalidTopicException if the name of the
// partition's future log would be too long. Kafka cannot move such partitions, either.
func CheckFutureName(tp protocol.TopicPartition) error {
	if n := len(futureDirName(tp)); n > maxDirName {
		return fmt.Errorf("move %v: the name of its directory would have %d bytes, at most %d are possible: %w",
			tp, n, maxDirName, kerr.InvalidTopicException)
	}
	return nil
}
