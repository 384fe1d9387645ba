package record

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file has the operations on batches that log compaction needs. Compactor.Outlines lists the records of a batch, and
// Compactor.Retain copies a batch without some of its records.

// Outline has the parts of a record that compaction needs.
type Outline struct {
	Offset   int64
	Key      []byte // nil if absent; points into the batch or its decompressed records
	HasValue bool   // false for a tombstone
}

// Compactor reads entries one by one and removes records from them. It reuses its buffers. The zero value is ready for use. It
// is not safe for concurrent use.
type Compactor struct {
	payload []byte // the decompressed records of a batch
	kept    []byte // the records that stay, uncompressed
	shifted []byte // the same records with new timestamp deltas
}

// Outlines calls visit for each record of an entry until visit returns false. maxDecompressed limits the decompressed size of the
// entry. The errors are those of Batch.Records and Message.Records. visit must not read another entry or wait for anything, because
// the Compactor may meanwhile hold one of the slots that limit decompression in the whole process.
func (c *Compactor) Outlines(entry Batch, maxDecompressed int, visit func(Outline) bool) error {
	if entry.Magic() < 2 {
		return c.messageOutlines(Message(entry), maxDecompressed, visit)
	}
	return c.open(entry, maxDecompressed, func(payload []byte) error {
		w := walker{rest: payload, left: entry.Count()}
		var r Record
		for w.next(&r) {
			if !visit(outline(entry, &r)) {
				return nil
			}
		}
		return w.err()
	})
}

func outline(b Batch, r *Record) Outline {
	return Outline{Offset: b.Offset(*r), Key: r.Key, HasValue: r.Value != nil}
}

// open passes the uncompressed records of a batch to the function use. They are valid only during that call. Even an uncompressed
// batch waits for one of the slots that limit decompression, because compaction reads many batches in a row, and must leave a
// processor free for produce and fetch requests.
func (c *Compactor) open(b Batch, limit int, use func(payload []byte) error) error {
	var err error
	if codec := b.Codec(); codec == None {
		err = withProcessor(b.Payload(), use)
	} else {
		err = openPayload(&c.payload, b.Payload(), codec, limit, use)
	}
	if err != nil {
		return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
	}
	return nil
}

// Horizon tells Retain about the delete horizon. A batch that already has a horizon keeps it.
type Horizon struct {
	MS     int64 // ms since 1970, for a batch that needs a horizon and has none
	Marker bool  // the batch is a transaction marker that needs a horizon; Retain detects tombstones itself
}

// Retained is the result of Retain.
type Retained struct {
	Records int  // number of records that stay
	Whole   bool // the entry did not change
}

// Retain appends an entry to dst with only those records for which keep returns true. If there are
// none, it appends nothing.
//
// The remaining records keep their offsets, sequence numbers, timestamps and headers. The batch
// keeps its leader epoch, last offset and codec. Its maximum timestamp becomes that of the
// remaining records. An entry that loses no record and gets no horizon is copied byte for byte.
//
// maxDecompressed and the errors are as in Outlines, and keep has the same restrictions as visit there.
func (c *Compactor) Retain(
	dst []byte, entry Batch, maxDecompressed int, horizon Horizon, keep func(Outline) bool,
) ([]byte, Retained, error) {
	defer c.dropLargeBuffers()
	if entry.Magic() < 2 {
		return c.retainMessages(dst, Message(entry), maxDecompressed, keep)
	}
	var out []byte
	var kept Retained
	err := c.open(entry, maxDecompressed, func(payload []byte) error {
		s, err := c.filter(entry, payload, keep)
		if err != nil {
			return err
		}
		out, kept, err = c.appendFiltered(dst, entry, s, horizon)
		return err
	})
	if err != nil {
		return dst, Retained{}, err
	}
	return out, kept, nil
}

// dropLargeBuffers frees the copies of a large payload. The process's memory limit for decompressed payloads covers a payload only
// during c.open. Copies that outlived Retain would escape that limit.
func (c *Compactor) dropLargeBuffers() {
	if cap(c.kept) > maxScratch || cap(c.shifted) > maxScratch {
		c.kept = nil
		c.shifted = nil
	}
}

// AppendEmpty appends a batch of format 2 without its records. It keeps offsets, sequence numbers,
// epochs and maximum timestamp. Compaction leaves such a batch where dropping the whole batch would lose a
// producer's state, or the end offset of the log.
func AppendEmpty(dst []byte, b Batch) []byte {
	dst = append(dst, b[:HeaderSize]...)
	e := Batch(dst[len(dst)-HeaderSize:])
	wire.PutInt32(e[posLength:], HeaderSize-LogOverhead)
	wire.PutInt16(e[posAttributes:], e.Attributes()&^(attrCodec|attrDeleteHorizon))
	wire.PutInt64(e[posBaseTimestamp:], NoTimestamp)
	wire.PutInt32(e[posCount:], 0)
	e.updateCRC()
	return dst
}

// AppendFiller is like AppendEmpty, for a batch of which only the offsets still matter. It also
// removes producer and transaction.
func AppendFiller(dst []byte, b Batch) []byte {
	dst = AppendEmpty(dst, b)
	e := Batch(dst[len(dst)-HeaderSize:])
	wire.PutInt16(e[posAttributes:], e.Attributes()&^(attrTransactional|attrControl))
	e.putProducer(NoProducerID, NoProducerEpoch, NoSequence)
	e.updateCRC()
	return dst
}

// DeleteHorizon returns the time in ms since 1970 from which on compaction may drop the batch's
// tombstones and markers. ok is false if the batch has no horizon.
func (b Batch) DeleteHorizon() (ms int64, ok bool) {
	return b.BaseTimestamp(), b.HasDeleteHorizon()
}
