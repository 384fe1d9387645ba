//go:build unix && !linux

package vfs

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// This file stands in for the system calls that only Linux has (os_linux.go and sync_all_linux.go).

// openNoAtime opens a file normally. noAtime is false, because reads may store the access time here.
func openNoAtime(name string, flag int, perm fs.FileMode) (f *os.File, noAtime bool, err error) {
	f, err = os.OpenFile(name, flag, perm)
	return f, false, err
}

// setLock is the fcntl command that locks a file. Here it takes a POSIX record lock. That excludes other processes, including
// Kafka's broker. Unlike the lock that is used on Linux, it does not keep this process from locking the file a second time.
const setLock = unix.F_SETLK

// preadCached would read only what is in the page cache. After this error, the caller reads normally.
func preadCached(uintptr, []byte, int64) (int, error) { return 0, unix.EOPNOTSUPP }

func syncData(f *os.File) error { return f.Sync() }

func allocate(*os.File, int64) error { return errors.ErrUnsupported }

// syncFS would write a whole file system to the disk. That only speeds up the syncs of single files, so it can do nothing.
func syncFS(*os.File) error { return nil }

// dropCache would remove the file's pages from the page cache.
func dropCache(*os.File) error { return nil }

// submitSyncs would hand the syncs of the first n files to the kernel at once. It takes none, so the caller syncs all files itself.
func submitSyncs([]File) (n int, await func(done func(i int, err error))) { return 0, nil }

// startWriting would start to write a file's data ahead of its sync. The sync writes the data anyway.
func startWriting(File) error { return nil }

// setCacheBypass would make reads bypass the page cache. After this error, the caller reads normally.
func setCacheBypass(int, bool) error { return errors.ErrUnsupported }
