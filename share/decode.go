package share

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/batchcache"
)

type batchCache = batchcache.Cache[*source]

// newBatchCache returns the cache of a broker that has this much memory for share groups.
func newBatchCache(memoryBytes int64, decoders int) *batchCache {
	return batchcache.New[*source](memoryBytes/2, decoders)
}

// decodeWarningInterval limits the warnings of a share-partition about batches that cannot be decoded.
const decodeWarningInterval = time.Minute

// batchDecoder decodes the batches of one share-partition. It is not safe for concurrent use.
type batchDecoder struct {
	source    *source
	cache     *batchCache
	small     *batchcache.Batch // points into the walker's buffer
	smallLast int64             // the last offset of small
	start     int64             // of the queue
	warned    time.Time
}

// decode returns the records of the walker's current batch, or nil if they cannot be decoded. They are valid
// until the walker moves. An error is one of the disk.
func (d *batchDecoder) decode(w *batchWalker) (*record.Decoded, error) {
	b, err := d.load(w)
	if err != nil {
		return nil, err
	}
	if b.Err == nil {
		return &b.Decoded, nil
	}
	if time.Since(d.warned) >= decodeWarningInterval {
		d.warned = time.Now()
		d.source.warn("a queue cannot decode a batch; workers get it whole, and with gracchus.order=key its records are delivered one at a time",
			"last_offset", w.current.last, "err", b.Err)
	}
	return nil, nil
}

func (d *batchDecoder) load(w *batchWalker) (*batchcache.Batch, error) {
	b := &w.current
	if b.size < smallBatch && !b.compressed { // decoding costs less than caching
		if d.small != nil && d.smallLast == b.last {
			return d.small, nil
		}
		data, err := w.readSmall()
		if err != nil {
			return nil, err
		}
		if d.small == nil {
			d.small = new(batchcache.Batch)
		}
		d.smallLast = b.last
		d.small.Err = d.small.Decode(data, 0)
		return d.small, nil
	}
	key := batchcache.Key[*source]{Owner: d.source, LastOffset: b.last, Size: b.size, CRC: b.crc}
	limit := record.MaxDecompressed(max(w.log.Config().MaxMessageBytes, int32(b.size))) // the setting may have been lowered
	return d.cache.Get(key, d.start, limit, func(data []byte) error {
		if _, err := w.open.ReadAt(data, int64(b.pos)); err != nil {
			return fmt.Errorf("read a batch: %w: %w", err, kerr.KafkaStorageError)
		}
		return nil
	})
}

// finish drops the reference to the walker's buffer.
func (d *batchDecoder) finish() { d.small = nil }
