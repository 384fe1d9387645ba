//go:build !linux || !(amd64 || arm64)

package nowait

import "syscall"

// Supported reports whether Pread and Sendfile are available.
const Supported = false

// Read reads from a non-blocking socket into p, which must not be empty. The error is EAGAIN if
// no data is available. It returns 0 bytes at the end.
func Read(socket uintptr, p []byte) (int, error) {
	for {
		n, err := syscall.Read(int(socket), p)
		if err != syscall.EINTR {
			return n, err
		}
	}
}

// setReceiveLowWater always fails, because not every system supports it.
func setReceiveLowWater(uintptr, int) error { return syscall.ENOTSUP }

// unread always fails, so Collect needs none of the three functions after it.
func unread(uintptr) (int, error) { return 0, syscall.ENOTSUP }
func announceWindow(uintptr)      {}
func readable(uintptr) bool       { return true }
func hasEnded(uintptr) bool       { return false }

// Send writes the beginning of b, which must not be empty, to a non-blocking socket. The error
// is EAGAIN if its buffer is full.
func Send(socket uintptr, b []byte, more bool) (int, error) {
	for {
		n, err := syscall.Write(int(socket), b)
		if err != syscall.EINTR {
			return n, err
		}
	}
}

// Cork does nothing on this system.
func Cork(socket uintptr, on bool) {}

// Pread is not available on this system.
func Pread(file uintptr, p []byte, offset int64) (int, error) { return 0, syscall.EOPNOTSUPP }

// Sendfile is not available on this system.
func Sendfile(socket, file uintptr, offset int64, n int) (int, error) { return 0, syscall.EOPNOTSUPP }
