package rawsocket

import (
	"encoding/binary"
	"errors"
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// Frames is a blocking socket that Go's poller does not know. Its owner waits for it with epoll.
type Frames struct {
	FD   int
	rest []byte // the start of a frame
}

// Detach takes the socket from a connection or listener, and closes that.
func Detach(conn interface {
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

// Receive reads once from a readable socket. It calls handle for each complete frame, without its size. The
// frame is valid only during the call.
func (s *Frames) Receive(buffer []byte, handle func(frame []byte) error) error {
	n, err := Conn{Socket: s.FD}.Read(buffer)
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
