package peer

import (
	"bufio"
	"io"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Encoded is a request whose body is encoded already. Requests to many brokers can share the pieces of their bodies.
type Encoded struct {
	kmsg.Request // an empty request with the key and the version of the body
	Body         [][]byte
}

// AppendTo appends the body.
func (e *Encoded) AppendTo(dst []byte) []byte {
	for _, piece := range e.Body {
		dst = append(dst, piece...)
	}
	return dst
}

const writeBufferBytes = 64 << 10

var writeBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, writeBufferBytes) }}

// writeTo writes the request with its size and header to w. It streams the pieces, so that a large body is never copied as a whole.
func (e *Encoded) writeTo(w io.Writer, correlationID int32, clientID string) error {
	// Encoding the request without its body yields the size field and the header. The size is then corrected to include the body.
	header, err := protocol.AppendRequest(nil, correlationID, clientID, &Encoded{Request: e.Request})
	if err != nil {
		return err
	}
	size := len(header)
	for _, piece := range e.Body {
		size += len(piece)
	}
	const sizeField = 4
	wire.PutInt32(header, int32(size-sizeField))
	buffered := writeBuffers.Get().(*bufio.Writer)
	buffered.Reset(w)
	buffered.Write(header) // a bufio.Writer remembers the first error, and Flush returns it
	for _, piece := range e.Body {
		buffered.Write(piece)
	}
	err = buffered.Flush()
	buffered.Reset(nil) // so that the pool does not keep w alive
	writeBuffers.Put(buffered)
	return err
}
