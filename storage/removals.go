package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// removals are the deleted partitions of one log directory whose files still exist, oldest
// first. Any goroutine may add entries, but only the directory's maintenance goroutine removes them.
type removals struct {
	mu      sync.Mutex
	waiting []removal
}

type removal struct {
	path  string
	since time.Time
	log   *commitlog.Log // after a move to another log directory: the old log, which stays open for running fetches; otherwise nil
}

// add adds a deleted partition. log is nil unless it is still open.
func (r *removals) add(path string, since time.Time, log *commitlog.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting = append(r.waiting, removal{path: path, since: since, log: log})
}

// abandonOpenLogs closes the logs that are still open, without writing anything.
func (r *removals) abandonOpenLogs() {
	r.mu.Lock()
	waiting := slices.Clone(r.waiting)
	r.mu.Unlock()
	for _, w := range waiting {
		if w.log != nil {
			w.log.Abandon()
		}
	}
}

// peek returns the path of the oldest entry and the time at which it may be removed, or zero values if there
// is none.
func (r *removals) peek(delay time.Duration) (path string, due time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		return "", time.Time{}
	}
	return r.waiting[0].path, r.waiting[0].since.Add(delay)
}

// pop removes the oldest entry and returns its path, if it has waited for delay.
func (r *removals) pop(now time.Time, delay time.Duration) (path string, ok bool) {
	path, due := r.peek(delay)
	if path == "" || due.After(now) {
		return "", false
	}
	// peek has released the lock. The oldest entry is still the same, because no other goroutine removes entries.
	r.mu.Lock()
	log := r.waiting[0].log
	r.waiting[0] = removal{}
	r.waiting = r.waiting[1:]
	r.mu.Unlock()
	if log != nil {
		log.Abandon()
	}
	return path, true
}

// removeDeleted removes the deleted partitions whose delay is over.
func (d *directory) removeDeleted(now time.Time, delay time.Duration) error {
	for {
		path, found := d.removals.pop(now, delay)
		if !found {
			return nil
		}
		if err := d.removePartition(path); err != nil {
			d.removals.add(path, now, nil) // try again after another delay
			return fmt.Errorf("remove a deleted partition: %w", storageError(err))
		}
		d.logger.Debug("files of a deleted partition removed", "dir", path)
	}
}

// removePartition removes a partition's directory. If it is a symbolic link, only the
// partition's files in the target and the link itself are removed. The target directory and its
// other files belong to the operator. Links inside it are not followed.
func (d *directory) removePartition(path string) error {
	entries, err := d.fs.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// RemoveAll does not follow a link, so remove the log's files one by one first.
	for _, e := range entries {
		if e.IsDir() || !commitlog.IsLogFile(e.Name()) {
			continue
		}
		if err := d.fs.Remove(filepath.Join(path, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return d.fs.RemoveAll(path)
}
