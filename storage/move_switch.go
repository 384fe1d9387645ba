package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// At the end of a move, the new log (Move.to, so far the future log) replaces the old one (Move.from). As in Kafka, that takes three
// steps:
//
//  1. The new log's partition directory gets its final name, such as orders-0. The partition uses it from here on.
//  2. All records, the log start offset and this name become durable.
//  3. The old partition directory gets the suffix -delete. Requests can still read it for a while.
//
// A crash after step 1 leaves two partition directories with that name. At the next start, Load uses the complete one; Kafka does
// not start until one of them is removed. After a power failure, either log might be chosen. So a record that only the new log has must
// not count as durable before step 3. Steps 2 and 3 are therefore part of the new log's first Sync, whoever calls it.
// That Sync makes the records durable, and then calls commitSwitch for the rest.

// switchProgress is what Switch and commitSwitch leave for Complete, the last call of a move.
type switchProgress struct {
	releaseClaim func() // lets others create, delete or move the partition again
	committed    bool   // step 2 is done, and step 3 has been tried
	deleteOldErr error  // why step 3 has failed, or nil
}

// Switch does step 1, and returns the partition's new log. The caller makes sure that nothing
// changes the current log meanwhile, and calls Complete afterwards. The new log can be used even
// before Complete. Switch does not wait for the disk, except to rename a directory.
//
// The error wraps commitlog.ErrTransferIncomplete if the future log lacks records. Then, and after any
// other error, the current log stays.
func (m *Move) Switch() (*commitlog.Log, error) {
	release, current, err := m.table.claim(m.to.tp)
	if err != nil {
		return nil, err
	}
	err = m.checkReady(current)
	if err == nil {
		err = m.promoteFuture()
	}
	if err != nil {
		release()
		return nil, err
	}
	m.to.log.Compactor.Resume()
	m.table.switchLogs(m)
	m.switching.releaseClaim = release
	return m.to.log, nil
}

// checkReady returns an error unless the move is still under way, and the future log has all records. The caller has claimed the
// partition, and current is its log.
func (m *Move) checkReady(current *partitionLog) error {
	tp := m.to.tp
	if m.table.moveOf(tp) != m || current == nil || current != m.from {
		return fmt.Errorf("the move of %v was cancelled: %w", tp, commitlog.ErrClosed)
	}
	if hasAllRecords := m.transfer.IsComplete(); !hasAllRecords {
		return fmt.Errorf("switch %v: %w", tp, commitlog.ErrTransferIncomplete)
	}
	return nil
}

// promoteFuture is step 1. It gives the future log the partition's name, and the current log's offsets and producer states.
func (m *Move) promoteFuture() error {
	// Another topic may have taken the name during the move.
	if err := m.to.dir.checkNameIsFree(m.to.tp, m.to.log.Metadata.TopicID()); err != nil {
		return err
	}
	futurePath := m.to.log.Dir()
	if err := m.to.log.Rename(m.to.dir.join(m.to.tp.String())); err != nil {
		return err
	}
	// Finish hands over the offsets and producer states, and makes the new log's next Sync call commitSwitch.
	if err := m.transfer.Finish(m.commitSwitch); err != nil {
		renameErr := m.to.log.Rename(futurePath)
		return errors.Join(err, renameErr)
	}
	return nil
}

// commitSwitch does the rest of step 2, and step 3. It returns only the errors of the destination disk to the Sync that calls it.
// An error of the source disk is stored in deleteOldErr.
func (m *Move) commitSwitch() error {
	newDir := m.to.dir
	// Store the log start offset, so that deleted records do not come back after a crash. If the disk is full, the move goes on
	// without that.
	if err := newDir.checkpoints.update(logStarts); err != nil && !vfs.IsNoSpace(err) {
		return err
	}
	if err := newDir.fs.SyncDir(newDir.path); err != nil {
		return err
	}
	m.switching.deleteOldErr = m.deleteOld()
	m.switching.committed = true
	return nil
}

// deleteOld is step 3. It durably marks the old log as deleted. Requests can still read it.
func (m *Move) deleteOld() error {
	d := m.from.dir
	path := d.join(deletedDirName(m.to.tp))
	err := m.from.log.Rename(path)
	switch {
	case vfs.IsNoSpace(err): // there is no room for the longer name, so remove the files at once
		m.from.log.Abandon()
		if err := d.removePartition(d.join(m.to.tp.String())); err != nil {
			return err
		}
	case err != nil:
		return err
	default:
		d.removals.add(path, time.Now(), m.from.log)
	}
	async.Signal(d.checkpointRequest)
	return d.fs.SyncDir(d.path)
}

// Complete makes sure that steps 2 and 3 are done, and ends the claim of Switch. It succeeds also if the destination disk has become
// full. If that disk fails now, the old log stays on the source disk, and the next start finds it.
func (m *Move) Complete() error {
	defer m.switching.releaseClaim()
	m.to.checkFlushInterval() // wakes the flusher if the log has a short flush.ms
	m.from.dir.forget(m.from) // removes the old log from the source's checkpoint files
	err := m.syncNewLog()
	async.Signal(m.to.dir.checkpointRequest)
	if err != nil {
		m.abandonOld()
		return storageError(err)
	}
	return nil
}

// syncNewLog syncs the new log, which runs commitSwitch unless an earlier Sync has done so. It returns an error if step 2 or step 3
// has failed.
func (m *Move) syncNewLog() error {
	if err := m.to.log.Flusher.Sync(m.to.log.EndOffset()); err != nil {
		// A full disk is harmless once the switch is durable. The log writes its small metadata files when there is room.
		isHarmless := vfs.IsNoSpace(err) && m.switching.committed
		if !isHarmless {
			return err
		}
	}
	if m.switching.deleteOldErr == nil {
		return nil
	}
	// The old log could not be deleted, so the next start finds both. Store the new log's recovery point, which shows
	// Load that this log is durable.
	syncErr := m.to.log.Flusher.Checkpoint()
	saveErr := m.to.dir.checkpoints.update(recoveryPoints)
	return errors.Join(m.switching.deleteOldErr, syncErr, saveErr)
}

// abandonOld gives up the old log after step 2 or step 3 has failed. Its files may still be on the disk.
func (m *Move) abandonOld() {
	oldDir := m.from.dir
	oldDir.tainted.Store(true)       // the log is not closed properly, so its log directory must not get the marker of a clean shutdown
	_ = m.from.log.Durability.Sync() // a trim cannot sync it later; an error has taken the directory offline, which keeps its journal
	m.from.log.Abandon()
	oldDir.movedAway.Store(m.to.tp, true) // tells a later deletion of the partition about the leftover files
}
