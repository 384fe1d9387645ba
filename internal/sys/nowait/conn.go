package nowait

import (
	"io"
	"net"
	"syscall"
)

// Conn is a TCP connection that reads and writes with this package's system calls. Deadlines, and Close by another goroutine,
// end a Read or Write as usual. One goroutine may read while another one writes.
type Conn struct {
	*net.TCPConn
	raw      syscall.RawConn
	lowWater LowWater
	in, out  transfer
}

// transfer is the state of a read or write that is under way. The field try is the callback for syscall.RawConn: if it returns false,
// RawConn waits until the socket is ready, and calls it again. try is created only once, to avoid an allocation in each call.
type transfer struct {
	left []byte // the part of the caller's buffer that is not yet filled or sent
	full bool   // a read goes on until the whole buffer is filled
	err  error
	try  func(socket uintptr) (done bool)
}

// Wrap returns a connection that uses c, or c itself if it is not a TCP connection.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	n := &Conn{TCPConn: tcp, raw: raw}
	n.in.try = n.tryRead
	n.out.try = n.tryWrite
	return n
}

// Read reads what is available. It waits if nothing is.
func (c *Conn) Read(p []byte) (int, error) { return c.read(p, false) }

// ReadFull reads until p is full. While it waits, it raises the socket's low-water mark, so that it is woken when much of the
// data has arrived, and not for each packet. Its errors are those of io.ReadFull.
func (c *Conn) ReadFull(p []byte) (int, error) { return c.read(p, true) }

func (c *Conn) read(p []byte, full bool) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	t := &c.in
	t.left = p
	t.full = full
	t.err = nil
	err := c.raw.Read(t.try)
	n := len(p) - len(t.left)
	t.left = nil
	if err == nil {
		err = t.err
	}
	if err == io.EOF && n > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (c *Conn) tryRead(socket uintptr) bool {
	t := &c.in
	for {
		n, err := Read(socket, t.left)
		switch {
		case err == syscall.EAGAIN:
			if t.full {
				c.lowWater.Await(socket, len(t.left)) // only raises the low-water mark; RawConn does the waiting
			}
			return false
		case err != nil:
			t.err = err
		case n == 0:
			t.err = io.EOF
		default:
			t.left = t.left[n:] // n is not used after an error, because some systems then return -1
		}
		needsMore := t.full && t.err == nil && len(t.left) > 0
		if !needsMore {
			c.lowWater.Reset(socket)
			return true
		}
	}
}

// Write writes all of p.
func (c *Conn) Write(p []byte) (int, error) {
	t := &c.out
	t.left = p
	t.err = nil
	err := c.raw.Write(t.try)
	n := len(p) - len(t.left)
	t.left = nil
	if err == nil {
		err = t.err
	}
	return n, err
}

func (c *Conn) tryWrite(socket uintptr) bool {
	t := &c.out
	for len(t.left) > 0 {
		const moreFollows = false // the kernel must not wait for further data
		n, err := Send(socket, t.left, moreFollows)
		if err == syscall.EAGAIN {
			return false
		}
		if err != nil {
			t.err = err
			return true
		}
		t.left = t.left[n:]
	}
	return true
}
