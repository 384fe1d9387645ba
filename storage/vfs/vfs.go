// Package vfs is the interface between the broker and its disks.
//
// Everything that the broker stores on disk goes through an [FS]. [OS] is the real file system.
// Package vfstest has file systems for tests.
//
// The interface has only what a log needs: reads and writes at explicit positions, so that many
// goroutines can share a file descriptor; separate calls to make content ([File.Sync]) and
// names ([FS.SyncDir]) durable; an exclusive file lock, which also keeps a Kafka broker out; and the
// free space.
package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// FS is a tree of files and directories. All methods may be called concurrently. Errors are
// *fs.PathError or *os.LinkError values that satisfy errors.Is with fs.ErrNotExist, fs.ErrExist
// and so on.
type FS interface {
	// OpenFile opens name with the given os.O_* flags. os.O_APPEND is not supported, because
	// all writes name their position.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// MkdirAll creates a directory and its missing parents. Each new name is durable only after
	// SyncDir of its parent directory.
	MkdirAll(name string, perm fs.FileMode) error
	// Remove removes a file or an empty directory. Open files stay readable.
	Remove(name string) error
	// RemoveAll removes a tree. A missing name is no error.
	RemoveAll(name string) error
	// Rename moves a file or directory. If a file named newName exists, it is replaced.
	Rename(oldName, newName string) error
	// ReadDir lists a directory, sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	// Stat describes a file or directory.
	Stat(name string) (fs.FileInfo, error)
	// SetModTime sets a file's modification time, which Stat returns. A power loss may undo it.
	SetModTime(name string, modified time.Time) error
	// SyncDir makes the creations, removals and renames in one directory durable, but not the
	// content of its files.
	SyncDir(name string) error
	// Lock takes an exclusive lock on the file name, and creates the file if necessary. It
	// holds the lock until the Closer is closed or the process ends. It does not wait: if any
	// process, including this one, holds the lock, the error is [ErrLocked].
	Lock(name string) (io.Closer, error)
	// Space describes the file system that contains name. usable is how many bytes an unprivileged
	// process can still write, and total is the file system's size in bytes.
	Space(name string) (usable, total int64, err error)
	// WriteBack writes all cached data of the file system that contains name to the disk, and
	// waits for it. It is only an optimization: later calls of Sync and SyncDir find less to write.
	// Only those calls guarantee that a file is durable.
	WriteBack(name string) error
	// DropCache makes later reads of a file come from the disk, except for the bytes that have yet to be written there.
	// It does so only on Linux.
	DropCache(name string) error
}

// File is an open file. Its methods may be called concurrently, but Close only after all other
// calls.
type File interface {
	io.ReaderAt
	// WriteAt can fail after it has written some bytes. It then returns their number with the error.
	io.WriterAt
	// Truncate shortens the file, or extends it with zeros without allocating blocks.
	Truncate(size int64) error
	// Allocate allocates disk blocks for the first size bytes, and extends a shorter file to
	// that size with arbitrary bytes. After an error the file may be partly extended.
	Allocate(size int64) error
	// Sync makes the content and the size of the file durable. After an error it is unknown
	// what reached the disk. A later Sync that succeeds proves nothing, because the kernel may
	// have dropped the dirty pages.
	Sync() error
	Size() (int64, error)
	Close() error
	// Name returns the name that the file was opened with.
	Name() string
}

// OSFiler is implemented by a File that is a real file of the operating system. sendfile(2) needs the *os.File.
type OSFiler interface {
	OSFile() *os.File
}

// AheadAllocator is implemented by files that can reserve disk blocks beyond their end. An append into such
// blocks is cheaper. The methods change neither content nor size, and are allowed to do nothing. They report no errors:
// the next write or sync finds out if the disk is full or has failed.
type AheadAllocator interface {
	// AllocateAhead allocates blocks for n bytes at off.
	AllocateAhead(off, n int64)
	// FreeAhead frees the blocks after the end of the file. Nobody may write to the file meanwhile.
	FreeAhead()
}

// ErrNoSpace is the error of a full disk.
var ErrNoSpace error = syscall.ENOSPC

// IsNoSpace reports whether err means that the disk, or this process's quota, is full. This error
// says nothing about the disk's health, and it can go away.
func IsNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// ErrLocked means that the file is already locked.
var ErrLocked = errors.New("locked by another process")

// WriteFileAtomic replaces the content of name. After a crash at any moment the file has either
// the old or the new content. It writes name.tmp, makes it durable, renames it, and makes the
// rename durable. Kafka writes its checkpoint files in the same way.
func WriteFileAtomic(fsys FS, name string, data []byte) error {
	if err := ReplaceFile(fsys, name, data); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}

// ReplaceFile is WriteFileAtomic without the sync of the directory. A crash can bring the old content back,
// but never leaves a mixture. After an error the old content is there, and the temporary file
// is removed.
func ReplaceFile(fsys FS, name string, data []byte) error {
	tmp := name + ".tmp"
	err := WriteFile(fsys, tmp, data, true)
	if err == nil {
		err = fsys.Rename(tmp, name)
	}
	if err != nil {
		fsys.Remove(tmp)
	}
	return err
}

// WriteFile creates or overwrites name with data. If sync is set, it makes the content durable,
// but not the name: see SyncDir.
func WriteFile(fsys FS, name string, data []byte, sync bool) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if len(data) > 0 {
		_, err = f.WriteAt(data, 0)
	}
	if err == nil && sync {
		err = f.Sync()
	}
	closeErr := f.Close()
	if err != nil {
		return err
	}
	return closeErr
}

// ReadFile returns the content of name. It fails if the file has more than max bytes, so that a
// damaged or foreign file cannot exhaust the memory.
func ReadFile(fsys FS, name string, max int64) ([]byte, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > max {
		return nil, &fs.PathError{Op: "read", Path: name, Err: errors.New("file too large")}
	}
	data := make([]byte, size)
	n, err := f.ReadAt(data, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return data[:n], nil
}
