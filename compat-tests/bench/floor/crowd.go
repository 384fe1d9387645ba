package floor

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// floorCrowd is the floor for many connections. One thread waits for all of them with epoll. It reads each
// ready connection once, and writes once to each partition that got something. If it has to sync, it then does
// so with one call. Then it answers. It gives consumers their records from memory. It keeps no index, no
// state of producers or groups, and no timers.
type floorCrowd struct {
	poller, listener int
	synced           bool
	partitions       []floorFile
	clients          []*floorClient // by file descriptor

	written  []*floorFile   // partitions with unwritten bytes
	answered []*floorClient // clients with an unsent answer
	greeting []byte         // the body of the answer to ApiVersions
}

// floorFile is a partition of a floorCrowd.
type floorFile struct {
	fd        int
	size, end int64 // bytes in the file, and the end offset
	unwritten []byte
	consumer  *floorClient
	unread    []byte // batches that the consumer does not have yet
}

// floorClient is a connection of a floorCrowd.
type floorClient struct {
	rawsocket.Frames
	answer []byte

	// Of a consumer:
	partitions []int32
	topic      [16]byte
	session    int32 // id; 0 without a fetch session
	waits      bool
	fetch      int32 // correlation id
}

// openFloorCrowd creates the files of partitions in a folder, and returns the address for clients. It serves
// them until the process ends.
func openFloorCrowd(folder string, partitions int, synced bool) (addr string, err error) {
	f := &floorCrowd{synced: synced, partitions: make([]floorFile, partitions), greeting: floorGreeting()}
	for i := range f.partitions {
		name := filepath.Join(folder, fmt.Sprint("partition-", i))
		if f.partitions[i].fd, err = unix.Open(name, unix.O_CREAT|unix.O_TRUNC|unix.O_WRONLY, 0o600); err != nil {
			return "", err
		}
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return "", err
	}
	addr = listener.Addr().String()
	if f.listener, err = rawsocket.Detach(listener); err != nil {
		return "", err
	}
	if err := unix.SetsockoptInt(f.listener, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1); err != nil { // connections inherit it
		return "", err
	}
	if f.poller, err = unix.EpollCreate1(0); err != nil {
		return "", err
	}
	go func() {
		runtime.LockOSThread()
		fmt.Fprintln(os.Stderr, "floor:", f.serve())
		os.Exit(1)
	}()
	return addr, f.watch(f.listener)
}

func (f *floorCrowd) watch(fd int) error {
	return unix.EpollCtl(f.poller, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

func (f *floorCrowd) serve() error {
	events, buffer := make([]unix.EpollEvent, 1024), make([]byte, 1<<20)
	for {
		const forever = ^uintptr(0)
		n, err := rawsocket.Call(unix.SYS_EPOLL_PWAIT, uintptr(f.poller), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), forever)
		if err != nil {
			return err
		}
		for _, e := range events[:n] {
			if err := f.ready(int(e.Fd), buffer); err != nil {
				return err
			}
		}
		if err := f.write(); err != nil {
			return err
		}
		for _, c := range f.answered {
			if err := rawsocket.Send(c.FD, wire.Sized(c.answer, 0), 0); err != nil && !gone(err) {
				return err
			}
		}
		f.answered = f.answered[:0]
	}
}

// ready accepts a connection, or handles its request. A client has one request in flight at most.
func (f *floorCrowd) ready(fd int, buffer []byte) error {
	if fd == f.listener {
		socket, err := rawsocket.Call(unix.SYS_ACCEPT4, uintptr(fd), 0, 0, 0)
		if err != nil {
			return err
		}
		for len(f.clients) <= socket {
			f.clients = append(f.clients, nil)
		}
		f.clients[socket] = &floorClient{Frames: rawsocket.Frames{FD: socket}}
		return f.watch(socket)
	}
	c := f.clients[fd]
	err := c.Receive(buffer, func(frame []byte) error { return f.handle(c, frame) })
	if gone(err) {
		c.waits = false
		return unix.Close(fd)
	}
	return err
}

// store keeps bytes for the next write to a partition.
func (f *floorCrowd) store(p *floorFile, b []byte) {
	if len(p.unwritten) == 0 {
		f.written = append(f.written, p)
	}
	p.unwritten = append(p.unwritten, b...)
}

// write writes and syncs what is stored, and prepares the answers to waiting consumers.
func (f *floorCrowd) write() (err error) {
	for _, p := range f.written {
		if err := writeAt(p.fd, p.unwritten, p.size); err != nil {
			return err
		}
		if p.consumer != nil {
			p.unread = append(p.unread, p.unwritten...)
		}
		p.size, p.unwritten = p.size+int64(len(p.unwritten)), p.unwritten[:0]
	}
	if f.synced && len(f.written) == 1 {
		_, err = rawsocket.Call(unix.SYS_FDATASYNC, uintptr(f.written[0].fd), 0, 0, 0)
	} else if f.synced && len(f.written) > 1 {
		_, err = rawsocket.Call(unix.SYS_SYNCFS, uintptr(f.written[0].fd), 0, 0, 0)
	}
	for _, p := range f.written {
		if p.consumer != nil && p.consumer.waits {
			f.deliver(p.consumer)
		}
	}
	f.written = f.written[:0]
	return err
}
