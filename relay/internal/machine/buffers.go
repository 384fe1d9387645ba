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

// buffers pools unused buffers for batches, indexed by the exponent of their capacity. Without the
// pools, each batch that the relay reads or writes would leave garbage of its full size.
var buffers [maxBufferBits + 1]sync.Pool

// bufferBits returns the exponent of the smallest power of two that holds size bytes. reused
// reports whether buffers of that capacity are pooled.
func bufferBits(size int) (n int, reused bool) {
	n = bits.Len(uint(size - 1))
	return n, minBufferBits <= n && n <= maxBufferBits
}

// newBuffer returns an empty buffer whose capacity is at least size, and less than twice size.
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

// Recycle returns the buffer of a batch to the pool. Nothing may refer to its bytes any more. Any
// goroutine may call it.
func Recycle(b record.Batch) {
	// The batch may have a buffer that newBuffer has not made. Pool n takes only buffers with a capacity of exactly 1<<n.
	if n, reused := bufferBits(cap(b)); reused && cap(b) == 1<<n {
		empty := []byte(b[:0])
		buffers[n].Put(&empty)
	}
}
