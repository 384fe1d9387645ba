package machine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file reads single records from the batches of a relay partition. A record that was moved is wrapped in a record of a
// control batch, whose value contains the producer's record.
//
// The memory for large or decompressed records is limited, and must be reserved first. The callback named reserve does that: it
// waits until the caller is allowed to hold the given number of bytes. Reservations end with the state machine's current Step.

// message is a producer's record in the relay partition. It is either at its original offset, or was moved.
type message struct {
	record.Record
	encoded      []byte       // the record as in a batch
	location     int64        // the offset at which it is stored now
	sourceOffset int64        // the offset at which the producer appended it
	appendMS     int64        // the time of that append
	dueMS        int64        // when it is due, or 0; set only by intake.moveOutOfLargeBatches, which groups moves by due time
	codec        record.Codec // the codec of the producer's batch
	broken       bool         // see indexedBatch.broken
}

func (m *message) size() int32 { return int32(len(m.encoded)) }

// detachForMove copies the bytes of a small message, so that it no longer refers to its batch. Without the copy, small records
// could keep many large batches in memory. It also clears the decoded fields, so the message can then only be moved.
// A large message stays as it is, because a copy of more than UnreservedBytes would need a reservation of memory.
func (m *message) detachForMove() {
	if len(m.encoded) <= UnreservedBytes {
		m.Record = record.Record{}
		m.encoded = slices.Clone(m.encoded)
	}
}

// indexedBatch is a decompressed batch with an index of its records.
type indexedBatch struct {
	base, end       int64 // the first offset, and the one after the last
	payload         []byte
	starts          []uint32 // where each record starts in payload, followed by the length of payload
	appendMS        int64
	codec           record.Codec
	hasMovedRecords bool // it is a control batch of the relay
	// broken means that the batch cannot be read. payload then has one record, whose value is the bytes of the whole batch.
	// A broker without the relay feature may have accepted such a batch from a producer.
	broken bool
}

// maxOpenBytes limits the decompressed size of a batch. No batch that a leader has accepted reaches this limit.
func maxOpenBytes(b record.Batch) int { return max(256<<20, 2*len(b)) }

// decompress returns the uncompressed records of a batch. It first reserves LargePayload bytes. If
// that is not enough, it reserves more and tries again. ok is false if the records cannot be read.
// err is only ever the error of reserve.
func decompress(b record.Batch, reserve func(bytes int) error) (payload []byte, ok bool, err error) {
	if b.Codec() == record.None {
		return b.Payload(), true, nil
	}
	for _, limit := range []int{LargePayload, maxOpenBytes(b)} {
		if err := reserve(limit); err != nil {
			return nil, false, err
		}
		payload, err := record.Decompress(b.Payload(), b.Codec(), limit)
		if errors.Is(err, record.ErrTooLarge) {
			continue
		}
		readable := err == nil
		return payload, readable, nil
	}
	return nil, false, nil // the records are too large even for maxOpenBytes
}

// open decompresses and indexes a batch. It fails only if reserve does. An unreadable batch is
// returned with the flag broken.
func open(b record.Batch, reserve func(bytes int) error) (*indexedBatch, error) {
	o := &indexedBatch{base: b.BaseOffset(), end: record.EntryEnd(b), appendMS: record.NoTimestamp}
	if b.Magic() != 2 || b.CheckCRC() != nil {
		o.markBroken(b)
		return o, nil
	}
	o.appendMS = b.MaxTimestamp()
	o.codec = b.Codec()
	o.hasMovedRecords = b.IsControl()
	payload, isReadable, err := decompress(b, reserve)
	if err != nil {
		return nil, err
	}
	if !isReadable {
		o.markBroken(b)
		return o, nil
	}
	const minRecordBytes = 7
	count := max(0, min(int(b.Count()), len(payload)/minRecordBytes)) // the count in the header is not trusted
	o.starts = make([]uint32, 0, count+1)
	isWellFormed := o.index(payload)
	hasRecordPerOffset := int64(o.len()) == o.end-o.base
	if !isWellFormed || !hasRecordPerOffset {
		o.markBroken(b)
	}
	return o, nil
}

// markBroken presents the unreadable batch b as one record whose value is the whole batch.
func (o *indexedBatch) markBroken(b record.Batch) {
	wrapper := record.NewBuilder()
	wrapper.Append(0, nil, b)     // with the timestamp 0 and no key
	wrapped, _ := wrapper.Build() // it fails only for compression, or above 2 GiB
	o.index(wrapped.Payload())
	o.codec = record.None
	o.hasMovedRecords = false
	o.broken = true
}

// index sets the payload and finds the start of each record. It returns false if a record is malformed.
func (o *indexedBatch) index(payload []byte) bool {
	o.payload = payload
	o.starts = append(o.starts[:0], 0)
	var r record.Record
	rest := payload
	for len(rest) > 0 {
		var ok bool
		rest, ok = r.Decode(rest)
		if !ok {
			return false
		}
		o.starts = append(o.starts, uint32(len(payload)-len(rest)))
	}
	return true
}

func (o *indexedBatch) len() int { return len(o.starts) - 1 }

// readMessage reads the record at an offset into m. In a batch of moves, the producer's record is inside that record's value.
func (o *indexedBatch) readMessage(offset int64, m *message) error {
	i := offset - o.base
	// A broken batch is presented as one record, at its base offset. The caller can know of any other offset only from an earlier
	// read, when the batch was intact. So the batch has been damaged since.
	if o.broken && i != 0 {
		return errDamaged(o.base)
	}
	m.encoded = o.payload[o.starts[i]:o.starts[i+1]]
	m.location = offset
	m.sourceOffset = offset
	m.appendMS = o.appendMS
	m.dueMS = 0
	m.codec = o.codec
	m.broken = o.broken
	m.Decode(m.encoded) // index has checked it
	if !o.hasMovedRecords {
		return nil
	}
	// So far m is the move, which wraps the producer's record. Overwrite m with that record, its original offset and its append time.
	if ok := parseMove(m.Value, m); !ok {
		return fmt.Errorf("the move at offset %d: %w", offset, state.ErrMalformed)
	}
	return nil
}

func errDamaged(offset int64) error {
	return fmt.Errorf("the batch at offset %d is damaged, and has pending records", offset)
}
