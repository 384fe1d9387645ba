//go:build !linux || !(amd64 || arm64)

package nowait

import "syscall"

// This file has the portable fallbacks for the system calls in nowait_linux.go. Only Read and Send do real work.

// Supported reports whether Pread and Sendfile are available.
const Supported = false

// Read reads from a non-blocking socket into p, which must not be empty. The error is EAGAIN if
// no data is available. It returns 0 bytes at the end of the stream.
func Read(socket uintptr, p []byte) (int, error) {
	for {
		n, err := syscall.Read(int(socket), p)
		if err != syscall.EINTR {
			return n, err
		}
	}
}

// setReceiveLowWater would set SO_RCVLOWAT. It always fails here, because not every system supports that option.
func setReceiveLowWater(uintptr, int) error { return syscall.ENOTSUP }

// unread always fails here, so LowWater.Collect gives up at once, before it would call the stubs below.
func unread(uintptr) (int, error) { return 0, syscall.ENOTSUP }

func announceWindow(uintptr) {}
func readable(uintptr) bool  { return true }
func hasEnded(uintptr) bool  { return false }

// Send writes the beginning of b, which must not be empty, to a non-blocking socket. The error
// is EAGAIN if its buffer is full. more is a hint that further data follows, and is ignored on this system.
func Send(socket uintptr, b []byte, more bool) (int, error) {
	for {
		n, err := syscall.Write(int(socket), b)
		if err != syscall.EINTR {
			return n, err
		}
	}
}

// Cork would make a socket hold back packets that are not full. It does nothing on this system.
func Cork(socket uintptr, on bool) {}

// Pread is not available on this system.
func Pread(file uintptr, p []byte, offset int64) (int, error) { return 0, syscall.EOPNOTSUPP }

// Sendfile is not available on this system.
func Sendfile(socket, file uintptr, offset int64, n int) (int, error) { return 0, syscall.EOPNOTSUPP }
