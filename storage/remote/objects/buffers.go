package objects

import "sync"

var chunkMemory sync.Pool // of *[]byte

// chunkBuffers has room for one chunk of a segment in both of its forms: as it is stored (compressed or encrypted), and
// as it is in the segment's file.
type chunkBuffers struct {
	memory   *[]byte // one allocation from chunkMemory; stored and original are its two parts
	stored   []byte
	original []byte // only for compression, because encryption works in place
}

// bufferBytes returns the size of the segment's chunkBuffers.
func (c *chunkIndex) bufferBytes() int64 {
	size := c.originalSize(0) // no chunk is larger than the first one
	switch {
	case c.plain():
		return 0
	case c.compressed:
		return maxStoredBytes(size) + size + zstdSlack // the decompressor is faster with a few spare bytes
	default: // only encrypted
		return maxStoredBytes(size)
	}
}

// takeBuffers returns the buffers for a segment that is compressed or encrypted. The caller must release them.
func takeBuffers(c *chunkIndex) chunkBuffers {
	size := c.bufferBytes()
	split := maxStoredBytes(c.originalSize(0))
	memory, ok := chunkMemory.Get().(*[]byte)
	// Reuse memory only if it has exactly this size. A reader reserves bufferBytes in its memory budget, and must not hold more.
	if !ok || int64(len(*memory)) != size {
		memory = new(make([]byte, size))
	}
	return chunkBuffers{memory: memory, stored: (*memory)[:split:split], original: (*memory)[split:]}
}

func (b *chunkBuffers) release() {
	if b.memory != nil {
		chunkMemory.Put(b.memory)
	}
	*b = chunkBuffers{}
}
