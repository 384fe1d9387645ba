package record

import (
	"fmt"
	"iter"
	"math"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Decoded has the uncompressed records of an entry, and finds them by offset. After Decode, it is safe for concurrent use.
type Decoded struct {
	header  [HeaderSize]byte // only set for a batch
	isBatch bool
	base    int64      // the offset from which the deltas count
	payload []byte     // the records, uncompressed and in format 2
	inEntry bool       // payload points into the entry, and not into a buffer that Decoded owns
	index   []position // sparse: not every record has a position
	count   int32
}

// position says where a record begins in the payload.
type position struct{ offsetDelta, at int32 }

// indexInterval is the minimum number of bytes between two positions. It keeps the index much
// smaller than the payload.
const indexInterval = 96

// Stamped is the key of a record, with its offset and its timestamp.
type Stamped struct {
	Offset, Timestamp int64
	Key               []byte // nil if absent
}

// Decode verifies the checksum of an entry, and reads its records. If the entry is an uncompressed
// batch, d keeps a reference to it. d reuses the memory of the entry that it decoded before. The
// errors are those of CheckCRC and Records.
func (d *Decoded) Decode(entry Batch, maxDecompressed int) error {
	var buffer []byte
	if !d.inEntry { // only d's own buffer may be reused
		buffer = d.payload[:0]
	}
	*d = Decoded{payload: buffer, isBatch: entry.Magic() >= 2, index: d.index[:0]}
	if !d.isBatch {
		return d.decodeMessage(Message(entry), maxDecompressed)
	}
	if err := entry.CheckCRC(); err != nil {
		return err
	}
	copy(d.header[:], entry)
	d.base = entry.BaseOffset()
	if entry.Codec() == None {
		d.payload = entry.Payload()
		d.inEntry = true
	} else if err := d.decompress(entry, min(maxDecompressed, math.MaxInt32)); err != nil { // the index has int32 positions
		return err
	}
	return d.buildIndex(entry.Count(), entry.LastOffsetDelta())
}

func (d *Decoded) decompress(b Batch, limit int) error {
	codec := b.Codec()
	if codec == Snappy {
		codec = lenientSnappy // also accepts S2, an extension of Snappy, which a batch that is already stored may use
	}
	return openPayload(&d.payload, b.Payload(), codec, limit, func(payload []byte) error {
		// openPayload has decompressed a small payload straight into d.payload. A large payload is in a pooled buffer instead,
		// and d.payload is still empty. The pooled buffer is reused after this callback, so its bytes must be copied.
		isInPooledBuffer := len(d.payload) == 0
		if isInPooledBuffer {
			d.payload = append(d.payload, payload...)
		}
		return nil
	})
}

// RefersToEntry reports whether d uses the bytes of the entry.
func (d *Decoded) RefersToEntry() bool { return d.inEntry }

// decodeMessage stores the keys and timestamps of a message as records of format 2. A compressed message wraps several
// messages, and has the offset of the last one. The records get no values, and have the whole timestamp in place of a delta.
func (d *Decoded) decodeMessage(m Message, maxDecompressed int) error {
	if err := m.CheckCRC(); err != nil {
		return err
	}
	count := int32(0)
	for r, err := range m.Records(maxDecompressed) {
		if err != nil {
			return err
		}
		if count == 0 {
			d.base = r.Offset
		}
		if r.Offset < d.base || r.Offset > m.Offset() || r.Offset-d.base > math.MaxInt32 {
			return fmt.Errorf("message at offset %d has one with offset %d: %w", m.Offset(), r.Offset, kerr.InvalidRecord)
		}
		d.payload = appendRecord(d.payload, r.Timestamp, int32(r.Offset-d.base), r.Key, nil, 0, nil) // no value, no headers
		count++
	}
	return d.buildIndex(count, math.MaxInt32) // the loop has already checked the upper limit of the offsets
}

// buildIndex fills d.index. It checks that the payload has count records, whose offset deltas ascend to at most lastDelta.
func (d *Decoded) buildIndex(count, lastDelta int32) error {
	d.count = count
	w := walker{rest: d.payload, left: count}
	var r Record
	previous := int32(-1)
	at := 0 // where r begins
	for w.next(&r) {
		if r.OffsetDelta <= previous || r.OffsetDelta > lastDelta {
			return fmt.Errorf("the offsets of the records from %d on are out of order: %w", d.base, kerr.InvalidRecord)
		}
		previous = r.OffsetDelta
		isFirst := at == 0
		if isFirst || at-int(d.index[len(d.index)-1].at) >= indexInterval {
			d.index = append(d.index, position{r.OffsetDelta, int32(at)})
		}
		at = len(d.payload) - len(w.rest)
	}
	return w.err()
}

// Len returns the number of records.
func (d *Decoded) Len() int { return int(d.count) }

// Bytes returns the memory of the records and the index.
func (d *Decoded) Bytes() int {
	const positionBytes = 8
	return cap(d.payload) + positionBytes*cap(d.index)
}

// seek returns the payload from the first record at or after an offset. It finds the last position of the index that is not
// after the offset, and reads on from there.
func (d *Decoded) seek(offset int64) []byte {
	i := sort.Search(len(d.index), func(i int) bool { return d.base+int64(d.index[i].offsetDelta) > offset })
	if i == 0 {
		return d.payload
	}
	rest := d.payload[d.index[i-1].at:]
	if d.base+int64(d.index[i-1].offsetDelta) == offset {
		return rest
	}
	for len(rest) > 0 {
		var r Record
		next, _ := r.Decode(rest)
		if d.base+int64(r.OffsetDelta) >= offset {
			break
		}
		rest = next
	}
	return rest
}

// From iterates over the records from an offset on.
func (d *Decoded) From(offset int64) iter.Seq[Stamped] {
	return func(yield func(Stamped) bool) {
		var r Record
		for rest := d.seek(offset); len(rest) > 0; {
			rest, _ = r.Decode(rest)
			// For a message of format 0 or 1, TimestampDelta holds the whole timestamp.
			s := Stamped{Offset: d.base + int64(r.OffsetDelta), Timestamp: r.TimestampDelta, Key: r.Key}
			if d.isBatch {
				s.Timestamp = Batch(d.header[:]).Timestamp(r)
			}
			if !yield(s) {
				return
			}
		}
	}
}

// Encoded returns the uncompressed bytes of the records whose offsets are from first to last,
// inclusive.
func (d *Decoded) Encoded(first, last int64) []byte {
	from := d.seek(first)
	after := d.seek(last + 1) // both slices reach to the end of the payload
	return from[:len(from)-len(after)]
}

// AppendTrimmed appends the batch to dst with only the given records, which are results of d.Encoded, concatenated in order. The
// batch's header gets the count and the maximum timestamp of these records, and keeps its offsets. The batch keeps its codec if
// compress is true, and is otherwise uncompressed. The entry must have format 2.
func (d *Decoded) AppendTrimmed(dst, records []byte, compress bool) ([]byte, error) {
	header := d.header
	b := Batch(header[:])
	if !compress {
		b[posAttributes+1] &^= attrCodec // clears the codec, which is in the low byte of the attributes
	}
	kept := filterResult{bytes: records, maxTimestamp: NoTimestamp}
	for rest := records; len(rest) > 0; {
		var r Record
		rest, _ = r.Decode(rest)
		kept.count++
		kept.maxTimestamp = max(kept.maxTimestamp, b.Timestamp(r))
	}
	const setDeleteHorizon, horizonMS = false, 0 // only compaction sets a delete horizon
	return rebuild(dst, b, kept, setDeleteHorizon, horizonMS)
}
