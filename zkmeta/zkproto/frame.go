package zkproto

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// DefaultMaxFrame is ZooKeeper's default limit on a frame in bytes (jute.maxbuffer).
const DefaultMaxFrame = 0xfffff

// ErrFrameTooLarge is returned by ReadFrame if the length is negative or above the limit.
// The connection must be closed then.
var ErrFrameTooLarge = errors.New("ZooKeeper frame length out of bounds")

// readStep is how many bytes ReadFrame allocates ahead of those that have arrived.
const readStep = 64 << 10

// ReadFrame reads one frame, a 4-byte length and that many bytes, and returns the bytes. It
// uses buf if that is large enough. Otherwise buf grows as the bytes arrive, so a false
// length does not cost memory. io.EOF means that the connection was closed between frames,
// io.ErrUnexpectedEOF that it was closed within one.
func ReadFrame(r io.Reader, max int, buf []byte) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(int32(binary.BigEndian.Uint32(head[:])))
	if n < 0 || n > max {
		return nil, fmt.Errorf("%w: %d, limit %d", ErrFrameTooLarge, n, max)
	}
	return ReadBody(r, n, buf)
}

// ReadBody reads the n bytes of a frame after the caller has read and checked the length.
// It uses buf as ReadFrame does.
func ReadBody(r io.Reader, n int, buf []byte) ([]byte, error) {
	buf = buf[:0]
	for len(buf) < n {
		// Use all spare capacity at once, but grow the buffer for no more than readStep bytes that have not arrived yet.
		spare := cap(buf) - len(buf)
		step := min(n-len(buf), max(readStep, spare))
		start := len(buf)
		buf = slices.Grow(buf, step)[:start+step]
		if _, err := io.ReadFull(r, buf[start:]); err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return buf, nil
}

// AppendRequest appends a whole frame: length, header, and body unless it is nil.
func AppendRequest(dst []byte, h RequestHeader, body Record) []byte {
	return AppendFrame(dst, &h, body)
}

// AppendResponse appends a whole frame: length, header, and body unless it is nil. A response
// with an error has no body.
func AppendResponse(dst []byte, h ReplyHeader, body Record) []byte {
	if h.Err != 0 {
		body = nil
	}
	return AppendFrame(dst, &h, body)
}

// AppendFrame appends a frame with the records that are not nil. It is called directly for the connect request and its response,
// which have no header.
func AppendFrame(dst []byte, records ...Record) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	for _, r := range records {
		if r != nil {
			dst = Append(dst, r)
		}
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// AppendEvent appends a watch event as a whole frame. zxid is the transaction that caused the event, or -1 to behave like
// ZooKeeper 3.8, which does not report it.
func AppendEvent(dst []byte, zxid int64, e WatcherEvent) []byte {
	return AppendResponse(dst, ReplyHeader{XID: XIDWatch, Zxid: zxid}, &e)
}
