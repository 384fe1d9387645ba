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

// writeBufferBytes is the most that writeTo copies at a time.
const writeBufferBytes = 64 << 10

var writeBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, writeBufferBytes) }}

// writeTo writes the whole frame, without a copy of the whole body.
func (e *Encoded) writeTo(w io.Writer, correlationID int32, clientID string) error {
	header := protocol.EncodeRequest(nil, correlationID, clientID, &Encoded{Request: e.Request})
	size := len(header)
	for _, piece := range e.Body {
		size += len(piece)
	}
	const sizeField = 4
	wire.PutInt32(header, int32(size-sizeField))
	buffered := writeBuffers.Get().(*bufio.Writer)
	buffered.Reset(w)
	buffered.Write(header) // Flush returns the first error
	for _, piece := range e.Body {
		buffered.Write(piece)
	}
	err := buffered.Flush()
	buffered.Reset(nil)
	writeBuffers.Put(buffered)
	return err
}
