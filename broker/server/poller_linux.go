package server

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// canPoll reports whether this system has a poller.
const canPoll = true

// poller reports which of many sockets are readable, so that idle connections need no goroutines of their own.
//
// It is an epoll set. One goroutine waits for the set through Go's network poller, as if it were a socket, so the wait needs no
// thread. Only one goroutine at a time may call add and remove, and neither may be called after close.
type poller struct {
	file *os.File
	raw  syscall.RawConn

	// A socket reveals its descriptor only to a callback. change is that callback, and calls epoll_ctl. It is created only once, to
	// save allocations, so it takes its arguments from operation and event, and leaves its result in err.
	operation int
	event     unix.EpollEvent
	err       error
	change    func(socket uintptr)
}

func newPoller() (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	// os.NewFile adds a descriptor to Go's network poller only if it is non-blocking.
	if err := unix.SetNonblock(fd, true); err != nil {
		unix.Close(fd)
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "epoll")
	raw, err := file.SyscallConn()
	if err == nil {
		err = file.SetReadDeadline(time.Time{}) // only a test: it fails if the network poller has not taken the file
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	p := &poller{file: file, raw: raw}
	p.change = func(socket uintptr) { p.err = unix.EpollCtl(fd, p.operation, int(socket), &p.event) }
	return p, nil
}

// add watches a socket. The caller chooses a number to identify it. run reports that number once, when the socket has bytes, has
// ended or has failed, even if that happened before add.
func (p *poller) add(socket syscall.RawConn, number uint64) error {
	// The fields Fd and Pad are the 64 bits of user data that epoll returns with the event.
	p.event = unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT, Fd: int32(number), Pad: int32(number >> 32)}
	return p.control(unix.EPOLL_CTL_ADD, socket)
}

// remove undoes add. run may still report the socket's number once.
func (p *poller) remove(socket syscall.RawConn) {
	_ = p.control(unix.EPOLL_CTL_DEL, socket) // fails if the socket is closed, which removes it, too
}

func (p *poller) control(operation int, socket syscall.RawConn) error {
	p.operation = operation
	if err := socket.Control(p.change); err != nil {
		return err
	}
	return p.err
}

// run calls readable with the numbers of readable sockets until the poller is closed.
func (p *poller) run(readable func(number uint64)) {
	events := make([]unix.EpollEvent, 64)
	// Each time the callback returns false, Read waits until the set has an event, and calls it again. The callback never returns
	// true, so Read ends only with an error, when the poller is closed.
	_ = p.raw.Read(func(set uintptr) (done bool) {
		for {
			n, err := unix.EpollWait(int(set), events, 0)
			if err == unix.EINTR {
				continue
			}
			if n <= 0 {
				return false
			}
			for _, e := range events[:n] {
				readable(uint64(uint32(e.Fd)) | uint64(uint32(e.Pad))<<32) // joins the two halves of the number that add has stored
			}
		}
	})
}

// close ends run. It waits for a call of readable that is under way.
func (p *poller) close() { p.file.Close() }
