package storage

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// After a failed sync, Linux keeps the unwritten pages in its cache as if they were written. The next process would read them, sync
// without an error, and drop the journal that has their only other copy. So it drops the cache first, and starts as after a power failure.

// failedSyncFile is an empty file that tells the next process to do so. It needs no sync, because it matters only as long as the cache.
const failedSyncFile = "gracchus-failed-sync"

// noteFailedSync creates that file. The directory is offline, so it goes around d.fs.
func (d *directory) noteFailedSync() {
	const sync = false
	err := d.fs.track(func() error { return vfs.WriteFile(d.fs.fs, d.join(failedSyncFile), nil, sync) })
	if err != nil {
		d.logger.Error("a sync has failed: unmount the log directory or reboot the host before the broker starts again",
			"dir", d.path, "err", err)
	}
}

// dropCacheAfterFailedSync must precede all reads of the directory's files.
func (d *directory) dropCacheAfterFailedSync() error {
	_, err := d.fs.Stat(d.join(failedSyncFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	d.logger.Warn("a sync has failed in the log directory; the broker reads it from the disk, as after a power failure", "dir", d.path)
	d.droppedCache = true
	_ = d.fs.fs.WriteBack(d.path) // dirty pages would stay; it may report the old error once more
	if err := d.dropCacheIn(d.path); err != nil {
		return err
	}
	partitions, err := subdirectories(d.fs, d.path)
	for _, name := range partitions {
		err = errors.Join(err, d.dropCacheIn(d.join(name)))
	}
	return err
}

func (d *directory) dropCacheIn(path string) error {
	entries, err := d.fs.ReadDir(path)
	for _, e := range entries {
		if e.Type().IsRegular() && e.Name() != lockFile { // on some systems, to close that file would release the lock
			err = errors.Join(err, d.fs.DropCache(filepath.Join(path, e.Name())))
		}
	}
	return err
}

// forgetFailedSync removes the file once the doubts are saved.
func (d *directory) forgetFailedSync() error {
	if !d.droppedCache {
		return nil
	}
	if err := d.fs.Remove(d.join(failedSyncFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
