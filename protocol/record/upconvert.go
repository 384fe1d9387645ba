package record

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file converts the message sets of old producers. The type Batch stands here for an entry of any format, because all
// formats begin with an offset and a length, and have their magic at the same position.

// checkSet checks the message set of a Produce request of version 0 to 2, and converts it into one
// batch. As in Kafka 3, the log therefore gets only batches of the current format. Such a request is also
// allowed to carry a batch in place of a message set. The result is nil if there is no whole entry.
//
// Like Kafka, it checks the size and checksum of every entry before it looks at any record.
func (r *LeaderRules) checkSet(records []byte) (Batch, error) {
	set, err := r.checkEntries(records)
	switch {
	case err != nil:
		return nil, err
	case set.entries == 0:
		return nil, nil
	case set.entries > 1 && (set.first.Magic() == 2 || set.codec != None): // a batch or a wrapper must be the only entry
		return nil, fmt.Errorf("%d batches or compressed messages for a partition instead of one: %w", set.entries, kerr.InvalidRecord)
	case set.first.Magic() < 2:
		return r.convertSet(records, set.first.Magic(), set.codec)
	}
	// The set is one batch of format 2, which needs no conversion.
	if err := r.checkHeader(set.first); err != nil {
		return nil, err
	}
	return r.checkRecords(set.first)
}

// setSummary describes the whole entries of a message set.
type setSummary struct {
	entries int
	first   Batch
	codec   Codec // of the last compressed entry, or None
}

// checkEntries calls checkEntry for each whole entry.
func (r *LeaderRules) checkEntries(records []byte) (set setSummary, _ error) {
	for {
		b, rest, err := nextEntry(records)
		if err != nil || b == nil {
			return set, err
		}
		codec, err := r.checkEntry(b)
		if err != nil {
			return set, err
		}
		if codec != None {
			set.codec = codec
		}
		if set.entries == 0 {
			set.first = b
		}
		set.entries++
		records = rest
	}
}

// nextEntry splits the first entry off a message set. b is nil if no whole entry is left. Unlike the exported NextEntry, it
// returns no error then, because a message set is allowed to end with a part of an entry.
func nextEntry(set []byte) (b Batch, rest []byte, err error) {
	b, rest, err = NextEntry(set)
	if errors.Is(err, ErrTruncated) {
		return nil, nil, nil
	}
	return b, rest, err
}

// checkEntry checks the size, the checksum and the codec of an entry of any format. It returns the codec.
func (r *LeaderRules) checkEntry(b Batch) (Codec, error) {
	if b.Magic() == 2 {
		return b.Codec(), r.checkBytes(b)
	}
	if err := r.checkSize(b); err != nil {
		return None, err
	}
	m := Message(b)
	if err := m.CheckCRC(); err != nil {
		return None, err
	}
	if m.Codec() > Zstd {
		return None, fmt.Errorf("%v: %w", m.Codec(), kerr.UnsupportedCompressionType)
	}
	return m.Codec(), nil
}

// convertSet builds a batch from the records of a message set. magic is the format that all entries
// must have, and codec is the codec of the set.
func (r *LeaderRules) convertSet(set []byte, magic int8, codec Codec) (Batch, error) {
	if r.TargetCodec != CompressionProducer {
		codec = r.TargetCodec // the topic's compression.type overrides the producer's codec
	}
	builder := NewBuilder().SetCodec(codec, r.TargetLevel)
	if r.TimestampType == LogAppendTime {
		builder.SetLogAppendTime(r.NowMS)
	}
	for {
		b, rest, err := nextEntry(set)
		if err != nil {
			return nil, err
		}
		if b == nil {
			break
		}
		if b.Magic() != magic {
			return nil, fmt.Errorf("message format %d in a set that begins with format %d: %w", b.Magic(), magic, kerr.InvalidRecord)
		}
		m := Message(b)
		if m.Codec() != None {
			return r.convertWrapper(builder, m) // a wrapper is the only entry of its set
		}
		err = r.openMessage(m, func(w *messageWalker) error { return r.convertRecords(builder, m, w) })
		if err != nil {
			return nil, err
		}
		set = rest
	}
	return r.finishBatch(builder)
}

// convertWrapper builds a batch from the records of a wrapper. It finishes the batch inside the callback of openMessage, while a
// large payload still holds its share of the limited memory for decompression. That share thus covers the new batch too.
func (r *LeaderRules) convertWrapper(builder *Builder, m Message) (Batch, error) {
	var built Batch
	err := r.openMessage(m, func(w *messageWalker) error {
		err := r.convertRecords(builder, m, w)
		if err == nil {
			built, err = r.finishBatch(builder)
		}
		return err
	})
	return built, err
}

// finishBatch builds the batch, and checks its size.
func (r *LeaderRules) finishBatch(builder *Builder) (Batch, error) {
	built, err := builder.Build()
	if err != nil {
		return nil, err
	}
	return built, r.checkSize(built)
}

// openMessage calls use with a walker over the one record of a message, or over the records inside of a wrapper.
func (r *LeaderRules) openMessage(m Message, use func(*messageWalker) error) error {
	buf := getScratch()
	defer putScratch(buf)
	// Allow only half of the usual decompressed size, because the new batch takes as much memory again.
	err := m.open(buf, r.maxDecompressed()/2, use)
	if errors.Is(err, ErrTooLarge) {
		err = fmt.Errorf("%w: %w", kerr.MessageTooLarge, err)
	}
	return err
}

// convertRecords checks the records of m, which w yields, and appends them to the builder. Faults of single records are
// collected, so that the producer learns of several at once.
func (r *LeaderRules) convertRecords(to *Builder, m Message, w *messageWalker) error {
	var errs errorList
	for i := int32(0); ; i++ {
		rec, more, err := w.next()
		if err != nil {
			return err
		}
		if !more {
			return errs.err()
		}
		if w.wrapper != nil { // checkEntry has seen only the wrapper, not the messages inside
			if inner := rec.message.Magic(); inner != m.Magic() {
				errs.addMagicMismatch(i, inner, m.Magic(), r)
				continue
			}
			if err := rec.message.CheckCRC(); err != nil {
				return err
			}
		}
		if r.limitsRecords(m.Codec()) { // the limit for single records applies only to compressed ones
			if err := r.checkRecordSize(len(rec.message) - LogOverhead); err != nil {
				return err
			}
		}
		r.addRecordError(&errs, i, rec.Key, rec.Timestamp, rec.Offset, m.TimestampType())
		if rec.Timestamp < NoTimestamp { // −1 is the only negative value that is allowed
			return fmt.Errorf("timestamp %d: %w", rec.Timestamp, kerr.InvalidTimestamp)
		}
		if errs.total == 0 { // otherwise the batch is refused anyway
			to.Append(rec.Timestamp, rec.Key, rec.Value)
		}
	}
}
