package bucket

import (
	"context"
	"io"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"syscall"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file lets an upload over plain HTTP go from the file to the socket with sendfile(2). minio-go and net/http hide the file
// in their wrappers, so the file must reach the connection by another way:
//
//  1. withSection stores the section of the file in the request's context.
//  2. net/http chooses a connection, which is a bulkConn. requestBody.attach then tells that connection about the body.
//  3. net/http calls bulkConn.ReadFrom to send the body. That takes the section from the context, sends it with sendfile, and
//     advances the section's position. The wrappers then deliver only what is left, usually nothing.

// sendfileBytes limits one system call, so that other threads get the processor in time.
const sendfileBytes = 256 << 10

type sectionKey struct{}

// withSection stores the body of a request in its context.
func withSection(ctx context.Context, body *io.SectionReader) context.Context {
	return context.WithValue(ctx, sectionKey{}, body)
}

// requestBody is the body of one attempt of a request. Each use of it restarts the watchdog, a timer that cancels a request
// which makes no progress. The watchdog also has the request's context.
type requestBody struct {
	io.ReadCloser
	*watchdog
	// useToken is a lock: the method use takes the channel's one token, and puts it back. detach takes it and closes the channel.
	useToken chan struct{}
	conn     atomic.Pointer[bulkConn]
}

func newRequestBody(body io.ReadCloser, w *watchdog) *requestBody {
	b := &requestBody{ReadCloser: body, watchdog: w, useToken: make(chan struct{}, 1)}
	b.useToken <- struct{}{}
	return b
}

// attach is the httptrace hook for a request's connection. It tells a bulkConn which body it will send. A TLS connection has another
// type, and is left alone.
func (b *requestBody) attach(info httptrace.GotConnInfo) {
	if conn, ok := info.Conn.(*bulkConn); ok {
		b.conn.Store(conn)
		conn.body.Store(b)
	}
}

// detach waits for a running use of the body, and prevents later ones. net/http may go on sending after a response, when
// the caller has already reused the buffer or closed the file.
func (b *requestBody) detach() {
	<-b.useToken
	close(b.useToken)
	if conn := b.conn.Load(); conn != nil {
		conn.body.CompareAndSwap(b, nil)
	}
}

// use calls f unless the body is detached.
func (b *requestBody) use(f func() (int, error)) (int, error) {
	if _, ok := <-b.useToken; !ok {
		return 0, io.EOF // if the body is incomplete, net/http turns this into an error
	}
	defer func() { b.useToken <- struct{}{} }()
	defer b.watchdog.restart()
	pause(b.watchdog.ctx) // lets the caller of Put slow the upload down; see WithPause
	return f()
}

func (b *requestBody) Read(p []byte) (int, error) {
	return b.use(func() (int, error) { return b.ReadCloser.Read(p) })
}

// sendFile lets the kernel send as much of the body as it can. After an error it just stops, because the caller then copies the
// rest, and so meets the error itself.
func (b *requestBody) sendFile(conn net.Conn) (sent int64) {
	section, isSection := b.watchdog.ctx.Value(sectionKey{}).(*io.SectionReader)
	tcp, isTCP := conn.(*net.TCPConn)
	if !isSection || !isTCP {
		return 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Write(func(socket uintptr) (done bool) {
		for {
			n, err := b.use(func() (int, error) { return sendPiece(int(socket), section) })
			sent += int64(n)
			switch {
			case n != 0: // go on, even after an error; if it lasts, the next call returns it
			case err == syscall.EINTR: // try again
			case err == syscall.EAGAIN: // raw.Write waits for the socket, and calls this function again
				return false
			default: // the body is sent, or sendfile cannot send the rest
				return true
			}
		}
	})
	return sent
}

// sendPiece sends the next bytes of a section, and advances its position. It sends nothing unless the section is part of an OS file.
func sendPiece(socket int, section *io.SectionReader) (int, error) {
	outer, start, size := section.Outer()
	file, ok := outer.(vfs.OSFiler)
	position, _ := section.Seek(0, io.SeekCurrent)
	if !ok || position >= size {
		return 0, nil
	}
	offset := start + position
	count := int(min(size-position, sendfileBytes))
	n, err := syscall.Sendfile(socket, int(file.OSFile().Fd()), &offset, count)
	n = max(n, 0) // with an error, n may be −1; on macOS it can also count bytes that were sent
	_, _ = section.Seek(int64(n), io.SeekCurrent)
	return n, err
}

// bulkConn sends the bodies of requests with sendfile(2), or in large writes.
type bulkConn struct {
	net.Conn
	body atomic.Pointer[requestBody] // the body of the current request
}

// ReadFrom is called by net/http to send the rest of the current body. It uses sendfile as far as it can, and copies what remains.
func (c *bulkConn) ReadFrom(rest io.Reader) (sent int64, err error) {
	if body := c.body.Load(); body != nil {
		sent = body.sendFile(c.Conn)
	}
	copied, err := copyAll(c.Conn, rest)
	return sent + copied, err
}
