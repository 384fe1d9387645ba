package main

import (
	"fmt"
	"io"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The floor's system calls wait in the kernel without notice to Go's scheduler. With a notice,
// the scheduler's monitor would wake a thread for each call, which is not part of the work that
// every broker must do. Therefore each of the floor's threads occupies one of GOMAXPROCS, and
// nothing may interrupt them: there is no garbage collection (see serveFloor) and no preemption
// (see startFloor).

// floorThreads is larger than the number of simultaneous connections.
const floorThreads = 64

// call makes a system call. The memory that its arguments point to does not move meanwhile.
//
//go:uintptrescapes
func call(number, a, b, c, d uintptr) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall6(number, a, b, c, d, 0, 0)
		switch errno {
		case 0:
			return int(n), nil
		case unix.EINTR:
		default:
			return 0, errno
		}
	}
}

// rawConn is a blocking socket that is used by the floor's system calls. It has only the methods that
// the floor and crypto/tls need.
type rawConn struct {
	net.Conn
	socket int
}

func (c rawConn) Read(into []byte) (int, error) {
	n, err := call(unix.SYS_READ, uintptr(c.socket), uintptr(unsafe.Pointer(&into[0])), uintptr(len(into)), 0)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

func (c rawConn) Write(b []byte) (int, error) { return len(b), send(c.socket, b, 0) }

func send(socket int, b []byte, flags int) error {
	for len(b) > 0 {
		n, err := call(unix.SYS_SENDTO, uintptr(socket), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(flags|unix.MSG_NOSIGNAL))
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

func sendFile(socket, file int, offset int64, left int) error {
	for left > 0 {
		n, err := call(unix.SYS_SENDFILE, uintptr(socket), uintptr(file), uintptr(unsafe.Pointer(&offset)), uintptr(left))
		if err != nil {
			return err
		}
		if n == 0 {
			return fmt.Errorf("the file ends at %d, and %d bytes more were to be sent", offset, left)
		}
		left -= n
	}
	return nil
}

// allocateAhead allocates blocks after the end of a file, if the file system can do that.
func allocateAhead(file int, offset, n int64) {
	_, _ = call(unix.SYS_FALLOCATE, uintptr(file), unix.FALLOC_FL_KEEP_SIZE, uintptr(offset), uintptr(n))
}

func writeAt(file int, b []byte, offset int64) error {
	for len(b) > 0 {
		n, err := call(unix.SYS_PWRITE64, uintptr(file), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(offset))
		if err != nil {
			return err
		}
		b, offset = b[n:], offset+int64(n)
	}
	return nil
}
