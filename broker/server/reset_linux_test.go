package server

import (
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A client gets its last response and a normal end. Its next write fails, so it knows that nothing was sent.
func TestFirstWriteAfterStopFails(t *testing.T) {
	hold, queued := holdRoute()
	h := start(t, "tcp", Config{}, Listener{}, hold)
	c, body := h.dial(), strings.Repeat("x", 500_000) // more than the client's receive window
	write(t, c, frame(protocol.Produce, 3, 1, body))
	(<-queued).Release()
	if err := h.srv.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect(t, c, 1, body)
	awaitHangUp(t, c.(*net.TCPConn))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the read returned %v, want a normal end", err)
	}
	if n, err := c.Write([]byte{0}); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("the write returned %d and %v, want a broken pipe", n, err)
	}
}

// awaitHangUp waits until both directions of a connection have ended. It gives up before a keep-alive can
// cause a reset.
func awaitHangUp(t *testing.T, c *net.TCPConn) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			_ = poll.Within(10 * time.Second).Every(0).Reaches(func() bool {
				n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd)}}, 100)
				return err == nil && n > 0
			})
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}
