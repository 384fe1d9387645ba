package storage

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// asideFiles keeps the list of the files with records that were set aside in one log directory. An asideWriter adds files, and
// only the directory's maintenance goroutine removes them.
type asideFiles struct {
	dir        *directory
	unfinished []string // the paths of files whose writing a crash has interrupted; after load, only the maintenance goroutine uses it

	mu     sync.Mutex  // never held while the disk is used
	files  []AsideFile // oldest first
	latest time.Time   // the time in the newest file name that this process has made
}

// AsideFiles returns the files with records that were set aside in the online directories. It does not access a disk.
// It leaves out damaged bytes, because the reports of damage cover those.
func (ds Directories) AsideFiles() []AsideFile {
	var all []AsideFile
	for d := range ds.online() {
		all = append(all, d.aside.list()...)
	}
	return slices.DeleteFunc(all, func(f AsideFile) bool { return f.Damaged })
}

// load finds the files from before the broker's start. It changes nothing on the disk.
func (a *asideFiles) load() error {
	entries, err := a.dir.fs.ReadDir(a.dir.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name, unfinished := strings.CutSuffix(e.Name(), unfinishedSuffix) // a file has this suffix until it is complete
		if e.IsDir() {
			continue
		}
		f, ok := ParseAsidePath(a.dir.join(name))
		if !ok {
			continue
		}
		if unfinished {
			a.unfinished = append(a.unfinished, a.dir.join(e.Name()))
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		f.Bytes = info.Size()
		a.add(f)
	}
	return nil
}

// newFile returns the description of a new file for some batches. Each name has a later time than the one before, so
// that no file replaces another.
func (a *asideFiles) newFile(batches commitlog.Removed) AsideFile {
	a.mu.Lock()
	defer a.mu.Unlock()
	at := time.Now().UTC().Truncate(time.Millisecond)
	if !at.After(a.latest) {
		at = a.latest.Add(time.Millisecond)
	}
	a.latest = at
	return AsideFile{Removed: batches, Path: a.dir.join(asideName(batches, at)), Time: at}
}

// add inserts a file into the list, which stays sorted by time.
func (a *asideFiles) add(f AsideFile) {
	a.mu.Lock()
	defer a.mu.Unlock()
	i, _ := slices.BinarySearchFunc(a.files, f.Time, func(other AsideFile, at time.Time) int { return other.Time.Compare(at) })
	a.files = slices.Insert(a.files, i, f)
}

func (a *asideFiles) forget(f AsideFile) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.files = slices.DeleteFunc(a.files, func(other AsideFile) bool { return other.Path == f.Path })
}

func (a *asideFiles) list() []AsideFile {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.files)
}

func (a *asideFiles) size() (bytes int64) {
	for _, f := range a.list() {
		bytes += f.Bytes
	}
	return bytes
}

// expire removes the unfinished files and those that have expired. It forgets the files that the operator has removed.
func (a *asideFiles) expire(now time.Time) error {
	if err := a.removeUnfinished(); err != nil {
		return err
	}
	for _, f := range a.list() {
		_, err := a.dir.fs.Stat(f.Path)
		if errors.Is(err, fs.ErrNotExist) {
			a.forget(f)
			continue
		}
		if err != nil {
			return err
		}
		if now.Before(f.Expires()) {
			continue
		}
		if err := a.remove(f, "their time is over"); err != nil {
			return err
		}
	}
	return nil
}

// removeOldest makes room on a full disk. It removes all unfinished files, or the oldest file if none is unfinished. It returns false
// if there is nothing to remove.
func (a *asideFiles) removeOldest() (removed bool, err error) {
	if len(a.unfinished) > 0 {
		return true, a.removeUnfinished()
	}
	files := a.list()
	if len(files) == 0 {
		return false, nil
	}
	return true, a.remove(files[0], "the log directory is full")
}

func (a *asideFiles) remove(f AsideFile, reason string) error {
	err := a.dir.fs.Remove(f.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	a.forget(f)
	if err == nil { // otherwise the file was gone already
		a.dir.logger.Warn("deleted records that were set aside: "+reason,
			"partition", f.Partition.String(), "first", f.First, "last", f.Last, "file", f.Path)
	}
	return nil
}

func (a *asideFiles) removeUnfinished() error {
	for _, path := range a.unfinished {
		err := a.dir.fs.Remove(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	a.unfinished = nil
	return nil
}
