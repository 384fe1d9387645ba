package server

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"io"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/gracchus-mq/gracchus/internal/sys/growstack"
	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

// This file runs the TLS handshake of a connection. A tlsSocket wraps the network connection, and is the net.Conn that crypto/tls
// reads and writes. The tls.Conn on top of it is called the "layer".
//
// Handshakes take much processor time, and must leave some for requests. A handshake therefore holds one of a few "processor slots"
// while it computes. To wait for the client, crypto/tls calls the Read or Write method of the tlsSocket. These two methods use
// callWithoutSlot, so that another handshake can have the slot meanwhile.

// recordTypeHandshake is the first byte that every TLS client sends.
const recordTypeHandshake = 22

// handshake makes the connection a TLS connection, and finds out who the client is.
func (s *tlsSocket) handshake() (err error) {
	defer func() { // a panic ends only this connection: anybody can send a handshake
		if p := recover(); p != nil {
			err = &panicError{value: p, stack: debug.Stack()}
		}
	}()
	c := s.owner
	if err := s.readFirstBytes(); err != nil {
		return &handshakeError{reason: "the client has sent nothing: " + err.Error(), silent: true}
	}
	c.touch()
	if s.firstBytes[0] != recordTypeHandshake {
		return &handshakeError{reason: "the client does not use TLS: set its security.protocol to " + c.listener.Protocol}
	}
	s.handshakes = c.srv.handshakesFor(c)
	if err := s.handshakes.acquireSlot(c); err != nil {
		return err
	}
	s.holdsSlot = true
	defer func() {
		if s.holdsSlot { // false if s.callWithoutSlot has released the slot, and then failed to get it back
			s.handshakes.releaseSlot()
		}
	}()
	// The handshake needs a large goroutine stack. Grow it only after a whole first TLS record, so that idle clients cost little.
	if hasWholeRecord(s.firstBytes) {
		growstack.ForHandshake()
	}
	s.layer = tls.Server(s, c.listener.TLS.Server())
	err = s.layer.Handshake()
	if err == nil {
		err = s.identify(s.layer.ConnectionState())
	}
	if err != nil {
		return &handshakeError{reason: explain(err)}
	}
	s.routeThroughLayer()
	s.handshakeDone.Store(true)
	return nil
}

// routeThroughLayer makes the connection's requests and responses pass through TLS.
//
// So far, the frameReader of the connection would read requests straight from the socket. From now on it reads a TCP socket through
// s.receiver, which lets the layer decrypt the bytes that have arrived, and never waits for more.
func (s *tlsSocket) routeThroughLayer() {
	s.receiver.layer = s.layer
	s.receiver.readSocket = nowait.Read

	frames := &s.owner.frames
	frames.readNow = s.receiver.read
	frames.readAhead = &s.receiver.ahead // a counter of the bytes that have left the socket, but are still inside the layer
	if !s.isTCP() {                      // any other kind of connection is read through the layer directly
		frames.conn = s.layer
	}

	s.owner.sender.tls = s
}

func (s *tlsSocket) isTCP() bool { return s.owner.frames.raw != nil }

// identify sets the connection's principal from the client's certificate. On a SASL listener it does nothing, because the SASL
// login sets the principal.
func (s *tlsSocket) identify(state tls.ConnectionState) (err error) {
	c := s.owner
	if !strings.HasPrefix(c.listener.Protocol, "SASL_") {
		c.peer.principal, err = c.listener.TLS.Principal(state)
	}
	return err
}

// maxFirstBytes bounds what a connection holds while it waits for its handshake. A usual ClientHello fits.
const maxFirstBytes = 2 << 10

// readFirstBytes waits until the client has sent something, and stores it in s.firstBytes. Until then, the connection needs no layer.
// A second call does nothing.
func (s *tlsSocket) readFirstBytes() error {
	if s.firstBytes != nil {
		return nil
	}
	if !s.isTCP() {
		return s.keepFirstBytes(func(p []byte) (int, error) { return io.ReadAtLeast(s.Conn, p, 1) })
	}
	var err error
	raw := s.owner.frames.raw
	waitErr := raw.Read(func(fd uintptr) bool {
		err = s.keepFirstBytes(func(p []byte) (int, error) { return nowait.Read(fd, p) })
		return err != syscall.EAGAIN // false makes raw.Read wait until the socket is readable, and call again
	})
	return cmp.Or(waitErr, err)
}

// keepFirstBytes calls read once, and keeps only as much memory as it has filled.
func (s *tlsSocket) keepFirstBytes(read func(p []byte) (int, error)) error {
	pool := s.owner.srv.pool
	buf := pool.get(maxFirstBytes)
	defer pool.put(buf)
	n, err := read(buf.b[:maxFirstBytes])
	if err != nil {
		return err
	}
	if n == 0 {
		return io.EOF
	}
	s.firstBytes = bytes.Clone(buf.b[:n])
	return nil
}

// replayFirstBytes moves the first bytes to p, as far as they fit.
func (s *tlsSocket) replayFirstBytes(p []byte) int {
	n := copy(p, s.firstBytes)
	s.firstBytes = s.firstBytes[n:]
	if len(s.firstBytes) == 0 {
		s.firstBytes = nil
	}
	return n
}

// callWithoutSlot calls readOrWrite, which reads from the client or writes to it during the handshake. It releases the processor
// slot meanwhile, because the client may never send or read.
func (s *tlsSocket) callWithoutSlot(readOrWrite func(p []byte) (int, error), p []byte) (int, error) {
	if !s.holdsSlot { // an earlier call has failed to get the slot back
		return 0, errClosed
	}
	handshakes := s.handshakes
	handshakes.releaseSlot()
	s.holdsSlot = false
	waiting := handshakes.markWaiting(s.owner) // if too many wait, the oldest is closed
	got, err := readOrWrite(p)
	handshakes.unmarkWaiting(waiting)
	if err := handshakes.acquireSlot(s.owner); err != nil {
		return 0, err
	}
	s.holdsSlot = true
	return got, err
}

// hasWholeRecord reports whether b begins with a whole TLS record. Its header has 1 byte for the type, 2 for the version, and 2 for the
// length.
func hasWholeRecord(b []byte) bool {
	return len(b) >= 5 && len(b)-5 >= int(binary.BigEndian.Uint16(b[3:]))
}
