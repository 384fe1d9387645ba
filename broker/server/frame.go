package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

const (
	// sizeFieldBytes is the length of the size field before a frame.
	sizeFieldBytes = 4
	// minFrame is the size of the smallest frame: key, version and correlation id.
	minFrame = 8
	// headBytes is how many bytes, size field included, are read before a frame's "head" is passed to a callback. That is enough
	// for the header of a broker's request, so the callback can tell such a request from a client's.
	headBytes = 64
)

// frameError is a protocol violation. It closes the connection.
type frameError struct{ msg string }

func (e *frameError) Error() string { return e.msg }

// frameReader splits the bytes of a connection into frames. Small frames are read into a pooled
// chunk and returned in place. Larger ones get a buffer that grows with the bytes that arrive. An
// idle connection has no buffer: on a TCP socket, the reader takes a chunk only when bytes are
// ready. Only the reader goroutine of the connection uses it, except for the atomic fields.
type frameReader struct {
	conn net.Conn
	raw  syscall.RawConn // nil if conn is not a TCP socket
	pool *bufferPool

	// The connection (conn.go) sets these callbacks. head is the beginning of a frame, after its size field.
	budgetsFor       func(head []byte) *frameBudgets // the budgets for a large frame; nil if frames are not counted
	checkSize        func(key int16, size int) error // refuses a frame that is within maxBytes, but still too large
	waitUntilAllowed func(head []byte) error         // waits while the server is starting, or has too many connections; may be nil
	waitForTurn      func(key int16) error           // waits for earlier responses, if a request with this key must do so
	resumeReading    func() bool                     // allows reads again after interruptRead; false if the connection must end
	touch            func()                          // records that the connection is active

	// deadline is when the current large frame must be complete, in Unix nanoseconds. Server.sweep closes the connection after it.
	deadline   atomic.Int64
	largeFrame largeFrame // counts the memory and the progress of the current large frame

	transfer        *transferTime    // measures the time that the reads take
	wideChunkBudget *budget.Weighted // lends the memory for a chunk that is larger than usual; nil if the connection gets none

	// readNow reads from the socket without waiting, like nowait.Read. With TLS, it decrypts.
	readNow func(socket uintptr, p []byte) (int, error)
	// readAhead counts the bytes that TLS has taken from the socket, but not passed on yet. Without TLS it is nil, and reports 0.
	readAhead *tlsReadAhead

	// returnWhenIdle makes the method next return errIdle, once, instead of waiting for a new frame. The reader goroutine can then end.
	returnWhenIdle bool
	betweenFrames  bool // the method next is waiting for the first byte of a frame

	maxBytes int32 // the size limit of all frames

	chunk           *buffer // nil while nothing is buffered
	chunkExtraBytes int64   // what the chunk has taken from wideChunkBudget
	r, w            int     // chunk[r:w] has been read from the socket and is not consumed yet
	body            *buffer // the current frame if it does not fit the chunk
	largestSoFar    int     // the size of the largest complete frame, at most maxFirstBody; it sizes later chunks and bodies

	// raw.Read runs a callback with the socket's descriptor. The callback returns false to be called again when the socket is
	// readable. The two callbacks are created once, to save allocations, so their arguments and results are fields.
	bodyFree      []byte                // argument: the free part of body
	bodyBytesRead int                   // result: how many bytes were read into bodyFree
	readErr       error                 // result
	lowWater      nowait.LowWater       // sets how many bytes must arrive before the socket counts as readable
	chunkCallback func(fd uintptr) bool // the method tryReadChunk
	bodyCallback  func(fd uintptr) bool // the method tryReadBody
}

func (f *frameReader) init() {
	f.readNow = nowait.Read
	f.chunkCallback = f.tryReadChunk
	f.bodyCallback = f.tryReadBody
}

// next returns the next frame without its size field. The frame is valid until release. io.EOF
// means that the peer has closed the connection between two frames. After errIdle, next may be called again.
func (f *frameReader) next(ctx context.Context) ([]byte, error) {
	if !f.hasBuffered() {
		f.betweenFrames = true
		err := f.bufferAtLeast(1)
		f.betweenFrames = false
		if err != nil {
			return nil, err
		}
	}
	size, key, err := f.peekSizeAndKey()
	if err != nil {
		return nil, err
	}
	if f.waitUntilAllowed != nil {
		n := min(sizeFieldBytes+size, headBytes)
		if err := f.bufferAtLeast(n); err != nil {
			return nil, err
		}
		if err := f.waitUntilAllowed(f.buffered()[sizeFieldBytes:n]); err != nil {
			return nil, err
		}
	}
	if sizeFieldBytes+size > len(f.chunk.b) {
		// The request may have to wait for the responses to earlier ones. Let it wait before it is read, so that it does not hold
		// the memory of a large frame meanwhile.
		if err := f.waitForTurn(key); err != nil {
			return nil, err
		}
		if err := f.bufferAtLeast(headBytes); err != nil {
			return nil, err
		}
		f.r += sizeFieldBytes
		return f.readLarge(ctx, size)
	}
	return f.readSmall(size)
}

