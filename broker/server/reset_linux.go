package server

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// resetAfterClose makes the kernel send a reset when the client has acknowledged all data and the normal end.
//
// Some clients do not watch their idle connections, and use them again after the broker's restart. After a reset,
// that write fails, and the client dials at once. Without one, it sees a request without a response, and backs off.
// raw is nil if the connection is no TCP socket.
func resetAfterClose(raw syscall.RawConn) {
	if raw == nil {
		return
	}
	// After any error, there is only the normal end.
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_LINGER2, -1) })
}
