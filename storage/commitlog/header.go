package commitlog

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// header has the fields of a batch that the log needs, for all message formats. Before format 2
// a batch was a single message, or a message that contained others in compressed form. Then
// only the last offset is known without decompressing it.
type header struct {
	position     int64 // in the segment
	size         int64 // bytes, with base offset and length
	base, last   int64 // offsets; base = last before format 2
	maxTimestamp int64
	epoch        int32 // leader epoch, −1 before format 2
	magic        int8
}

func (h header) nextOffset() int64 { return h.last + 1 }

// followsHole reports whether the batch begins after the offset due. The old formats do not show that.
func (h header) followsHole(due int64) bool { return h.base > due && h.magic >= 2 }

const (
	// legacyHeader is how many bytes of a message in format 0 or 1 are needed to parse its header. That reaches up to the end
	// of the timestamp of format 1. No message of any format is shorter.
	legacyHeader = 26
	// longestHeader is how many bytes are enough to parse the header of any format.
	longestHeader = record.HeaderSize
	posSize       = 8  // the position of the length field
	posMagic      = 16 // the position of the magic byte

	// Sizes of the shortest messages of formats 0 and 1. They exclude the offset and the length field (record.LogOverhead).
	minLegacy0 = 14
	minLegacy1 = 22
)

// parseHeader parses the header of a batch. complete is false if b is too short. The error
// wraps kerr.CorruptMessage.
func parseHeader(b []byte) (h header, complete bool, err error) {
	if len(b) < posMagic+1 {
		return header{}, false, nil
	}
	h = header{
		base:         wire.Int64(b),
		size:         record.LogOverhead + int64(wire.Int32(b[posSize:])),
		magic:        int8(b[posMagic]),
		maxTimestamp: record.NoTimestamp,
		epoch:        record.NoLeaderEpoch,
	}
	h.last = h.base
	least := int64(record.HeaderSize) // the size of the shortest valid batch of this format
	switch h.magic {
	case 0:
		least = record.LogOverhead + minLegacy0
	case 1:
		least = record.LogOverhead + minLegacy1
	case 2:
	default:
		return h, true, fmt.Errorf("message format %d: %w", h.magic, kerr.CorruptMessage)
	}
	if h.size < least {
		return h, true, fmt.Errorf("the length %d is too small for a batch: %w", h.size-record.LogOverhead, kerr.CorruptMessage)
	}
	needed := legacyHeader
	if h.magic == 2 {
		needed = record.HeaderSize
	}
	if len(b) < needed {
		return h, false, nil
	}
	switch h.magic {
	case 1:
		h.maxTimestamp = wire.Int64(b[posMagic+2:]) // after the magic byte and the attributes
	case 2:
		batch := record.Batch(b)
		h.last = batch.LastOffset()
		h.maxTimestamp = batch.MaxTimestamp()
		h.epoch = batch.LeaderEpoch()
	}
	if h.base < 0 || h.last < h.base {
		return h, true, fmt.Errorf("offsets %d to %d: %w", h.base, h.last, kerr.CorruptMessage)
	}
	return h, true, nil
}

// checkCRC verifies the checksum of a whole batch of any format.
func checkCRC(b []byte) error {
	if record.Batch(b).Magic() >= 2 {
		return record.Batch(b).CheckCRC()
	}
	return record.Message(b).CheckCRC()
}

// splitBatch splits off the first batch of buf, in any format. The error is record.ErrTruncated if buf has only a part of
// it. Other errors wrap kerr.CorruptMessage.
func splitBatch(buf []byte) (h header, b, rest []byte, err error) {
	h, complete, err := parseHeader(buf)
	switch {
	case err != nil:
		return h, nil, nil, err
	case !complete || int64(len(buf)) < h.size:
		return h, nil, nil, record.ErrTruncated
	}
	return h, buf[:h.size:h.size], buf[h.size:], nil
}
