//go:build linux && (amd64 || arm64)

package nowait

import (
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
)

// The system calls in this file, except Sendfile, never block. They are therefore made raw: without telling Go's scheduler.

// Supported reports whether Pread and Sendfile are available.
const Supported = true

// Read reads from a non-blocking socket into p, which must not be empty. The error is EAGAIN if
// no data is available. It returns 0 bytes at the end.
func Read(socket uintptr, p []byte) (int, error) {
	for {
		n, err := read(socket, p[:min(len(p), maxPiece)])
		if err != syscall.EINTR {
			return max(n, 0), err // n may be −1 after an error
		}
	}
}

// setReceiveLowWater makes a TCP socket readable only when n bytes are available (n > 0) or the connection has ended. The
// kernel enlarges the socket's buffer so that n bytes fit.
func setReceiveLowWater(socket uintptr, n int) error {
	value := int32(n)
	_, _, errno := syscall.RawSyscall6(syscall.SYS_SETSOCKOPT, socket, syscall.SOL_SOCKET, syscall.SO_RCVLOWAT,
		uintptr(unsafe.Pointer(&value)), unsafe.Sizeof(value), 0)
	_, err := result(0, errno)
	return err
}

func unread(socket uintptr) (int, error) {
	var n int32
	_, _, errno := syscall.RawSyscall(syscall.SYS_IOCTL, socket, unix.SIOCINQ, uintptr(unsafe.Pointer(&n)))
	return result(uintptr(n), errno)
}

// announceWindow tells the peer of a TCP socket that its buffer has grown. The kernel does that only after a read, so
// announceWindow peeks at a byte. Otherwise a peer that has filled the old buffer would wait 200 ms before it asks for room.
func announceWindow(socket uintptr) {
	var b byte
	// Ignore errors: the caller polls the socket next, and finds a broken connection then.
	_, _, _ = syscall.RawSyscall6(syscall.SYS_RECVFROM, socket, uintptr(unsafe.Pointer(&b)), 1, unix.MSG_PEEK, 0, 0)
}

// readable reports whether poll finds a socket readable. A socket with fewer bytes than its low-water mark is readable only if
// its buffer is full or the connection has ended.
func readable(socket uintptr) bool { return poll(socket, unix.POLLIN) }

func hasEnded(socket uintptr) bool { return poll(socket, unix.POLLRDHUP) }

// poll reports whether a socket has one of the events, or an error.
func poll(socket uintptr, events int16) bool {
	fd, noWait := unix.PollFd{Fd: int32(socket), Events: events}, unix.Timespec{}
	for {
		_, _, errno := syscall.RawSyscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&fd)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
		if errno != syscall.EINTR {
			return errno != 0 || fd.Revents != 0
		}
	}
}

// Send writes the beginning of b, which must not be empty, to a non-blocking socket. The error
// is EAGAIN if its buffer is full. If more is set, the kernel may wait for more data before it
// sends a packet that is not full.
func Send(socket uintptr, b []byte, more bool) (int, error) {
	flags := unix.MSG_NOSIGNAL
	if more {
		flags |= unix.MSG_MORE
	}
	for {
		n, err := send(socket, b[:min(len(b), maxPiece)], flags)
		if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// Cork turns TCP_CORK on or off. While it is on, the socket sends only full packets. That is like Send with more == true,
// but also works for Sendfile.
func Cork(socket uintptr, on bool) {
	var value int32
	if on {
		value = 1
	}
	// Ignore errors. The call fails only for sockets other than TCP, and a failure costs at most an additional packet.
	_, _, _ = syscall.RawSyscall6(syscall.SYS_SETSOCKOPT, socket, unix.IPPROTO_TCP, unix.TCP_CORK, uintptr(unsafe.Pointer(&value)),
		unsafe.Sizeof(value), 0)
}

// Pread reads from a file at an offset into p, which must not be empty. The error is EAGAIN if
// the read would have to wait for the disk, and EOPNOTSUPP if the file system does not support
// this check.
func Pread(file uintptr, p []byte, offset int64) (int, error) {
	p = p[:min(len(p), maxPiece)]
	vector := unix.Iovec{Base: &p[0]}
	vector.SetLen(len(p))
	for {
		n, _, errno := syscall.RawSyscall6(unix.SYS_PREADV2, file, uintptr(unsafe.Pointer(&vector)), 1,
			uintptr(offset), 0, unix.RWF_NOWAIT)
		runtime.KeepAlive(p)
		if errno != syscall.EINTR {
			return result(n, errno)
		}
	}
}

// Sendfile sends at most n bytes (n > 0) of a file to a non-blocking socket. The error is EAGAIN if the socket's buffer is
// full. It returns 0 bytes at the end of the file.
//
// It is not a raw call, because it might wait for the disk. A check that all bytes are in the page cache would not help: it costs
// as much as sending them, and in some file systems even a read from the cache waits for writers.
func Sendfile(socket, file uintptr, offset int64, n int) (int, error) {
	for {
		at := offset
		sysmon.Enter() // keeps the runtime's monitoring thread awake, which makes frequent system calls cheaper
		sent, err := syscall.Sendfile(int(socket), int(file), &at, min(n, maxPiece))
		if err != syscall.EINTR {
			return max(sent, 0), err
		}
	}
}

func result(n uintptr, errno syscall.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