// peekSizeAndKey reads the beginning of a frame without consuming it, and checks the frame's size.
func (f *frameReader) peekSizeAndKey() (size int, key int16, err error) {
	if err := f.bufferAtLeast(sizeFieldBytes); err != nil {
		return 0, 0, err
	}
	size = f.peekSize()
	if size < minFrame {
		return 0, 0, &frameError{fmt.Sprintf("a frame of %d bytes cannot hold a request header", size)}
	}
	if size > int(f.maxBytes) { // checked before the key has arrived
		return 0, 0, &frameError{tooLarge("frame", size, int(f.maxBytes), "")}
	}
	// A frame begins with the API key and the version, of 2 bytes each.
	if err := f.bufferAtLeast(sizeFieldBytes + 4); err != nil {
		return 0, 0, err
	}
	header := f.buffered()[sizeFieldBytes:]
	key = int16(binary.BigEndian.Uint16(header))
	if err := f.checkSize(key, size); err != nil {
		return 0, 0, err
	}
	return size, key, nil
}

// readSmall consumes a frame that fits the chunk, and returns it without its size field.
func (f *frameReader) readSmall(size int) ([]byte, error) {
	end := sizeFieldBytes + size
	if err := f.bufferAtLeast(end); err != nil {
		return nil, err
	}
	frame := f.buffered()[sizeFieldBytes:end]
	f.r += end
	return frame, nil
}

func (f *frameReader) buffered() []byte { return f.chunk.b[f.r:f.w] }

// peekSize decodes the size field with which the buffered bytes begin.
func (f *frameReader) peekSize() int { return int(int32(binary.BigEndian.Uint32(f.buffered()))) }

// tooLarge returns the message for a frame or packet whose size field is above the limit. The first bytes of another
// protocol also look like a huge size, so the message names the two most frequent protocols, TLS and HTTP.
// suffix follows the limit in the message, and may say when that limit applies.
func tooLarge(what string, size, limit int, suffix string) string {
	first := string(binary.BigEndian.AppendUint32(nil, uint32(size)))
	switch {
	case strings.HasPrefix(first, "\x16\x03"): // a TLS handshake
		return "the client uses TLS, but the listener does not: change the client's port or its security.protocol"
	case first == "GET " || first == "HEAD" || first == "POST":
		return "the client speaks HTTP, not Kafka's protocol"
	}
	return fmt.Sprintf("a %s of %d bytes is over the limit of %d%s", what, uint32(size), limit, suffix)
}

// packet returns the next packet of a SASL exchange. It is valid until release. Its size is at most limit, and
// it can have any content: a SASL token has no request header.
func (f *frameReader) packet(ctx context.Context, limit int) ([]byte, error) {
	if err := f.bufferAtLeast(sizeFieldBytes); err != nil {
		return nil, err
	}
	size := f.peekSize()
	if size < 0 || size > limit {
		return nil, &frameError{tooLarge("packet", size, limit, " before the client is authenticated")}
	}
	if sizeFieldBytes+size > len(f.chunk.b) {
		f.r += sizeFieldBytes
		packet, err := f.readLarge(ctx, size)
		f.largestSoFar = 0 // only clients that are authenticated get larger chunks
		return packet, err
	}
	return f.readSmall(size)
}

// bufferHead reads the size field and the head of the next packet, without consuming them. It leaves the check of the size to packet.
func (f *frameReader) bufferHead() error {
	if err := f.bufferAtLeast(sizeFieldBytes); err != nil {
		return err
	}
	return f.bufferAtLeast(sizeFieldBytes + min(f.peekSize(), headBytes-sizeFieldBytes))
}

// hasBuffered reports whether bytes of the next frame have been read already.
func (f *frameReader) hasBuffered() bool { return f.chunk != nil && f.w > f.r }

// nextKey returns the API key of the next frame. complete is true if that whole frame is in the chunk already.
func (f *frameReader) nextKey() (key int16, complete bool) {
	if f.chunk == nil || f.w-f.r < sizeFieldBytes+minFrame {
		return 0, false
	}
	b := f.buffered()
	size := f.peekSize()
	return int16(binary.BigEndian.Uint16(b[sizeFieldBytes:])), size >= minFrame && sizeFieldBytes+size <= len(b)
}

// release frees the memory of the current frame.
func (f *frameReader) release() {
	if f.body != nil {
		f.pool.put(f.body)
		f.body = nil
	}
	f.largeFrame.release()
	f.dropChunk()
}

// close frees all memory.
func (f *frameReader) close() {
	f.r = f.w // discards unconsumed bytes, so that release returns the chunk
	f.release()
}
