package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file creates, finds and deletes future logs, which are the targets of moves.

// createFuture creates the future log of h in d. The caller has claimed the partition.
func (s *Store) createFuture(h *partitionLog, d *directory) (_ *Move, err error) {
	if slices.ContainsFunc(s.dirs, func(d *directory) bool { return !d.online() }) {
		// There could be another future log in it.
		return nil, fmt.Errorf("a log directory is offline: %w", kerr.KafkaStorageError)
	}
	if err := s.checkSpace(h, d); err != nil {
		return nil, err
	}
	d.partitionCount.Add(1)
	defer func() {
		if err != nil {
			d.partitionCount.Add(-1)
		}
	}()
	if err := d.checkpoints.removeStale(h.tp); err != nil {
		return nil, err
	}
	path := d.join(futureDirName(h.tp))
	log, err := commitlog.Open(s.options(d, path, h.tp, h.log.Config(), commitlog.Options{CleanedOffset: noEntry}))
	if err == nil {
		err = log.Metadata.SetTopicID(h.log.Metadata.TopicID())
	}
	if vfs.IsNoSpace(err) {
		return nil, errors.Join(err, d.fs.RemoveAll(path))
	}
	if err != nil {
		if errors.Is(err, kerr.KafkaStorageError) {
			d.fail(err)
		}
		return nil, err
	}
	future := newPartitionLog(h.tp, d, log)
	d.checkpoints.add(future)
	return s.attach(future, h)
}

// checkSpace returns an error if the partition would not fit into d, together with all others that
// move there. A full disk would stop the partitions that are there already.
func (s *Store) checkSpace(h *partitionLog, d *directory) error {
	usable, _, err := d.fs.Space(d.path)
	if err != nil {
		return nil // unknown
	}
	need := h.log.Size()
	s.mu.RLock()
	for _, m := range s.moves {
		if m.to.dir == d && m.from != nil {
			need += max(m.from.log.Size()-m.to.log.Size(), 0)
		}
	}
	s.mu.RUnlock()
	if need > usable {
		return fmt.Errorf("the log directory has %d bytes free, and %d are needed: %w: %w", usable, need, vfs.ErrNoSpace, kerr.KafkaStorageError)
	}
	return nil
}

// attach connects a future log with the log that is in use. After a start it must be called before
// anything is appended to that one, see commitlog.Log.BeginCopy. If it fails, the future log is
// deleted.
func (s *Store) attach(future, current *partitionLog) (*Move, error) {
	current.log.Compactor.Pause()
	future.log.Compactor.Pause()
	m := &Move{store: s, to: future, from: current}
	var err error
	m.copying, err = current.log.BeginCopy(future.log)
	if err != nil {
		current.log.Compactor.Resume()
		m.from = nil
		return nil, errors.Join(err, s.dropFuture(m))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.moves[future.tp] = m
	return m, nil
}

// attachFuture connects a log that has just been created with a future log from before the start, if
// there is one.
func (s *Store) attachFuture(h *partitionLog) {
	m := s.moveOf(h.tp)
	if m == nil {
		return
	}
	if m.to.dir == h.dir { // there is nothing to move
		s.logEndedMove(m, s.dropFuture(m))
		return
	}
	if _, err := s.attach(m.to, h); err != nil {
		s.logEndedMove(m, err)
	}
}

func (s *Store) logEndedMove(m *Move, err error) {
	s.logger.Warn("the move of a partition to another log directory has ended", "partition", m.to.tp.String(), "to", m.to.dir.path, "err", err)
}

// continueMoves connects the future logs that Load has found with the logs in use.
func (s *Store) continueMoves() {
	s.mu.RLock()
	var current []*partitionLog
	for tp := range s.moves {
		if h := s.logs[tp.Topic][tp.Partition]; h != nil {
			current = append(current, h)
		}
	}
	s.mu.RUnlock()
	for _, h := range current {
		s.attachFuture(h)
	}
}

// BeginMove begins to move a partition to the log directory path, and returns the move. A move to
// another directory that is under way is cancelled. If the partition is in this directory already,
// there is nothing to do, and the result is nil.
//
// Errors wrap kerr.LogDirNotFound, InvalidTopicException if the name is too long for a future log,
// UnknownTopicOrPartition if the partition is not here, or KafkaStorageError: a log directory is
// offline, or the target has no room.
func (s *Store) BeginMove(tp protocol.TopicPartition, path string) (*Move, error) {
	if err := CheckFutureName(tp); err != nil {
		return nil, err
	}
	d, err := s.dirNamed(path)
	if err != nil {
		return nil, fmt.Errorf("move %v: %w", tp, err)
	}
	release, h, err := s.claim(tp)
	if err != nil {
		return nil, fmt.Errorf("move %v: %w", tp, err)
	}
	defer release()
	if h == nil {
		return nil, fmt.Errorf("move %v: %w", tp, kerr.UnknownTopicOrPartition)
	}
	if m := s.moveOf(tp); m != nil {
		if m.to.dir == d {
			return m, nil
		}
		if err := s.dropFuture(m); err != nil {
			return nil, fmt.Errorf("cancel the move of %v to %s: %w", tp, m.to.dir.path, err)
		}
	}
	if h.dir == d {
		return nil, nil
	}
	m, err := s.createFuture(h, d)
	if err != nil {
		return nil, fmt.Errorf("move %v to %s: %w", tp, path, err)
	}
	return m, nil
}

// Moving returns the move of a partition that is under way.
func (s *Store) Moving(tp protocol.TopicPartition) (m *Move, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	m = s.moves[tp]
	return m, m != nil && m.from != nil
}
