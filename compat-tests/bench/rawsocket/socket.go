// Package rawsocket uses blocking sockets without notice to Go's scheduler, so that a read or a send costs only its system call.
package rawsocket

import (
	"io"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Call makes a system call. The memory that its arguments point to does not move meanwhile.
//
//go:uintptrescapes
func Call(number, a, b, c, d uintptr) (int, error) {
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

// Conn is a blocking socket. It has only the methods that
// the floor and crypto/tls need.
type Conn struct {
	net.Conn
	Socket int
}

func (c Conn) Read(into []byte) (int, error) {
	n, err := Call(unix.SYS_READ, uintptr(c.Socket), uintptr(unsafe.Pointer(&into[0])), uintptr(len(into)), 0)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

func (c Conn) Write(b []byte) (int, error) { return len(b), Send(c.Socket, b, 0) }

func Send(socket int, b []byte, flags int) error {
	for len(b) > 0 {
		n, err := Call(unix.SYS_SENDTO, uintptr(socket), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(flags|unix.MSG_NOSIGNAL))
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}
