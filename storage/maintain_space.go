package storage

import (
	"errors"
	"fmt"
	"time"
)

// The values of the parameter force of purgeSegments.
const (
	purgeOnlyDue = false
	purgeAtOnce  = true
)

// purgeSegments removes the files of deleted segments whose delay is over, or all of them if force is
// set.
func (m maintenance) purgeSegments(now time.Time, force bool) error {
	var failed error
	seen := map[*partitionLog]bool{}
	for _, tp := range m.dir.changes.deletedFiles.take() { // the partitions that may have such files
		pl := m.table.getInDir(m.dir, tp)
		if pl == nil || seen[pl] {
			continue
		}
		seen[pl] = true
		waiting, err := pl.log.Retention.PurgeDeleted(now, force)
		if waiting > 0 || err != nil {
			m.dir.changes.deletedFiles.add(tp) // some files are left, so the next purge must look at the partition again
		}
		if err != nil && failed == nil && m.table.isCurrent(pl) { // an error does not count if the log was deleted or moved meanwhile
			failed = fmt.Errorf("remove dropped segments of %v: %w", tp, err)
		}
	}
	return failed
}

// freeSpace tries to end the full state of a directory.
//
// It first removes all deleted files without delay. Once the reserve is back, it writes the files that had to wait, and appends are
// accepted again.
func (m maintenance) freeSpace(now time.Time) error {
	removeErr := m.dir.removeDeleted(now, 0)
	purgeErr := m.purgeSegments(now, purgeAtOnce)
	if err := errors.Join(removeErr, purgeErr); err != nil {
		return err
	}
	restored, err := m.restoreReserve()
	if err != nil {
		return err
	}
	if !restored {
		return nil // the directory stays full until a later run
	}
	if err := m.doubts.save(m.dir); err != nil {
		return err
	}
	if err := m.dir.checkpoints.updateAll(); err != nil {
		return err
	}
	if err := m.dir.beginJournal(m.doubts); err != nil {
		return err
	}
	m.dir.space.markAvailable()
	m.spaceAvailable()
	return nil
}

// restoreReserve allocates the reserve file. While there is no room for it, it removes the records that were set aside, the oldest
// first.
func (m maintenance) restoreReserve() (restored bool, err error) {
	for {
		if restored := m.dir.space.restoreReserveIfRoom(); restored {
			return true, nil
		}
		removed, err := m.dir.aside.removeOldest()
		if err != nil || !removed {
			return false, err
		}
	}
}

// retryWhileFull requests retention, which may end the full state. As soon as there is some room, it also retries the
// creation of partitions, because uploads to tiered storage and consumer groups need their internal topics.
func (m maintenance) retryWhileFull(time.Time) error {
	m.retainSoon()
	if m.dir.space.freeBytes() >= minHeadroom {
		m.spaceAvailable()
	}
	return nil
}
