package vfs

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// maxKernelCopy is the most bytes that one system call copies. The limit keeps a stop of the process from waiting for the
// copy of a whole segment.
const maxKernelCopy = 8 << 20

// CopyRange implements RangeCopier. It returns 0 for any error, and the caller then copies the bytes itself.
//
// It first tries copy_file_range(2), which can share the data on file systems such as XFS and Btrfs, but works only within one
// file system. sendfile(2) copies between any two.
func (f *osFile) CopyRange(off int64, src File, from, n int64) int64 {
	in, ok := src.(OSFiler)
	if !ok {
		return 0
	}
	n = min(n, maxKernelCopy)
	copied, err := copyFileRange(f.File, off, in.OSFile(), from, n)
	if copied <= 0 && err != nil {
		copied, err = sendFile(f.File, off, in.OSFile(), from, n)
	}
	if err != nil || copied <= 0 {
		return 0
	}
	return int64(copied)
}

func copyFileRange(dst *os.File, off int64, src *os.File, from, n int64) (copied int, err error) {
	for {
		copied, err = unix.CopyFileRange(int(src.Fd()), &from, int(dst.Fd()), &off, int(n), 0)
		if !errors.Is(err, unix.EINTR) {
			return copied, err
		}
	}
}

// sendFile seeks first, because sendfile(2) writes at the current position of dst. That is safe, because all other operations
// name their own position.
func sendFile(dst *os.File, off int64, src *os.File, from, n int64) (copied int, err error) {
	if _, err := dst.Seek(off, io.SeekStart); err != nil {
		return 0, err
	}
	for {
		copied, err = unix.Sendfile(int(dst.Fd()), int(src.Fd()), &from, int(n))
		if !errors.Is(err, unix.EINTR) {
			return copied, err
		}
	}
}
