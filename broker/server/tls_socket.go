package server

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

const (
	// maxPlaintext and maxRecord are the sizes of the largest TLS record, before and after encryption. In this file, a record is a TLS
	// record.
	maxPlaintext = 16 << 10
	maxRecord    = maxPlaintext + 2048 + 5 // TLS lets encryption add 2048 bytes, and the header has 5
	// recordOverhead is the most that encryption adds to a record that the server sends.
	recordOverhead = 128
	// encryptSize is how many bytes are encrypted and then sent with one system call. With the overhead of
	// their records they fit a pooled buffer of 128 KiB.
	encryptSize = 7 * maxPlaintext
	// maxEncrypted bounds the encrypted bytes that wait to be sent. crypto/tls responds to some messages of
	// the client by itself, and a client could send many of them without reading the responses.
	maxEncrypted = 4 * encryptSize
)

// tlsSocket is the socket below the TLS layer of a connection: crypto/tls reads from it and writes
// to it.
//
// During the handshake, Read and Write wait for the client. Afterwards, on a TCP socket, they return at once. The connection then
// waits outside of crypto/tls, and so holds no buffer and no lock of that package meanwhile:
//
//   - Write only collects the encrypted records in a buffer. The sender, which writes the connection's responses, fills that buffer
//     by calling encrypt. It then calls take to get the buffer, and sends many records with one system call.
//   - Read fails with the temporary error errNoData if no bytes have arrived; see tlsReceiver.
//
// On any other kind of connection, Read always waits for bytes.
type tlsSocket struct {
	net.Conn                // the network connection
	owner         *conn     // the server's state of the connection
	layer         *tls.Conn // set before handshakeDone
	handshakeDone atomic.Bool

	// These belong to the goroutine that reads the connection.
	firstBytes []byte             // what was read before the TLS layer existed, and has not been passed to crypto/tls yet
	holdsSlot  bool               // the connection holds one of the slots of handshakes
	handshakes *pendingHandshakes // has the slots, which limit how many handshakes compute at a time
	receiver   tlsReceiver        // reads from a TCP socket after the handshake

	mu           sync.Mutex
	encrypted    *buffer // encrypted records to be sent, nil if there are none
	encryptedLen int     // the number of bytes in encrypted
	isSending    bool    // a goroutine is sending earlier records; see take
}

var errUnreadTLSResponses = errors.New("the client sends TLS messages and does not read the responses")

// Read gives crypto/tls its next encrypted bytes. It also counts them in s.receiver.ahead. The reader of a large request waits
// until the socket has the missing bytes, and must not wait for those that crypto/tls has taken already.
func (s *tlsSocket) Read(p []byte) (int, error) {
	n, err := s.read(p)
	s.receiver.ahead.countSupplied(p[:n])
	return n, err
}

func (s *tlsSocket) read(p []byte) (int, error) {
	switch {
	case s.firstBytes != nil:
		return s.replayFirstBytes(p), nil
	case !s.handshakeDone.Load():
		return s.callWithoutSlot(s.Conn.Read, p)
	case !s.isTCP():
		return s.Conn.Read(p)
	}
	return s.receiver.supply(p) // reads without waiting
}

func (s *tlsSocket) Write(p []byte) (int, error) {
	if !s.handshakeDone.Load() {
		return s.callWithoutSlot(s.Conn.Write, p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.encryptedLen+len(p) > maxEncrypted {
		return 0, errUnreadTLSResponses
	}
	s.reserve(len(p))
	s.encryptedLen += copy(s.encrypted.b[s.encryptedLen:], p)
	return len(p), nil
}

// SetWriteDeadline does nothing. crypto/tls calls it only to limit the wait for its closing message,
// and Close below never waits for that.
func (s *tlsSocket) SetWriteDeadline(time.Time) error { return nil }

// reserve makes room for n more encrypted bytes. The caller holds mu.
func (s *tlsSocket) reserve(n int) {
	if s.encrypted != nil && s.encryptedLen+n <= len(s.encrypted.b) {
		return
	}
	pool := s.owner.srv.pool
	larger := pool.get(s.encryptedLen + n)
	if s.encrypted != nil {
		copy(larger.b, s.encrypted.b[:s.encryptedLen])
		pool.put(s.encrypted)
	}
	s.encrypted = larger
}

// encrypt encrypts b, which has at most encryptSize bytes. crypto/tls passes the records to Write, which adds them to s.encrypted.
func (s *tlsSocket) encrypt(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	s.mu.Lock()
	s.reserve(len(b) + (len(b)/maxPlaintext+1)*recordOverhead)
	s.mu.Unlock()
	start := s.owner.transfer.begin()
	_, err := s.layer.Write(b)
	s.owner.transfer.end(start)
	return err
}

// room returns how many more bytes the sender should encrypt before it sends the collected records.
func (s *tlsSocket) room() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, encryptSize-s.encryptedLen)
}

// take returns the encrypted records for sending. They are the first length bytes of the buffer. The caller calls release
// afterwards. take returns nil if there are none, or if earlier ones are not released yet, because they must be sent in order.
func (s *tlsSocket) take() (records *buffer, length int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.encrypted == nil || s.isSending {
		return nil, 0
	}
	records = s.encrypted
	length = s.encryptedLen
	s.encrypted = nil
	s.encryptedLen = 0
	s.isSending = true
	return records, length
}

func (s *tlsSocket) release(records *buffer) {
	s.mu.Lock()
	s.isSending = false
	s.mu.Unlock()
	s.owner.srv.pool.put(records)
}

// Close closes the socket. Before that it sends TLS's close_notify message, if the socket takes it at once. Without that message,
// clients report a truncation attack.
func (s *tlsSocket) Close() error {
	if s.handshakeDone.Load() {
		_ = s.layer.CloseWrite() // the connection ends in any case
		if records, length := s.take(); records != nil {
			if raw := s.owner.frames.raw; raw != nil {
				const moreFollows = false
				_ = raw.Control(func(fd uintptr) { _, _ = nowait.Send(fd, records.b[:length], moreFollows) })
			}
			s.release(records)
		}
	}
	return s.Conn.Close()
}
