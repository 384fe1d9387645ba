package commitlog

import (
	"errors"
	"io"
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
func (rd *Reader) findRecord(
	s *segment, from, upTo int64, mayContain func(header) bool, match func(offset, timestamp int64) bool,
) (foundRecord, error) {
	view, err := rd.openView(s)
	if err != nil {
		return notFound, err
	}
	defer view.close()
	batches, err := view.verifyAt(from)
	if err != nil {
		return notFound, err
	}
	defer batches.release()
	batches.in.chunk = 2 * blockSize
	for {
		p, err := batches.nextIntact(from)
		if errors.Is(err, io.EOF) || err == nil && p.base >= upTo {
			return notFound, nil
		}
		if err != nil {
			return notFound, err
		}
		if !mayContain(p.header) {
			continue
		}
		offset, timestamp, err := firstMatch(p.magic, p.batch, match)
		if err != nil {
			return notFound, err
		}
		if offset >= 0 {
			return foundRecord{offset: offset, timestamp: timestamp, epoch: p.epoch}, nil
		}
	}
}

// firstMatch finds the first record in a batch of any format that match accepts. The offset is
// −1 if there is none.
func firstMatch(magic int8, b []byte, match func(offset, timestamp int64) bool) (offset, timestamp int64, err error) {
	// The limit for decompressed bytes is derived from a topic's max.message.bytes. Here the batch's size stands in for that setting.
	limit := record.MaxDecompressed(int32(min(len(b), math.MaxInt32)))
	if magic < 2 {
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
