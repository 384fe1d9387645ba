package record

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"
)

// A compressed batch can become a hundred times as large. Many clients together could fill the
// memory with such batches, so all large payloads share one limit. Whoever makes another batch from
// a payload also builds and compresses that batch while the payload is open.
//
// Decompression also leaves one processor free. Without a free one, a produce waits for the time
// slices of the others: 100 ms on two cores, instead of 15 to 30.

const (
	// smallPayload is the size up to which payloads do not count towards the limit.
	smallPayload = 1 << 20
	// mediumPayload is the size that is tried next. Ordinary batches of a MiB seldom
	// decompress to more.
	mediumPayload = 8 << 20
	// largePayload is the lowest value of [MaxDecompressed].
	largePayload = 32 << 20
	// allPayloads is the limit of all payloads together that are not small.
	allPayloads = largePayload
)

// MaxDecompressed returns the largest size that a batch may decompress to, for a topic whose batches
// have at most maxMessageBytes.
func MaxDecompressed(maxMessageBytes int32) int {
	return max(largePayload, 2*int(maxMessageBytes))
}

var (
	// decompressors limits how many goroutines decompress at a time. It is a channel, because the waiters
	// of a semaphore must belong to one synctest bubble, and tests run brokers in several.
	decompressors = make(chan struct{}, max(runtime.GOMAXPROCS(0)-1, 1))
	openBytes     = semaphore.NewWeighted(allPayloads) // of those that are not small
	// There are two pools, so that payloads of medium size do not use the largest buffers.
	mediumScratch = sync.Pool{New: func() any { return new([]byte) }}
	largeScratch  = sync.Pool{New: func() any { return new([]byte) }}
)

// openPayload decompresses src and calls use with the result, which is valid until use returns. buf
// is the buffer for small payloads. use must not open another payload or wait for anything. The
// errors are those of Decompress and of use.
//
// It tries larger and larger buffers, and skips those that are too small for the size hint.
func openPayload(buf *[]byte, src []byte, codec Codec, limit int, use func(payload []byte) error) error {
	size := min(limit, smallPayload)
	hint := sizeHint(src, codec, limit)
	err := ErrTooLarge
	if hint <= size {
		err = openWithin(buf, src, codec, size, hint, use)
	}
	for errors.Is(err, ErrTooLarge) && size < limit {
		// Try medium before large, so that payloads of medium size do not wait for each other.
		scratch := &mediumScratch
		if size < mediumPayload {
			size = min(limit, mediumPayload)
		} else {
			// Zstd may allocate all of size, so a high limit is reached in steps.
			size, scratch = min(limit, max(largePayload, 2*size)), &largeScratch
		}
		if hint <= size {
			err = openLarge(scratch, src, codec, size, hint, use)
		}
	}
	return err
}

// openLarge waits until the payload fits the common limit. Then it calls openWithin with a buffer
// from the pool.
func openLarge(scratch *sync.Pool, src []byte, codec Codec, size, hint int, use func(payload []byte) error) error {
	share := min(int64(size), allPayloads)
	if err := openBytes.Acquire(context.Background(), share); err != nil {
		return err // cannot happen: the share fits, and the context does not end
	}
	defer openBytes.Release(share)
	large := scratch.Get().(*[]byte)
	defer scratch.Put(large)
	return openWithin(large, src, codec, size, hint, use)
}

// openWithin waits for a processor, decompresses a payload to at most size bytes, and calls use
// with the result. hint is the expected size, or 0.
func openWithin(buf *[]byte, src []byte, codec Codec, size, hint int, use func(payload []byte) error) error {
	return withProcessor(src, func(src []byte) error {
		if hint > cap(*buf) {
			*buf = slices.Grow((*buf)[:0], min(size, hint+hint/16)) // the hint may be a little low
		}
		payload, err := decompress(*buf, src, codec, size)
		if err != nil {
			return err
		}
		*buf = payload
		return use(payload)
	})
}

// withProcessor waits for a processor and calls use with the payload. use must not wait for anything.
func withProcessor(payload []byte, use func(payload []byte) error) error {
	decompressors <- struct{}{}
	defer func() { <-decompressors }()
	return use(payload)
}
