package commitlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// logDir is a partition's directory. One goroutine can rename it while others open files in it. The rename holds mu for
// writing. The methods open, remove and setModTime hold it for reading, so the path cannot change during them. A path
// from join has no such protection.
type logDir struct {
	fs     vfs.FS
	cache  *FileCache
	status *status

	mu   sync.RWMutex
	path string
	// abandoned means that the log must not use the directory any more: the directory has failed, or the log is about to be deleted.
	// A new log can then get a directory with the same path.
	abandoned bool

	// changed means that names in the directory may not be durable. Code that creates, renames or
	// removes a file sets it, and the log's next Sync clears it. It is guarded by Log.mu, not by the mu above.
	changed bool
}

// remove removes a file if it exists, unless the directory is abandoned.
func (d *logDir) remove(name string) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.abandoned {
		return nil
	}
	if err := d.fs.Remove(filepath.Join(d.path, name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// open opens a file for reading and writing. It fails if the directory is abandoned, because
// another log may use the name.
func (d *logDir) open(name string, flag int) (vfs.File, error) {
	return d.openExactly(name, os.O_RDWR|flag)
}

// openExactly is open with only the given flags.
func (d *logDir) openExactly(name string, flag int) (vfs.File, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	path := filepath.Join(d.path, name)
	if d.abandoned {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrClosed}
	}
	return d.fs.OpenFile(path, flag, 0o644)
}

// touch creates an empty file, unless it exists.
func (d *logDir) touch(name string) error {
	f, err := d.open(name, os.O_CREATE)
	if err != nil {
		return err
	}
	return f.Close()
}

// setModTime sets a file's modification time, unless the directory is abandoned.
func (d *logDir) setModTime(f *cachedFile, modified time.Time) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.abandoned {
		return fs.ErrClosed
	}
	return d.fs.SetModTime(filepath.Join(d.path, f.name()), modified)
}

func (d *logDir) join(name string) string {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return filepath.Join(d.path, name)
}

func (d *logDir) String() string { return d.join("") }

// listing is the content of a partition's directory.
type listing struct {
	files                 []diskFile // the files whose names begin with an offset, such as segments and indexes
	hasTopicID, hasEpochs bool
	damaged               bool   // damageFile exists
	tiered                bool   // tieredFile exists
	endUnknown            bool   // unknownEndFile exists
	journalNumber         uint64 // of the journalIDFile, or 0
}

// list lists the directory, and creates it if it is missing. It removes the temporary files that a crash has left.
func (d *logDir) list() (listing, error) {
	path := d.join("")
	entries, err := d.fs.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		d.changed = true
		return listing{}, d.fs.MkdirAll(path, 0o755)
	}
	if err != nil {
		return listing{}, err
	}
	var found listing
	for _, e := range entries {
		f, ok := parseFileName(e.Name())
		switch {
		case ok && !e.IsDir():
			found.files = append(found.files, f)
		case strings.EqualFold(e.Name(), metadataFile): // some file systems ignore the case
			found.hasTopicID = true
		case strings.EqualFold(e.Name(), epochsFile):
			found.hasEpochs = true
		case e.Name() == damageFile:
			found.damaged = true
		case e.Name() == tieredFile:
			found.tiered = true
		case e.Name() == unknownEndFile:
			found.endUnknown = true
		case parseJournalIDFile(e.Name()) != 0 && found.journalNumber == 0:
			found.journalNumber = parseJournalIDFile(e.Name())
		case isTemporaryFile(e.Name()), parseJournalIDFile(e.Name()) != 0: // only a careless copy brings a second id
			if err := d.fs.Remove(d.join(e.Name())); err != nil {
				return listing{}, err
			}
		}
	}
	return found, nil
}

// isTemporaryFile reports whether a name is that of an unfinished replacement of one of the log's files.
func isTemporaryFile(name string) bool {
	target, isTmp := strings.CutSuffix(name, ".tmp")
	if !isTmp {
		return false
	}
	_, isSegmentFile := parseFileName(target)
	return isSegmentFile || slices.Contains([]string{epochsFile, metadataFile, damageFile, holesFile}, target)
}

// syncOrFail makes the names in the directory durable. If it cannot, the log fails.
func (d *logDir) syncOrFail() error {
	if err := d.fs.SyncDir(d.join("")); err != nil {
		return d.status.fail("syncing the directory", err)
	}
	return nil
}

// rename renames the directory. Open files stay usable.
func (d *logDir) rename(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.fs.Rename(d.path, path); err != nil {
		return err
	}
	d.path = filepath.Clean(path)
	return nil
}

// abandon waits for the running calls of open, remove and setModTime, and keeps later calls from touching the directory.
func (d *logDir) abandon() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.abandoned = true
}
