package storage

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Directories are the log directories of a Store, in the order of log.dirs. The list does not
// change, and each directory guards its own state.
type Directories []*directory

// online yields the directories that are online. It checks each one just before it yields it.
func (ds Directories) online() iter.Seq[*directory] {
	return func(yield func(*directory) bool) {
		for _, d := range ds {
			if d.online() && !yield(d) {
				return
			}
		}
	}
}

func (ds Directories) anyOffline() bool {
	return slices.ContainsFunc(ds, func(d *directory) bool { return !d.online() })
}

// prepare locks all directories, and checks by their meta.properties that they belong to the same broker. A directory with an
// I/O error only goes offline, as long as another one works.
func (ds Directories) prepare() error {
	for _, d := range ds {
		if err := d.prepare(); err != nil {
			return err
		}
		if err := d.cause(); err != nil {
			d.logger.Error("log directory cannot be used", "dir", d.path, "err", err)
		}
	}
	if err := ds.requireOnline(); err != nil {
		return err
	}
	return ds.checkMetaAgree()
}

// requireOnline returns nil if at least one log directory is online. Otherwise the error wraps
// kerr.KafkaStorageError.
func (ds Directories) requireOnline() error {
	var causes []error
	for _, d := range ds {
		err := d.cause()
		if err == nil {
			return nil
		}
		causes = append(causes, fmt.Errorf("%s: %w", d.path, err))
	}
	return fmt.Errorf("none of the log directories works: %w: %w", kerr.KafkaStorageError, errors.Join(causes...))
}

func (ds Directories) releaseAll() {
	for _, d := range ds {
		d.release()
	}
}

// Check returns nil if path is an online log directory. Otherwise the error wraps
// kerr.LogDirNotFound or kerr.KafkaStorageError.
func (ds Directories) Check(path string) error {
	_, err := ds.named(path)
	return err
}

// named returns the directory with this path. If it is offline, named returns it together with an error.
func (ds Directories) named(path string) (*directory, error) {
	for _, d := range ds {
		if d.path == path {
			return d, d.err()
		}
	}
	return nil, fmt.Errorf("%s is not in log.dirs: %w", path, kerr.LogDirNotFound)
}

// Hangs reports whether any log directory hangs.
func (ds Directories) Hangs() bool { return slices.ContainsFunc(ds, (*directory).Hangs) }

// Stalled reports whether any log directory is stalled.
func (ds Directories) Stalled() bool { return slices.ContainsFunc(ds, (*directory).Stalled) }

// LockFiles returns the lock files that this process holds in online directories.
func (ds Directories) LockFiles() []string {
	var files []string
	for _, d := range ds {
		if d.lock != nil && d.online() {
			files = append(files, d.join(lockFile))
		}
	}
	return files
}
