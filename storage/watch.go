package storage

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// watchedFS is the file system of one log directory. All operations on the directory's files go
// through it. It detects I/O errors: the first one takes the directory offline. From then on
// nothing reaches the disk, and every operation returns kerr.KafkaStorageError.
//
// Stopping all operations matters as much as detecting the error. After a failed fsync the
// kernel may have dropped the dirty pages. Later operations on the same directory could then
// acknowledge records that no longer exist.
//
// Each write also reports its begin and its end to dir.writes, which detects a disk that hangs.
type watchedFS struct {
	fs  vfs.FS
	dir *directory

	names nameChanges // says whether the log directory itself needs an fsync
}

var _ vfs.FS = (*watchedFS)(nil)

// check returns err. If err shows a failure of the disk, it also takes the directory offline. Every error counts as such a
// failure, except for the tolerated ones and those about too many open files.
func (w *watchedFS) check(err error, tolerated ...error) error {
	if err == nil || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return err
	}
	for _, t := range tolerated {
		if errors.Is(err, t) {
			return err
		}
	}
	w.dir.fail(err)
	return err
}

// checkSync is check for the result of a sync.
func (w *watchedFS) checkSync(err error, tolerated ...error) error {
	if w.check(err, tolerated...) != nil && !w.dir.online() {
		w.dir.failedSync.Do(w.dir.noteFailedSync)
	}
	return err
}

// checkAllowingFull is like check, but an error about space only marks the directory as full. Do not use it for an fsync:
// if that finds no space, data that was accepted before is lost.
func (w *watchedFS) checkAllowingFull(err error, tolerated ...error) error {
	if vfs.IsNoSpace(err) {
		w.dir.space.markFull(err)
		return err
	}
	return w.check(err, tolerated...)
}

// track runs an operation that changes the directory, and reports it to the write monitor.
func (w *watchedFS) track(op func() error) error {
	write := w.dir.writes.begin()
	defer w.dir.writes.end(write)
	return op()
}

// changeNames runs op, which adds or removes the given names. tolerated is an error of op that is no failure of the disk, or nil.
// On a full disk, op gets space from the reserve. On a copy-on-write file system even a removal needs that.
func (w *watchedFS) changeNames(op func() error, tolerated error, names ...string) error {
	if err := w.dir.err(); err != nil {
		return err
	}
	err := w.withReserve(op)
	w.noteNameChange(names...)
	return w.checkAllowingFull(err, tolerated)
}

func (w *watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if err := w.dir.err(); err != nil {
		return nil, err
	}
	var f vfs.File
	open := func() (err error) {
		f, err = w.fs.OpenFile(name, flag, perm)
		return err
	}
	var err error
	if flag&os.O_CREATE != 0 {
		// fs.ErrExist is harmless here, whereas fs.ErrNotExist would mean that the file's directory has vanished.
		err = w.changeNames(open, fs.ErrExist, name)
	} else {
		err = w.check(open(), fs.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	if flag&vfs.Uncached != 0 { // a sector that a check cannot read is damage, and need not take the whole directory offline
		return f, nil
	}
	if osf, ok := f.(vfs.OSFiler); ok {
		return &watchedOSFile{watchedFile{File: f, dirFS: w, hasRecords: holdsRecords(name)}, osf}, nil
	}
	return &watchedFile{File: f, dirFS: w, hasRecords: holdsRecords(name)}, nil
}

func (w *watchedFS) MkdirAll(name string, perm fs.FileMode) error {
	if err := w.dir.err(); err != nil {
		return err
	}
	err := w.withReserve(func() error { return w.fs.MkdirAll(name, perm) })
	w.names.add() // several levels may be new
	return w.checkAllowingFull(err)
}

func (w *watchedFS) Remove(name string) error {
	return w.changeNames(func() error { return w.fs.Remove(name) }, fs.ErrNotExist, name)
}

func (w *watchedFS) RemoveAll(name string) error {
	return w.changeNames(func() error { return w.fs.RemoveAll(name) }, nil, name)
}

func (w *watchedFS) Rename(oldName, newName string) error {
	return w.changeNames(func() error { return w.fs.Rename(oldName, newName) }, fs.ErrNotExist, oldName, newName)
}

// renameIfSameDisk is like Rename. If the names are on different file systems, it returns syscall.EXDEV, and the directory stays online.
func (w *watchedFS) renameIfSameDisk(oldName, newName string) error {
	return w.changeNames(func() error { return w.fs.Rename(oldName, newName) }, syscall.EXDEV, oldName, newName)
}

func (w *watchedFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := w.dir.err(); err != nil {
		return nil, err
	}
	entries, err := w.fs.ReadDir(name)
	return entries, w.check(err, fs.ErrNotExist)
}

func (w *watchedFS) Stat(name string) (fs.FileInfo, error) {
	if err := w.dir.err(); err != nil {
		return nil, err
	}
	info, err := w.fs.Stat(name)
	return info, w.check(err, fs.ErrNotExist)
}

func (w *watchedFS) SetModTime(name string, modified time.Time) error {
	if err := w.dir.err(); err != nil {
		return err
	}
	err := w.track(func() error { return w.fs.SetModTime(name, modified) })
	return w.checkAllowingFull(err, fs.ErrNotExist)
}

func (w *watchedFS) SyncDir(name string) error {
	if err := w.dir.err(); err != nil {
		return err
	}
	if name != w.dir.path { // syncNames below syncs the log directory itself, if anything has changed there
		if err := w.track(func() error { return w.fs.SyncDir(name) }); err != nil {
			return w.check(err)
		}
	}
	return w.check(w.syncNames())
}

// Lock is not watched: the lock is taken before the directory is in service.
func (w *watchedFS) Lock(name string) (io.Closer, error) { return w.fs.Lock(name) }

func (w *watchedFS) Space(name string) (usable, total int64, err error) {
	if err := w.dir.err(); err != nil {
		return 0, 0, err
	}
	usable, total, err = w.fs.Space(name)
	return usable, total, w.check(err)
}

// WriteBack writes all cached data of the file system to the disk. Unlike the other operations, it runs even if the directory is offline.
//
// The tolerated errors below mean that the operating system refuses the call, which is no failure of the disk. Any other error takes
// the directory offline, as in a sync, because later syncs may not report it again.
func (w *watchedFS) WriteBack(name string) error {
	return w.checkSync(w.fs.WriteBack(name), errors.ErrUnsupported, fs.ErrPermission, syscall.EINVAL, syscall.EINTR)
}

// DropCache is not watched: it is called before the directory is in service.
func (w *watchedFS) DropCache(name string) error { return w.fs.DropCache(name) }
