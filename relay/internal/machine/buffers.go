package machine

import (
	"math/bits"
	"sync"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// The capacities of reused buffers are the powers of two between these exponents: 4 KiB to 1 MiB.
const (
	minBufferBits = 12
	maxBufferBits = 20
)

// buffers has unused buffers for batches, by the exponent of their capacity. Without them, each read
// and each copy would be garbage of its full size.
var buffers [maxBufferBits + 1]sync.Pool

// bufferBits returns the exponent of the smallest buffer with room for size bytes, if such buffers are reused.
func bufferBits(size int) (n int, reused bool) {
	n = bits.Len(uint(size - 1))
	return n, minBufferBits <= n && n <= maxBufferBits
}

// newBuffer returns an empty buffer with room for size bytes, and for less than twice that.
func newBuffer(size int) []byte {
	n, reused := bufferBits(size)
	if !reused {
		return make([]byte, 0, size)
	}
	if buf, ok := buffers[n].Get().(*[]byte); ok {
		return *buf
	}
	return make([]byte, 0, 1<<n)
}

// Recycle takes back the batch of a Send. Nothing may refer to its bytes any more. Any goroutine may call it.
func Recycle(b record.Batch) {
	if n, reused := bufferBits(cap(b)); reused && cap(b) == 1<<n {
		buffers[n].Put(new([]byte(b[:0])))
	}
}
