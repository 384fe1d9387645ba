//go:build linux

package server

import (
	"strings"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// While the rest of a large frame is missing, the reader wakes up only when all of it has arrived.
// Afterwards any byte wakes it again.
func TestReaderWaitsForWholeFrame(t *testing.T) {
	h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Produce, Max: 8, Handle: echo})
	c := h.dial()
	body := strings.Repeat("x", 600<<10)
	for i := range int32(2) {
		bytes := frame(protocol.Produce, 1, i, body)
		half := len(bytes) / 2
		for at := 0; at < half; at += 8 << 10 {
			if _, err := c.Write(bytes[at:min(at+8<<10, half)]); err != nil {
				t.Fatal(err)
			}
		}
		lowWaterBecomes(t, h, "that of a large frame", func(n int) bool { return n >= 64<<10 })
		if _, err := c.Write(bytes[half:]); err != nil {
			t.Fatal(err)
		}
		expect(t, c, i, body)
		lowWaterBecomes(t, h, "1", func(n int) bool { return n == 1 })
		write(t, c, frame(protocol.Produce, 1, 7, "y"))
		expect(t, c, 7, "y")
	}
}

// lowWaterBecomes waits until the only connection's socket has this low-water mark.
func lowWaterBecomes(t *testing.T, h *harness, what string, is func(bytes int) bool) {
	t.Helper()
	patiently.Until(t, "the low-water mark is "+what, func() bool {
		conns := h.srv.conns.all()
		return len(conns) == 1 && is(lowWaterOf(conns[0]))
	})
}

// lowWaterOf returns the low-water mark of a connection's socket, or 0 if it is closed.
func lowWaterOf(c *conn) (bytes int) {
	_ = c.frames.raw.Control(func(fd uintptr) {
		bytes, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT)
	})
	return bytes
}
