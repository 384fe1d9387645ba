package main

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// frameSocket is a blocking socket that Go's poller does not know. Its owner waits for it with epoll.
type frameSocket struct {
	fd   int
	rest []byte // the start of a frame
}

// detach takes the socket from a connection or listener, and closes that.
func detach(conn interface {
	syscall.Conn
	io.Closer
}) (fd int, err error) {
	defer conn.Close()
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var failed error
	err = raw.Control(func(its uintptr) { fd, failed = unix.FcntlInt(its, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(err, failed); err != nil {
		return 0, err
	}
	return fd, unix.SetNonblock(fd, false)
}

// detach ends the use of w, and returns its socket.
func (w *wire) detach() (*frameSocket, error) {
	fd, err := detach(w.conn.(*net.TCPConn))
	return &frameSocket{fd: fd}, err
}

// receive reads once from a readable socket. It calls handle for each complete frame, without its size. The
// frame is valid only during the call.
func (s *frameSocket) receive(buffer []byte, handle func(frame []byte) error) error {
	n, err := rawConn{socket: s.fd}.Read(buffer)
	if err != nil {
		return err
	}
	have := buffer[:n]
	if len(s.rest) > 0 {
		s.rest = append(s.rest, have...)
		have = s.rest
	}
	for len(have) >= 4 {
		end := 4 + int(binary.BigEndian.Uint32(have))
		if end > len(have) {
			break
		}
		if err := handle(have[4:end]); err != nil {
			return err
		}
		have = have[end:]
	}
	s.rest = append(s.rest[:0], have...)
	return nil
}
