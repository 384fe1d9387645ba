package verify

import (
	"hash/maphash"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// keyReader decodes the keys of batches. The keys are split into shares by their hash, and a reader returns only one share.
type keyReader struct {
	seeds           [2]maphash.Seed
	share, shares   uint64
	start           int64 // records below this offset are left out
	maxMessageBytes int32
	compactor       record.Compactor // only decodes batches here
}

// key stands for a record's key. It is two hashes with different seeds, because 128 bits practically never collide.
type key [2]uint64

type keyedRecord struct {
	offset   int64
	key      key
	hasValue bool
}

// records returns the records of a batch whose keys belong to the reader's share.
func (kr *keyReader) records(b record.Batch) (all []keyedRecord, _ error) {
	if b == nil || isMarker(b) {
		return nil, nil
	}
	// Bound the decompression. A stored batch may be larger than the topic's present max.message.bytes, so its own size counts too.
	limit := max(record.MaxDecompressed(kr.maxMessageBytes), record.MaxDecompressed(int32(len(b))))
	err := kr.compactor.Outlines(b, limit, func(r record.Outline) bool {
		k := key{maphash.Bytes(kr.seeds[0], r.Key), maphash.Bytes(kr.seeds[1], r.Key)}
		if r.Key != nil && r.Offset >= kr.start && k[0]%kr.shares == kr.share {
			all = append(all, keyedRecord{offset: r.Offset, key: k, hasValue: r.HasValue})
		}
		return true
	})
	return all, err
}
