package objects

import (
	"fmt"
	"io"
)

// chunkEncoder reads a segment's file as it is uploaded: in chunks that are compressed, encrypted, or both. It adds the sizes of
// compressed chunks to the chunk index.
//
// Encryption (key.seal) puts a nonce of nonceBytes before a chunk, and a tag after it. chunks.overhead is the size of both together, or 0
// without encryption.
type chunkEncoder struct {
	log     io.ReaderAt
	chunks  *chunkIndex
	key     *dataKey
	zstd    *zstdPool
	buffers chunkBuffers

	done  int64  // the number of encoded chunks
	ready []byte // encoded, but not read yet
}

func (e *chunkEncoder) Read(p []byte) (n int, err error) {
	if len(e.ready) == 0 {
		e.ready, err = e.next()
	}
	n = copy(p, e.ready)
	e.ready = e.ready[n:]
	return n, err
}

// next returns the next chunk as it is stored. It builds the chunk in e.buffers.stored, behind nonceBytes of room in which the
// method seal puts the nonce. If e.key is nil, seal only cuts that room off.
func (e *chunkEncoder) next() ([]byte, error) {
	c := e.chunks
	if e.done == c.count() {
		return nil, io.EOF
	}
	size := c.originalSize(e.done)
	var stored []byte
	if c.compressed {
		original := e.buffers.original[:size]
		if err := e.readChunk(original); err != nil {
			return nil, err
		}
		stored = e.zstd.compress(e.buffers.stored[:nonceBytes], original)
		c.add(int64(len(stored)) - nonceBytes + c.overhead) // the chunk's size after seal
	} else {
		stored = e.buffers.stored[:nonceBytes+size]
		if err := e.readChunk(stored[nonceBytes:]); err != nil {
			return nil, err
		}
	}
	e.done++
	return e.key.seal(stored), nil
}

// readChunk fills dst with the next chunk of the segment's file.
func (e *chunkEncoder) readChunk(dst []byte) error {
	position := e.done * e.chunks.chunkBytes
	if n, err := e.log.ReadAt(dst, position); n < len(dst) {
		return fmt.Errorf("at byte %d of %d: %w", position+int64(n), e.chunks.fileBytes, err)
	}
	return nil
}
