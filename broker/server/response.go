package server

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
)

const (
	// sendfileThreshold is the size from which a file range is sent with sendfile. Smaller ranges are read
	// into the response, which saves CPU: at 1 KiB, sendfile with a separate write of the header costs twice
	// as much. The two ways break even between 16 and 64 KiB.
	sendfileThreshold = 64 << 10
	// maxCopied bounds how many bytes one response reads from files. Further small ranges are sent
	// from their files, too.
	maxCopied = 1 << 20
)

// Range is a part of a file that is sent in a response.
type Range struct {
	// File is read with ReadAt. If it also has a method OSFile() *os.File and the connection is a
	// plain TCP socket, large ranges are sent with sendfile. A Lender, which is a file in memory, is sent without a copy.
	File   io.ReaderAt
	Offset int64
	Len    int
	// Owner, if not nil, is released once, after the bytes were copied or sent, or the response was
	// dropped. Until then, the bytes must not change.
	Owner interface{ Release() }
}

func (r *Range) release() {
	if r.Owner != nil {
		r.Owner.Release()
		r.Owner = nil
	}
}

// filePart is a file range and its position in the response.
type filePart struct {
	Range
	at int // number of bytes of Buf that are sent before the range
}

// Response is a response: bytes, with file ranges between them. It begins with a size field of four bytes, followed by the response
// header. Handlers append the body to Buf.
//
// A Response has one owner at a time. First it is the handler. Send passes the Response to the server. Queue passes it to the goroutine
// that will call QueuedResponse.Release, and that call passes it to the server.
type Response struct {
	Buf []byte

	// ThrottleAt is the position in Buf of the throttle_time_ms field (int32), or 0 if the response
	// has none. The server fills it in.
	ThrottleAt int

	// ErrorCode is the response's first nonzero error code, for the metrics. A handler that encodes the response sets it.
	// If the handler leaves the encoding to the server (Request.Respond), the server sets it.
	ErrorCode int16

	// Interceptor is nil unless a test causes a fault.
	Interceptor Interceptor
	isLost      bool // the result of the Interceptor

	files     []filePart // the ranges that are sent from their files, in order
	fileBytes int64      // the total length of these ranges
	copied    int        // how many bytes were read from files into Buf
	sent      int        // bytes of Buf that have been written; only for a response without file ranges
	backing   *buffer    // the pooled buffer that Buf came from; Buf is put back into it when it returns to the pool
	pool      *bufferPool
	lane      *lane // may be nil; the response counts against the lane's memory budget while it is sent
}

// emptyResponses has recycled responses. With it, a Produce request allocates nothing.
var emptyResponses = sync.Pool{New: func() any { return new(Response) }}

func newResponse(pool *bufferPool) *Response {
	b := pool.get(chunkSize)
	p := emptyResponses.Get().(*Response)
	p.Buf = append(b.b[:0], 0, 0, 0, 0) // room for the size field
	p.backing = b
	p.pool = pool
	return p
}

// Grow makes room for n more bytes.
func (p *Response) Grow(n int) {
	need := len(p.Buf) + n
	if need <= cap(p.Buf) {
		return
	}
	larger := p.pool.get(need)
	old := p.Buf
	p.Buf = append(larger.b[:0], old...)
	p.backing.b = old
	p.pool.put(p.backing)
	p.backing = larger
}

// Size returns the number of bytes to send.
func (p *Response) Size() int64 { return int64(len(p.Buf)) + p.fileBytes }

// AppendRange appends a file range. Small ranges are read at once. If the read fails, the response is
// unchanged. The range is always released, now or after it was sent.
func (p *Response) AppendRange(r Range) error {
	tooMuchToCopy := r.Len >= sendfileThreshold || p.copied+r.Len > maxCopied
	wouldGrow := len(p.Buf)+r.Len > cap(p.Buf)
	// While the memory for responses is scarce, even a small range is sent from its file, so that Buf need not grow.
	if tooMuchToCopy || (wouldGrow && p.shouldAvoidCopy()) {
		p.files = append(p.files, filePart{Range: r, at: len(p.Buf)})
		p.fileBytes += int64(r.Len)
		return nil
	}
	defer r.release()
	p.Grow(r.Len)
	at := len(p.Buf)
	if n, err := r.File.ReadAt(p.Buf[at:at+r.Len], r.Offset); n < r.Len {
		return fmt.Errorf("read %d bytes at %d of a log file: %w", r.Len, r.Offset, err)
	}
	p.Buf = p.Buf[:at+r.Len]
	p.copied += r.Len
	return nil
}

// fillSizeField writes the size field.
func (p *Response) fillSizeField() error {
	size := p.Size() - 4 // the field does not count itself
	if size > math.MaxInt32 {
		return fmt.Errorf("server: a response of %d bytes does not fit the protocol", size)
	}
	binary.BigEndian.PutUint32(p.Buf, uint32(size))
	return nil
}

// recycle frees everything that the response uses. Nobody may use the response afterwards.
func (p *Response) recycle() {
	for i := range p.files {
		p.files[i].release()
	}
	p.backing.b = p.Buf
	p.pool.put(p.backing)
	*p = Response{}
	emptyResponses.Put(p)
}

// Discard drops a response that is not sent.
func (p *Response) Discard() { p.recycle() }

// TruncateTo removes everything after the first n bytes of Buf, including the file ranges in that part. A range that
// directly follows the first n bytes stays.
func (p *Response) TruncateTo(n int) {
	for len(p.files) > 0 && p.files[len(p.files)-1].at > n {
		last := &p.files[len(p.files)-1]
		last.release()
		p.fileBytes -= int64(last.Len)
		p.files = slices.Delete(p.files, len(p.files)-1, len(p.files))
	}
	p.Buf = p.Buf[:n]
}

// ResponsePool creates responses without a request or header, for tests and benchmarks of encoders.
type ResponsePool struct{ pool bufferPool }

// NewResponsePool returns an empty pool.
func NewResponsePool() *ResponsePool { return &ResponsePool{} }

// NewResponse returns an empty response.
func (p *ResponsePool) NewResponse() *Response { return newResponse(&p.pool) }

// WriteTo writes the response with its size field to w, and recycles it. The server's connections do not use this slow method.
func (p *Response) WriteTo(w io.Writer) (int64, error) {
	defer p.recycle()
	if err := p.fillSizeField(); err != nil {
		return 0, err
	}
	var parts []io.Reader
	sent := 0
	for _, f := range p.files {
		parts = append(parts, bytes.NewReader(p.Buf[sent:f.at]), io.NewSectionReader(f.File, f.Offset, int64(f.Len)))
		sent = f.at
	}
	parts = append(parts, bytes.NewReader(p.Buf[sent:]))
	return io.Copy(w, io.MultiReader(parts...))
}
