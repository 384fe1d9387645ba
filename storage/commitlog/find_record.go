package commitlog

import (
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// foundRecord is the result of a search for a record.
type foundRecord struct {
	offset, timestamp int64
	epoch             int32
}

var notFound = foundRecord{offset: -1, timestamp: -1, epoch: -1}

// findRecord finds the first record that match accepts, in the batches that overlap [from, upTo).
// It reads the records of a batch only if mayContain accepts the batch's header.
func (s *segment) findRecord(
	from, upTo int64, mayContain func(header) bool, match func(offset, timestamp int64) bool,
) (foundRecord, error) {
	size := s.size.Load()
	_, position, err := s.indexes().offsets.lookup(from)
	if err != nil {
		return notFound, err
	}
	file, err := s.file.acquire()
	if err != nil {
		return notFound, err
	}
	defer s.file.release()
	sc := scan(file, position, size)
	defer sc.close()
	for {
		h, more, err := sc.next()
		if err != nil {
			return notFound, err
		}
		if !more || h.base >= upTo {
			return notFound, nil
		}
		if h.last < from || !mayContain(h) {
			continue
		}
		b := make([]byte, h.size)
		if err := readFull(file, b, h.position); err != nil {
			return notFound, err
		}
		offset, timestamp, err := firstMatch(h.magic, b, match)
		if err != nil {
			return notFound, err
		}
		if offset >= 0 {
			return foundRecord{offset: offset, timestamp: timestamp, epoch: h.epoch}, nil
		}
	}
}

// firstMatch finds the first record in a batch of any format that match accepts. The offset is
// −1 if there is none.
func firstMatch(magic int8, b []byte, match func(offset, timestamp int64) bool) (offset, timestamp int64, err error) {
	// The limit for decompressed bytes is derived from a topic's max.message.bytes. Here the batch's size stands in for that setting.
	limit := record.MaxDecompressed(int32(min(len(b), math.MaxInt32)))
	if magic < 2 { // the old message formats
		for r, err := range record.Message(b).Records(limit) {
			if err != nil || match(r.Offset, r.Timestamp) {
				return r.Offset, r.Timestamp, err
			}
		}
		return -1, -1, nil
	}
	batch := record.Batch(b)
	for r, err := range batch.Records(limit) {
		if err != nil {
			return -1, -1, err
		}
		if match(batch.Offset(r), batch.Timestamp(r)) {
			return batch.Offset(r), batch.Timestamp(r), nil
		}
	}
	return -1, -1, nil
}
