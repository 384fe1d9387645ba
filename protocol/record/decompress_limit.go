package record

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// This file limits the memory and the processors that decompression uses.
//
// A batch can decompress to a hundred times its size. Many clients together could fill the memory
// with such batches, so all large payloads share one limit. Recompression and conversion run while their payload is
// open, so the limit also bounds how many of them run at a time.
//
// A broker also calls SetDecompressors, to keep one processor free of decompression. If all processors decompress, the produce
// requests of other clients wait for the scheduler, and take 100 ms on two cores instead of 15 to 30 ms.

const (
	// smallPayload is the size up to which payloads do not count towards the limit.
	smallPayload = 1 << 20
	// mediumPayload is the buffer size for a payload that does not fit into smallPayload.
	// An ordinary batch of 1 MiB seldom decompresses to more than this.
	mediumPayload = 8 << 20
	// LargePayload is the size that a batch of any topic may decompress to. [MaxDecompressed] allows more for some topics.
	LargePayload = 32 << 20
)

// MaxDecompressed returns the largest size that a batch may decompress to, for a topic whose batches
// have at most maxMessageBytes.
func MaxDecompressed(maxMessageBytes int32) int {
	return max(LargePayload, 2*int(maxMessageBytes))
}

var (
	// decompressors limits how many goroutines decompress at a time.
	decompressors atomic.Pointer[budget.Slots]
	// largePayloadMemory limits the memory of the payloads above smallPayload.
	largePayloadMemory atomic.Pointer[budget.Weighted]
	// There are two pools, so that payloads of medium size do not use the largest buffers.
	mediumScratch = sync.Pool{New: func() any { return new([]byte) }}
	largeScratch  = sync.Pool{New: func() any { return new([]byte) }}
)

func init() {
	SetDecompressors(math.MaxInt32)
	SetDecompressedBytes(LargePayload)
}

// SetDecompressors sets how many goroutines of this process decompress at a time. Without a call, there is no limit.
// Goroutines that already decompress still count against the earlier limit.
func SetDecompressors(n int) { decompressors.Store(budget.NewSlots(n)) }

// SetDecompressedBytes sets the memory for all large payloads of this process. The default is
// LargePayload. Payloads that are already open still count against the earlier limit.
func SetDecompressedBytes(limit int64) { largePayloadMemory.Store(budget.NewWeighted(limit)) }

// Budgets returns the usage of the processors and the memory for decompression. All brokers of a process share them.
func Budgets() []budget.Usage {
	return []budget.Usage{
		decompressors.Load().Usage("decompressions"),
		largePayloadMemory.Load().Usage("decompressed_batches"),
	}
}

// openPayload decompresses src to at most limit bytes, and calls use with the result, which is valid until use returns. buf is the
// buffer for small payloads. use must not open another payload or wait for anything, because it runs while a processor and
// memory are reserved. The errors are those of Decompress and of use. openPayload treats every ErrTooLarge, even one from use,
// as meaning that the buffer was too small. So it may call use again.
//
// The decompressed size is not known in advance. So openPayload tries buffers of growing size, and skips
// those that are smaller than an estimate (hint).
func openPayload(buf *[]byte, src []byte, codec Codec, limit int, use func(payload []byte) error) error {
	size := min(limit, smallPayload)
	hint := sizeHint(src, codec, limit)
	var err error
	if hint <= size {
		err = openWithin(buf, src, codec, size, hint, use)
	} else {
		err = ErrTooLarge // by the estimate, the payload does not fit into the small buffer
	}
	for errors.Is(err, ErrTooLarge) && size < limit {
		size = min(limit, nextBufferSize(size))
		if hint <= size {
			err = openLarge(src, codec, size, hint, use)
		}
	}
	return err
}

// nextBufferSize returns the size to try after a buffer has been too small. Medium comes before large, so that payloads of medium
// size do not wait for each other. From LargePayload on the size only doubles, because Zstd may allocate all of it.
func nextBufferSize(tooSmall int) int {
	if tooSmall < mediumPayload {
		return mediumPayload
	}
	return max(LargePayload, 2*tooSmall)
}

// openLarge waits until size bytes are free within the limit for large payloads. Then it calls
// openWithin with a buffer from the pool.
func openLarge(src []byte, codec Codec, size, hint int, use func(payload []byte) error) error {
	memory := largePayloadMemory.Load()
	// A payload above the limit takes all the memory, and so runs alone. Acquire fails only when the context ends.
	share, _ := memory.Acquire(context.Background(), int64(size))
	defer memory.Release(share)
	scratch := &mediumScratch
	if size > mediumPayload {
		scratch = &largeScratch
	}
	large := scratch.Get().(*[]byte)
	defer scratch.Put(large)
	return openWithin(large, src, codec, size, hint, use)
}

// openWithin waits for a processor, decompresses a payload to at most size bytes, and calls use
// with the result. hint is the expected size, or 0.
func openWithin(buf *[]byte, src []byte, codec Codec, size, hint int, use func(payload []byte) error) error {
	slots := decompressors.Load()
	slots.Take()
	defer slots.Release()
	if hint > cap(*buf) {
		*buf = slices.Grow((*buf)[:0], min(size, hint+hint/16)) // the hint may be a little low
	}
	payload, err := decompress(*buf, src, codec, size)
	if err != nil {
		return err
	}
	*buf = payload
	return use(payload)
}

// withProcessor waits for a processor and calls use with a payload that is not compressed. use must not wait for anything.
func withProcessor(payload []byte, use func(payload []byte) error) error {
	slots := decompressors.Load()
	slots.Take()
	defer slots.Release()
	return use(payload)
}
