package storage

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Mover begins moves of partitions between log directories, and continues those that a restart has interrupted. After a restart,
// Move.from is nil until the partition's current log has been loaded or created, and attached to the future log.
//
// Any goroutine may call the methods. They claim the partition that they change.
type Mover struct {
	dirs   Directories
	table  *logTable
	opener logOpener
}

// Begin begins to move a partition to the log directory path, and returns the move. A move to
// another directory that is under way is cancelled. If the partition is in this directory already,
// there is nothing to do, and the result is nil.
//
// Errors wrap kerr.LogDirNotFound, InvalidTopicException if the name is too long for a future log or leads to the directory of another
// topic, UnknownTopicOrPartition if the partition is not here, or KafkaStorageError: a log directory is
// offline, or the target has no room.
func (mv *Mover) Begin(tp protocol.TopicPartition, path string) (*Move, error) {
	if err := CheckFutureName(tp); err != nil {
		return nil, err
	}
	target, err := mv.dirs.named(path)
	if err != nil {
		return nil, fmt.Errorf("move %v: %w", tp, err)
	}
	release, current, err := mv.table.claim(tp)
	if err != nil {
		return nil, fmt.Errorf("move %v: %w", tp, err)
	}
	defer release()
	if current == nil {
		return nil, fmt.Errorf("move %v: %w", tp, kerr.UnknownTopicOrPartition)
	}
	if m := mv.table.moveOf(tp); m != nil {
		if m.to.dir == target {
			return m, nil
		}
		if err := m.dropFuture(); err != nil {
			return nil, fmt.Errorf("cancel the move of %v to %s: %w", tp, m.to.dir.path, err)
		}
	}
	if current.dir == target {
		return nil, nil
	}
	m, err := mv.createFuture(current, target)
	if err != nil {
		return nil, fmt.Errorf("move %v to %s: %w", tp, path, err)
	}
	return m, nil
}

// Moving returns the move of a partition. ok is false if there is none, or if its future log still waits for the current log.
func (mv *Mover) Moving(tp protocol.TopicPartition) (m *Move, ok bool) {
	m = mv.table.moveOf(tp)
	return m, m != nil && m.from != nil
}

// createFuture creates a future log in target, and begins to copy current to it. The caller has claimed the partition.
func (mv *Mover) createFuture(current *partitionLog, target *directory) (*Move, error) {
	if mv.dirs.anyOffline() {
		// The offline directory could already have a future log of this partition.
		return nil, fmt.Errorf("a log directory is offline: %w", kerr.KafkaStorageError)
	}
	if err := target.checkNameIsFree(current.tp, current.log.Metadata.TopicID()); err != nil {
		return nil, err
	}
	if err := mv.checkSpace(current, target); err != nil {
		return nil, err
	}
	target.partitionCount.Add(1) // before the creation, so that the placement of new partitions already counts this one
	tp := current.tp
	future, err := mv.opener.create(target, futureDirName(tp), tp, current.log.Metadata.TopicID(), current.log.Config(), commitlog.Options{})
	if err != nil {
		target.partitionCount.Add(-1)
		return nil, err
	}
	return mv.attach(future, current)
}

// checkSpace returns an error if the partition would not fit into target, together with the other partitions that are moving
// there. A full disk would stop the partitions that are there already.
func (mv *Mover) checkSpace(current *partitionLog, target *directory) error {
	usable, _, err := target.fs.Space(target.path)
	if err != nil {
		return nil // the free space is unknown, so do not refuse the move
	}
	need := current.log.Size()
	for _, m := range mv.table.allMoves() {
		if m.to.dir == target && m.from != nil {
			need += max(m.from.log.Size()-m.to.log.Size(), 0) // what that move still has to copy
		}
	}
	if need > usable {
		return fmt.Errorf("the log directory has %d bytes free, and %d are needed: %w: %w",
			usable, need, vfs.ErrNoSpace, kerr.KafkaStorageError)
	}
	return nil
}

// attach connects a future log with the current log, and begins to copy the records. The new Move replaces any earlier one of
// the partition in the table. After a restart, attach must be called before anything is appended to the current log, see
// commitlog.Log.BeginTransfer. If it fails, the future log is deleted.
func (mv *Mover) attach(future, current *partitionLog) (*Move, error) {
	// Compaction pauses during the move. Otherwise the future log could get a record but miss its tombstone, if compaction
	// removed both in between.
	current.log.Compactor.Pause()
	future.log.Compactor.Pause()
	m := &Move{table: mv.table, to: future, from: current}
	var err error
	m.transfer, err = current.log.BeginTransfer(future.log)
	if err != nil {
		current.log.Compactor.Resume()
		m.from = nil // the transfer has not begun, so dropFuture must not end it
		dropErr := m.dropFuture()
		return nil, errors.Join(err, dropErr)
	}
	mv.table.addMove(m)
	return m, nil
}

// continueMoves connects the future logs that were found on the disks at the start with the current logs.
func (mv *Mover) continueMoves() {
	for _, m := range mv.table.allMoves() {
		if current := mv.table.get(m.to.tp); current != nil {
			mv.continueMove(current)
		}
	}
}

// continueMove is called for a partition's log that has just been loaded or created. It continues the partition's move, if a future
// log from before the restart waits for that log.
func (mv *Mover) continueMove(current *partitionLog) {
	m := mv.table.moveOf(current.tp)
	if m == nil {
		return
	}
	if m.to.dir == current.dir { // the partition is in the target directory already
		err := m.dropFuture()
		m.warnAbandoned(err)
		return
	}
	if _, err := mv.attach(m.to, current); err != nil {
		m.warnAbandoned(err)
	}
}

// warnAbandoned logs that a move was given up. err may be nil.
func (m *Move) warnAbandoned(err error) {
	m.to.dir.logger.Warn("the move of a partition to another log directory has ended",
		"partition", m.to.tp.String(), "to", m.to.dir.path, "err", err)
}
