package share

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/batchcache"
)

// This file decodes record batches. A queue needs single records to read their keys and timestamps, or to send only some of
// them.

// batchCache holds the decoded batches of all share-partitions of a broker. A *source identifies one share-partition.
type batchCache = batchcache.Cache[*source]

// newBatchCache returns the cache of a broker that has memoryBytes for share groups. The cache does not count towards that
// memory, and has its own limit of half as much. decoders limits how many batches are decoded at the same time.
func newBatchCache(memoryBytes int64, decoders int) *batchCache {
	return batchcache.New[*source](memoryBytes/2, decoders)
}

// decodeWarningInterval limits the warnings of a share-partition about batches that cannot be decoded.
const decodeWarningInterval = time.Minute

// batchDecoder decodes the batches of one share-partition. It is not safe for concurrent use.
type batchDecoder struct {
	source    *source
	cache     *batchCache
	small     *batchcache.Batch // the last batch that was too small for the cache; it points into the scanner's buffer
	smallLast int64             // the last offset of small
	start     int64             // the queue's start offset; the cache may reuse the memory of batches below it
	warned    time.Time         // the time of the last warning
}

// decode returns the records of the scanner's current batch. They are valid until the scanner moves. If they cannot be decoded,
// it returns nil without an error, because the batch can still be delivered whole. An error means that the disk could not be read.
func (d *batchDecoder) decode(sc *batchScanner) (*record.Decoded, error) {
	b, err := d.load(sc)
	if err != nil {
		return nil, err
	}
	if b.Err == nil {
		return &b.Decoded, nil
	}
	if time.Since(d.warned) >= decodeWarningInterval {
		d.warned = time.Now()
		d.source.warn("a queue cannot decode a batch; workers get it whole, and with gracchus.order=key its records are delivered one at a time",
			"last_offset", sc.current.last, "err", b.Err)
	}
	return nil, nil
}

// load decodes the scanner's current batch, or takes it from the cache.
func (d *batchDecoder) load(sc *batchScanner) (*batchcache.Batch, error) {
	b := &sc.current
	if b.size < smallBatch && !b.compressed { // decoding costs less than caching
		if d.small != nil && d.smallLast == b.last {
			return d.small, nil
		}
		data, err := sc.readSmall()
		if err != nil {
			return nil, err
		}
		if d.small == nil {
			d.small = new(batchcache.Batch)
		}
		d.smallLast = b.last
		d.small.Err = d.small.Decode(data, 0) // an uncompressed batch needs no limit for decompression
		return d.small, nil
	}
	key := batchcache.Key[*source]{Owner: d.source, LastOffset: b.last, Size: b.size, CRC: b.crc}
	// The limit for the decompressed size follows from max.message.bytes. If that setting was lowered after the batch was written,
	// the batch can be larger, and its own size counts instead.
	limit := record.MaxDecompressed(max(sc.log.Config().MaxMessageBytes, int32(b.size)))
	return d.cache.Get(key, d.start, limit, func(data []byte) error {
		if _, err := sc.openRange.ReadAt(data, int64(b.pos)); err != nil {
			return fmt.Errorf("read a batch: %w: %w", err, kerr.KafkaStorageError)
		}
		return nil
	})
}

// finish drops the reference to the scanner's buffer.
func (d *batchDecoder) finish() { d.small = nil }
