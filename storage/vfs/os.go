package vfs

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

// OS returns the file system of the operating system.
func OS() FS { return osFS{} }

type osFS struct{}

func (fsys osFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	if flag&Uncached != 0 {
		return fsys.openUncached(name)
	}
	f, noAtime, err := openNoAtime(name, flag, perm)
	if err != nil {
		return nil, err
	}
	raw, err := f.SyscallConn()
	if err != nil {
		f.Close()
		return nil, err
	}
	opened := &osFile{File: f, raw: raw, fd: int(f.Fd())}
	// Some reads are meant to use only the page cache, and never to wait. They need the system's support, and also O_NOATIME:
	// without it, a read stores the access time, and may wait for the file system's journal to do so.
	opened.cacheReadsUnsupported.Store(!noAtime || !nowait.Supported)
	return opened, nil
}

func (osFS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }
func (osFS) Remove(name string) error                     { return os.Remove(name) }
func (osFS) RemoveAll(name string) error                  { return os.RemoveAll(name) }
func (osFS) Rename(oldName, newName string) error         { return os.Rename(oldName, newName) }
func (osFS) ReadDir(name string) ([]fs.DirEntry, error)   { return os.ReadDir(name) }
func (osFS) Stat(name string) (fs.FileInfo, error)        { return os.Stat(name) }

func (osFS) SetModTime(name string, modified time.Time) error {
	return os.Chtimes(name, time.Time{}, modified)
}

func (osFS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	syncErr := d.Sync()
	closeErr := d.Close()
	if syncErr != nil {
		return syncErr
	}
	return closeErr
}

// Lock takes an exclusive fcntl lock on the whole file, without waiting. Closing the file releases it.
func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	err = unix.FcntlFlock(f.Fd(), setLock, &unix.Flock_t{Type: unix.F_WRLCK})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) { // POSIX allows both for a lock that is taken
		err = ErrLocked
	}
	if err != nil {
		f.Close()
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	return f, nil
}

func (osFS) Space(name string) (usable, total int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(name, &st); err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: name, Err: err}
	}
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), nil
}

// WriteBack writes all cached data of the file system that contains the named directory. It does so only on Linux.
func (osFS) WriteBack(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	defer d.Close()
	return syncFS(d)
}

func (osFS) DropCache(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return dropCache(f)
}

// osFile adds the methods that *os.File lacks. All operations name their position, so the
// file's own position is never used.
type osFile struct {
	*os.File
	raw          syscall.RawConn
	recentWrites recentWrites // the part of the file that is so new that it is still in the page cache
	// cacheReadsUnsupported is set if there is no way to read only from the page cache: even a read with RWF_NOWAIT may wait for the disk.
	cacheReadsUnsupported atomic.Bool

	// Writes, and reads from the page cache, use the descriptor directly. With many open files, going
	// through os.File would cost two misses of the CPU cache.
	fdMu sync.RWMutex // held for reading while fd is in use
	fd   int          // −1 after Close
}

// Close waits for the calls that use fd.
func (f *osFile) Close() error {
	f.fdMu.Lock()
	f.fd = -1
	f.fdMu.Unlock()
	return f.File.Close()
}

// write writes all of p at an offset.
func (f *osFile) write(p []byte, off int64) (int, error) {
	f.fdMu.RLock()
	n, err := syscall.Pwrite(f.fd, p, off)
	f.fdMu.RUnlock()
	switch {
	case err == nil && n == len(p):
		return n, nil
	case err != nil && err != syscall.EINTR && err != syscall.EBADF:
		return 0, &fs.PathError{Op: "write", Path: f.Name(), Err: err}
	}
	// The write was short or interrupted (EINTR), or the file is closed (EBADF). os.File handles these rare cases: it
	// writes the rest, or returns os.ErrClosed.
	n = max(n, 0) // n is −1 after an error
	rest, err := f.File.WriteAt(p[n:], off+int64(n))
	return n + rest, err
}

func (f *osFile) OSFile() *os.File { return f.File }

func (f *osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f *osFile) Sync() error { return syncData(f.File) }

func (f *osFile) Allocate(size int64) error {
	if err := allocate(f.File, size); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return f.fill(size)
}

// fill is Allocate for file systems without fallocate. It extends the file with random bytes,
// which the file system cannot compress or leave out. Holes in the file stay.
func (f *osFile) fill(size int64) error {
	begin, err := f.Size()
	if err != nil {
		return err
	}
	noise := rand.NewChaCha8([32]byte{})
	block := make([]byte, 64<<10)
	for at := begin; at < size; at += int64(len(block)) {
		noise.Read(block) // never fails
		if _, err := f.WriteAt(block[:min(int64(len(block)), size-at)], at); err != nil {
			return err
		}
	}
	return nil
}
