package server

import (
	"errors"
	"net"
	"os"
	"syscall"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
)

// sender writes to a connection. On a TCP socket it does not allocate, and does not involve the Go
// scheduler in each call. One goroutine at a time uses it.
type sender struct {
	conn     net.Conn
	raw      syscall.RawConn // nil if conn is not a TCP socket
	pool     *bufferPool     // for file ranges that the kernel cannot send
	touch    func()          // called after each write, so that the connection does not count as idle
	transfer *transferTime   // measures the time that the writes take

	tls       *tlsSocket // nil without TLS
	encrypted *buffer    // the encrypted bytes that are being sent, nil if there are none
	unsent    []byte     // the part of encrypted that is not sent yet

	// The state of the current write. It is here, so that the callbacks below can be created once, which saves allocations. A
	// callback returns false to be called again when the socket has room.
	bytes  []byte  // the bytes that are still to be sent
	file   uintptr // the descriptor of the file that is being sent
	offset int64   // the position of the next byte in file
	left   int     // how many bytes of file are still to be sent
	err    error   // the error of the last callback
	more   bool    // further bytes follow at once

	hasHeldResponse bool // the kernel holds back the last response; only the reader uses this field, see conn.shouldHold

	// While producers are active, the sender sends a backlog in small pieces, so that it does not slow them down (backlog.go).
	isBacklog bool // the current responses are such a backlog
	producers *pacing.Producers
	pacer     pacing.Pacer // paces records from tiered storage
	work      yield.Work   // offers the processor to other threads between the pieces

	// The callbacks for syscall.RawConn, created by the method init. pushAllCallback sends all of s.bytes, and pushSomeCallback only
	// what fits at once. Sending a file needs two descriptors, and so two callbacks: withFileDescriptor gets that of the file, and then
	// runs pushFileCallback, which gets that of the socket.
	pushAllCallback, pushSomeCallback, pushFileCallback func(socket uintptr) (done bool)
	withFileDescriptor                                  func(file uintptr)
	cork, uncork                                        func(socket uintptr)
}

func (s *sender) init() {
	s.pushAllCallback = s.pushBytes
	s.pushSomeCallback = func(socket uintptr) bool {
		s.pushBytes(socket)
		return true // do not wait for room for the rest
	}
	s.pushFileCallback = s.pushFile
	s.cork = func(socket uintptr) { nowait.Cork(socket, true) }
	s.uncork = func(socket uintptr) { nowait.Cork(socket, false) }
	s.withFileDescriptor = func(file uintptr) {
		s.file = file
		if err := s.raw.Write(s.pushFileCallback); err != nil {
			s.err = err
		}
	}
}

// send writes all of b. If more is true, further bytes follow at once, and the kernel waits for them instead of sending a small packet.
func (s *sender) send(b []byte, more bool) error {
	if s.tls != nil {
		return s.sendEncrypted(b, more)
	}
	if len(b) == 0 {
		return nil
	}
	if s.raw == nil {
		_, err := s.conn.Write(b)
		s.touch()
		return err
	}
	return s.sendRaw(b, more)
}

// sendRaw writes all of b to the socket.
func (s *sender) sendRaw(b []byte, more bool) error {
	s.bytes = b
	s.more = more
	s.err = nil
	err := s.raw.Write(s.pushAllCallback)
	s.bytes = nil
	if err != nil {
		return err
	}
	return s.err
}

// sendNow writes as much of b as the socket takes without blocking, and returns how much that was.
// The result all is true if everything was sent. With TLS, n is always len(b), because all of b gets encrypted.
// The encrypted bytes that did not fit go out with the next send. s.raw must not be nil.
func (s *sender) sendNow(b []byte) (n int, all bool, err error) {
	if s.tls == nil {
		n, err = s.sendRawNow(b)
		return n, n == len(b), err
	}
	if err := s.tls.encrypt(b); err != nil {
		return 0, false, err
	}
	const wait = false
	all, err = s.flush(wait)
	return len(b), all, err
}

// sendRawNow writes as much of b to the socket as it takes without blocking.
func (s *sender) sendRawNow(b []byte) (n int, err error) {
	s.bytes = b
	s.more = false
	s.err = nil
	err = s.raw.Write(s.pushSomeCallback)
	n = len(b) - len(s.bytes)
	s.bytes = nil
	if err != nil {
		return n, err
	}
	return n, s.err
}

// pushBytes is the callback that writes s.bytes.
func (s *sender) pushBytes(socket uintptr) bool {
	defer s.transfer.end(s.transfer.begin())
	for len(s.bytes) > 0 {
		n, err := nowait.Send(socket, s.bytes, s.more)
		if err != nil {
			return s.failed(err)
		}
		s.bytes = s.bytes[n:]
		s.touch()
	}
	return true
}

// corkSocket makes the kernel send only full packets until uncorkSocket is called. Otherwise the
// last bytes of a file and the bytes after them would each get a packet of their own, and wake the
// client twice. It does nothing with TLS, where the kernel does not send files itself.
func (s *sender) corkSocket() {
	if s.raw != nil && s.tls == nil {
		_ = s.raw.Control(s.cork) // fails only if the connection is closed
	}
}

func (s *sender) uncorkSocket() {
	if s.raw != nil && s.tls == nil {
		_ = s.raw.Control(s.uncork)
	}
}

// sendFile lets the kernel send a part of a file. The offset is explicit, because
// net.TCPConn.ReadFrom would use and move the position of the file, which concurrent fetches share.
func (s *sender) sendFile(file *os.File, offset int64, n int) error {
	src, err := file.SyscallConn()
	if err != nil {
		return err
	}
	s.offset = offset
	s.left = n
	s.err = nil
	if err := src.Control(s.withFileDescriptor); err != nil { // Control keeps the file open meanwhile
		return err
	}
	if errors.Is(s.err, errFileEnded) {
		sent := n - s.left
		return truncated(n, sent, nil)
	}
	return s.err
}

// errFileEnded means that the file is shorter than the range.
var errFileEnded = errors.New("file ended")

// pushFile is the callback that sends s.left bytes of s.file.
func (s *sender) pushFile(socket uintptr) bool {
	defer s.transfer.end(s.transfer.begin())
	for s.left > 0 {
		n, err := nowait.Sendfile(socket, s.file, s.offset, s.nextPiece(s.left))
		if err == nil && n == 0 {
			err = errFileEnded
		}
		if err != nil {
			return s.failed(err)
		}
		s.offset += int64(n)
		s.left -= n
		s.touch()
	}
	return true
}

// nextPiece returns how many of the remaining n bytes of a file range to send in the next step. For a backlog, it first
// yields the processor, and returns only a small piece.
func (s *sender) nextPiece(n int) int {
	if !s.isBacklog {
		return n
	}
	s.work.Yield()
	yield.BeforeDiskRead()
	return min(n, backlogPiece)
}

// failed handles the error of a callback, and returns what the callback must return. done is false if the callback has to wait
// for room in the socket. After any other error, the write is over.
func (s *sender) failed(err error) (done bool) {
	if err == syscall.EAGAIN {
		return false
	}
	s.err = err
	return true
}
