package storage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Intervals for which Kafka has no setting.
const (
	// checkpointDelay delays the update of the checkpoints after a deletion, so that deleting a
	// thousand partitions one by one writes the files only a few times.
	checkpointDelay = time.Second
	// purgeInterval is how often the logs remove deleted segments whose file.delete.delay.ms is
	// over.
	purgeInterval = 10 * time.Second
	// fullCheckInterval is how often a full directory is checked for free space.
	fullCheckInterval = time.Second
	// defaultDeleteDelay is the default of Kafka's log.segment.delete.delay.ms.
	defaultDeleteDelay = time.Minute
)

// task is periodic work of a directory.
type task struct {
	every time.Duration // ≤ 0: only on request
	next  time.Time     // zero: not scheduled
	run   func(now time.Time) error
}

// after returns the time d from now, or zero if d is not positive.
func after(now time.Time, d time.Duration) time.Time {
	if d <= 0 {
		return time.Time{}
	}
	return now.Add(d)
}

// maintain does the periodic work of one directory until ctx ends or the directory fails.
func (s *Store) maintain(ctx context.Context, d *directory) {
	checkpoint := func(kind checkpointKind) func(time.Time) error {
		return func(time.Time) error { return d.checkpoints.updateIfMoved(kind) }
	}
	now := time.Now()
	initial := s.cfg.InitialTaskDelay
	soon := &task{run: func(time.Time) error { return d.checkpoints.updateAll() }}
	remove := &task{run: func(now time.Time) error { return s.removeDeleted(d, now, s.deleteDelay()) }}
	makeRoom := &task{run: func(now time.Time) error { return s.freeSpace(d, now) }}
	tasks := []*task{
		{every: s.cfg.HWCheckpointInterval, next: after(now, s.cfg.HWCheckpointInterval), run: checkpoint(highWatermarks)},
		{every: s.cfg.RecoveryCheckpointInterval, next: after(now, initial+s.cfg.RecoveryCheckpointInterval), run: checkpoint(recoveryPoints)},
		{every: s.cfg.StartCheckpointInterval, next: after(now, initial+s.cfg.StartCheckpointInterval), run: checkpoint(logStarts)},
		{every: s.cfg.ProducerExpirationCheck, next: after(now, s.cfg.ProducerExpirationCheck), run: func(now time.Time) error { return s.expireProducers(d, now) }},
		{every: purgeInterval, next: after(now, purgeInterval), run: func(now time.Time) error { return s.purge(d, now, false) }},
		soon,
		remove,
		makeRoom,
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		_, remove.next = d.removals.peek(s.deleteDelay())
		if makeRoom.next.IsZero() && d.space.full.Load() {
			makeRoom.next = time.Now().Add(fullCheckInterval)
		}
		if due := earliest(tasks); due.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(due))
		}
		select {
		case <-ctx.Done():
			return
		case <-d.checkpointRequest:
			if soon.next.IsZero() {
				soon.next = time.Now().Add(checkpointDelay)
			}
			continue
		case <-d.space.becameFull:
			s.cleaner.RetainSoon()
			continue
		case <-timer.C:
		}
		now := time.Now()
		for _, t := range tasks {
			if t.next.IsZero() || t.next.After(now) {
				continue
			}
			t.next = after(now, t.every)
			if err := t.run(now); err != nil {
				if !d.online() {
					return // handleFailure logs it
				}
				if vfs.IsNoSpace(err) {
					continue // logged when the directory became full
				}
				s.logger.Error("maintenance of a log directory failed", "dir", d.path, "err", err)
			}
		}
	}
}

// earliest returns the time of the next task, or zero if none is scheduled.
func earliest(tasks []*task) time.Time {
	var first time.Time
	for _, t := range tasks {
		if !t.next.IsZero() && (first.IsZero() || t.next.Before(first)) {
			first = t.next
		}
	}
	return first
}

// checkpointSoon has all checkpoints of the directory updated after a short delay.
func (d *directory) checkpointSoon() {
	select {
	case d.checkpointRequest <- struct{}{}:
	default:
	}
}

func (s *Store) deleteDelay() time.Duration {
	if s.cfg.FileDeleteDelay == nil {
		return defaultDeleteDelay
	}
	return s.cfg.FileDeleteDelay()
}

// removeDeleted removes the deleted partitions whose delay is over.
func (s *Store) removeDeleted(d *directory, now time.Time, delay time.Duration) error {
	for {
		path, found := d.removals.pop(now, delay)
		if !found {
			return nil
		}
		if err := d.removePartition(path); err != nil {
			d.removals.add(path, now)
			return fmt.Errorf("remove a deleted partition: %w", storageError(err))
		}
		s.logger.Debug("files of a deleted partition removed", "dir", path)
	}
}

// freeSpace removes all deleted files of a full directory without delay. Then it checks whether
// there is enough space to accept appends again.
func (s *Store) freeSpace(d *directory, now time.Time) error {
	if err := errors.Join(s.removeDeleted(d, now, 0), s.purge(d, now, true)); err != nil {
		return err
	}
	if !d.space.restoreReserve() {
		return nil
	}
	if err := d.checkpoints.updateAll(); err != nil {
		return err
	}
	d.space.markAvailable()
	s.retryCreations()
	return nil
}

// purge removes the files of deleted segments whose delay is over, or all of them if force is
// set.
func (s *Store) purge(d *directory, now time.Time, force bool) error {
	if !d.changes.deletedFiles.Swap(false) {
		return nil
	}
	for _, h := range s.snapshot(nil, d) {
		waiting, err := h.log.Retention.PurgeDeleted(now, force)
		if waiting > 0 || err != nil {
			d.changes.FilesDeleted()
		}
		if err != nil && s.isCurrent(h) {
			return fmt.Errorf("remove dropped segments of %v: %w", h.tp, err)
		}
	}
	return nil
}

func (s *Store) expireProducers(d *directory, now time.Time) error {
	for _, h := range s.snapshot(nil, d) {
		h.log.Producers.Expire(now, s.cfg.ProducerExpiration())
	}
	return nil
}
