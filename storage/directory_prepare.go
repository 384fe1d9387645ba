package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// lockFile is locked while a broker uses the directory. Kafka locks the same file, so neither
// broker starts on a directory that the other one uses.
const lockFile = ".lock"

// prepare creates the directory if it is missing, takes its lock and reads its meta.properties.
// An I/O error only takes the directory offline and is not returned, because the broker can run with its other
// directories. If prepare returns an error, the broker must not start.
func (d *directory) prepare() error {
	if err := d.createIfMissing(); err != nil {
		d.fail(err)
		return nil
	}
	lock, err := d.fs.Lock(d.join(lockFile))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return fmt.Errorf("log directory %s is in use: "+
			"another broker, Gracchus or Kafka, holds its lock (or log.dirs names it twice)", d.path)
	case err != nil:
		d.fail(fmt.Errorf("lock: %w", err))
		return nil
	}
	d.lock = lock
	if err := errors.Join(d.dropCacheAfterFailedSync(), d.detectCase()); err != nil {
		d.fail(err)
		return nil
	}
	d.scrubFile.load() // before any other file is checked, because it has the history of damage
	d.space.readReserve()
	if err := d.aside.load(); err != nil {
		d.fail(fmt.Errorf("list: %w", err))
		return nil
	}
	return d.readMeta()
}

// createIfMissing makes sure that the directory exists and can be listed.
func (d *directory) createIfMissing() error {
	info, err := d.fs.Stat(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return d.create()
	}
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is not a directory", d.path)
	}
	names, err := d.fs.ReadDir(d.path)
	if len(names) > 0 {
		// The previous process may have been killed before the names in the directory were durable. Count that as a change, so
		// that d.fs syncs the directory before the first fsync of a file in it returns.
		d.fs.names.add()
	}
	return err
}

// create creates the directory and its missing parents, and makes all new names durable.
// Otherwise a power loss could remove the directory together with synced records.
func (d *directory) create() error {
	var holders []string // the parent directories of the new names, innermost first
	for name := d.path; ; name = filepath.Dir(name) {
		_, err := d.fs.Stat(name)
		isRoot := name == filepath.Dir(name)
		if err == nil || isRoot {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		holders = append(holders, filepath.Dir(name))
	}
	if err := d.fs.MkdirAll(d.path, 0o755); err != nil {
		return err
	}
	for _, holder := range holders {
		if err := d.fs.SyncDir(holder); err != nil {
			return err
		}
	}
	return nil
}

// release unlocks the directory. Then another broker can use it, and the operator can unmount a
// failed disk.
func (d *directory) release() {
	d.releaseOnce.Do(func() {
		if d.lock != nil {
			d.lock.Close()
		}
	})
}
