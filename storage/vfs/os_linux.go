package vfs

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// openNoAtime opens a file with O_NOATIME, so that reads do not store the access time. noAtime
// is false if that is not allowed: only the file's owner may use it.
func openNoAtime(name string, flag int, perm fs.FileMode) (f *os.File, noAtime bool, err error) {
	f, err = open(name, flag|unix.O_NOATIME, perm)
	if !errors.Is(err, unix.EPERM) {
		return f, true, err
	}
	f, err = open(name, flag, perm)
	return f, false, err
}

// open is os.OpenFile for a regular file. It saves the four system calls in which os.OpenFile tries to
// add the file to the network poller. It also doubles the kernel's readahead, because logs are read in order.
func open(name string, flag int, perm fs.FileMode) (*os.File, error) {
	for {
		fd, err := unix.Open(name, flag|unix.O_CLOEXEC, uint32(perm.Perm()))
		if err == nil {
			_ = unix.Fadvise(fd, 0, 0, unix.FADV_SEQUENTIAL) // only a hint
			return os.NewFile(uintptr(fd), name), nil
		}
		if !errors.Is(err, unix.EINTR) {
			return nil, &fs.PathError{Op: "open", Path: name, Err: err}
		}
	}
}

// setLock is the fcntl(2) command with which files are locked. It takes an "open file description" lock, because the two other
// kinds do not fit. A lock of flock(2) would not conflict with the POSIX record lock of Kafka's broker. A POSIX lock would be
// lost as soon as anything else in this process closed the file.
const setLock = unix.F_OFD_SETLK

// preadCached reads only what is in the page cache. It does not wait for missing data, but the read-ahead that it starts may wait for
// the disk. So unlike nowait.Pread, it tells Go's scheduler about the system call.
func preadCached(fd uintptr, p []byte, off int64) (int, error) {
	n, err := unix.Preadv2(int(fd), [][]byte{p}, off, unix.RWF_NOWAIT)
	return max(n, 0), err // n is -1 after an error
}

// syncData calls fdatasync(2), which syncs the content and the size but not the times.
func syncData(f *os.File) error {
	return call("fdatasync", f, unix.Fdatasync)
}

// allocate calls fallocate(2). The error is errors.ErrUnsupported if the file system does not
// support it.
func allocate(f *os.File, size int64) error {
	return call("fallocate", f, func(fd int) error { return unix.Fallocate(fd, 0, 0, size) })
}

// call makes a system call on a file, and repeats it if a signal interrupts it. op names it in the error.
func call(op string, f *os.File, syscall func(fd int) error) error {
	for {
		err := syscall(int(f.Fd()))
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return &fs.PathError{Op: op, Path: f.Name(), Err: err}
		}
	}
}

// syncFS calls syncfs(2).
func syncFS(f *os.File) error {
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return &fs.PathError{Op: "syncfs", Path: f.Name(), Err: err}
	}
	return nil
}

func dropCache(f *os.File) error {
	return call("fadvise", f, func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
}

// setCacheBypass turns O_DIRECT on or off. It fails if the file system does not support that.
func setCacheBypass(fd int, on bool) error {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	if err != nil {
		return err
	}
	flags &^= unix.O_DIRECT
	if on {
		flags |= unix.O_DIRECT
	}
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
	return err
}
