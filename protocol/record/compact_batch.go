package record

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file removes records from a batch of format 2: filter selects the records, and appendFiltered writes the new batch.

// filterResult describes the records that filter has selected.
type filterResult struct {
	bytes        []byte // the records that stay
	count        int32
	whole        bool // all records stay
	tombstones   bool // a record that stays is a tombstone
	maxTimestamp int64
}

// filter selects the records of a batch that stay. It copies nothing until it finds the first record
// to remove.
func (c *Compactor) filter(b Batch, payload []byte, keep func(Outline) bool) (filterResult, error) {
	s := filterResult{whole: true, maxTimestamp: NoTimestamp}
	c.kept = c.kept[:0]
	w := walker{rest: payload, left: b.Count()}
	copyFrom := 0 // the position in payload of the first record that stays and is not copied yet
	var r Record
	for {
		at := len(payload) - len(w.rest)
		if !w.next(&r) {
			break
		}
		end := len(payload) - len(w.rest)
		if !keep(outline(b, &r)) {
			c.kept = append(c.kept, payload[copyFrom:at]...)
			copyFrom = end
			s.whole = false
			continue
		}
		s.count++
		s.tombstones = s.tombstones || r.Value == nil
		s.maxTimestamp = max(s.maxTimestamp, b.Timestamp(r))
	}
	if err := w.err(); err != nil {
		return filterResult{}, err
	}
	s.bytes = payload
	if !s.whole {
		c.kept = append(c.kept, payload[copyFrom:]...)
		s.bytes = c.kept
	}
	return s, nil
}

// appendFiltered appends b with only the records of s. It gives the batch a delete horizon if it needs one.
func (c *Compactor) appendFiltered(dst []byte, b Batch, s filterResult, horizon Horizon) ([]byte, Retained, error) {
	if s.count == 0 {
		return dst, Retained{}, nil
	}
	needsHorizon := !b.HasDeleteHorizon() && (s.tombstones || horizon.Marker)
	if s.whole && !needsHorizon {
		return append(dst, b...), Retained{Records: int(s.count), Whole: true}, nil
	}
	if needsHorizon {
		// A batch stores its horizon in place of its base timestamp. The records' timestamps are deltas from that field,
		// so they must be written again.
		s.bytes = c.shift(b, s, horizon.MS)
	}
	out, err := rebuild(dst, b, s, needsHorizon, horizon.MS)
	return out, Retained{Records: int(s.count)}, err
}

// shift rewrites the records that stay, with timestamp deltas from base.
func (c *Compactor) shift(b Batch, s filterResult, base int64) []byte {
	c.shifted = c.shifted[:0]
	w := walker{rest: s.bytes, left: s.count}
	var r Record
	for w.next(&r) {
		c.shifted = appendRecord(c.shifted, b.Timestamp(r)-base, r.OffsetDelta, r.Key, r.Value, r.HeaderCount, r.headers)
	}
	return c.shifted
}

// appendRecord appends one record. headers has the encoded headers without their number.
func appendRecord(dst []byte, timestampDelta int64, offsetDelta int32, key, value []byte, headerCount int32, headers []byte) []byte {
	const attributesSize = 1
	size := attributesSize + wire.VarintSize(timestampDelta) + wire.VarintSize(int64(offsetDelta)) +
		nullableSize(key) + nullableSize(value) + wire.VarintSize(int64(headerCount)) + len(headers)
	dst = wire.AppendVarint(dst, int64(size))
	dst = append(dst, 0) // attributes
	dst = wire.AppendVarint(dst, timestampDelta)
	dst = wire.AppendVarint(dst, int64(offsetDelta))
	dst = appendNullable(dst, key)
	dst = appendNullable(dst, value)
	dst = wire.AppendVarint(dst, int64(headerCount))
	return append(dst, headers...)
}

// rebuild appends a batch with b's header and the records of s. It corrects the fields of the header that depend on the records.
func rebuild(dst []byte, b Batch, s filterResult, setHorizon bool, horizonMS int64) ([]byte, error) {
	start := len(dst)
	out := append(dst, b[:HeaderSize]...)
	out, err := Compress(out, s.bytes, b.Codec(), DefaultLevel)
	if err != nil {
		return dst, err
	}
	size := len(out) - start
	if int64(size-LogOverhead) > math.MaxInt32 {
		return dst, fmt.Errorf("batch of %d bytes after compaction: %w", size, kerr.MessageTooLarge)
	}
	n := Batch(out[start:])
	wire.PutInt32(n[posLength:], int32(size-LogOverhead))
	wire.PutInt32(n[posCount:], s.count)
	wire.PutInt64(n[posMaxTimestamp:], s.maxTimestamp)
	if setHorizon {
		wire.PutInt16(n[posAttributes:], n.Attributes()|attrDeleteHorizon)
		wire.PutInt64(n[posBaseTimestamp:], horizonMS)
	}
	n.updateCRC()
	return out, nil
}
