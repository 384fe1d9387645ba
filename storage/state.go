package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// maxStateBytes is the largest state file that is read.
const maxStateBytes = 1 << 20

// SaveState stores a small piece of the broker's own state in a plain file in the first online
// log directory. nil data removes the file. Only the owner can read the file, because it may contain secrets. After a
// crash, the file has either the old or the new content.
//
// The file is directly in the log directory so that Kafka can still use that directory: Kafka ignores plain files there, but does
// not start if it finds an unknown sub-directory.
func (ds Directories) SaveState(name string, data []byte) error {
	d, err := ds.stateDir(name)
	if err != nil {
		return err
	}
	if d.Hangs() {
		return fmt.Errorf("save %s: log directory %s completes no writes", name, d.path)
	}
	if data != nil {
		path := d.join(name)
		if err := writePrivate(d.fs, path, data); err != nil {
			return fmt.Errorf("save %s: %w", path, err)
		}
	}
	// Remove older copies: the order of log.dirs may have changed since the state was last
	// saved.
	for other := range ds.online() {
		hasNewState := data != nil && other == d
		if hasNewState || other.Hangs() { // a disk that hangs would block this call
			continue
		}
		path := other.join(name)
		err := other.fs.Remove(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("remove %s: %w", path, err)
		}
		if err := other.fs.SyncDir(other.path); err != nil {
			return err
		}
	}
	return nil
}

// LoadState returns what SaveState stored under name, or nil. The order of log.dirs does not
// matter.
func (ds Directories) LoadState(name string) ([]byte, error) {
	if _, err := ds.stateDir(name); err != nil { // only checks the name, and that some directory is online
		return nil, err
	}
	for d := range ds.online() {
		data, err := vfs.ReadFile(d.fs, d.join(name), maxStateBytes)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("load state: %w", err)
		}
		return data, nil
	}
	return nil, nil
}

// stateDir checks the name of a state file, and returns the directory in which to save it. That is the first one that is online,
// so that state can still be saved after the first disk has failed.
func (ds Directories) stateDir(name string) (*directory, error) {
	if name == "" || name != filepath.Base(name) || strings.HasPrefix(name, ".") {
		return nil, fmt.Errorf("%q cannot be the name of a state file", name)
	}
	for d := range ds.online() {
		return d, nil
	}
	return nil, ds.requireOnline()
}

// writePrivate is vfs.WriteFileAtomic with mode 0600.
func writePrivate(fsys vfs.FS, path string, data []byte) error {
	tmp := path + ".tmp"
	// Remove a leftover file first: opening it would keep its mode.
	if err := fsys.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fsys.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err == nil {
		err = f.Sync()
	}
	closeErr := f.Close()
	if err != nil {
		return err
	}
	if closeErr != nil {
		return closeErr
	}
	if err := fsys.Rename(tmp, path); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(path))
}
