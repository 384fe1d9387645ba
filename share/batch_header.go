package share

import "github.com/gracchus-mq/gracchus/protocol/record"

// batch is what the header of a batch says. A message of format 0 or 1 counts as a batch.
type batch struct {
	first, last  int64
	records      int64 // the number of records, which compaction may have lowered; 0 if the header does not say
	pos, size    int   // in bytes; pos counts from the start of the part of the log that the batchScanner has opened
	producerID   int64
	maxTimestamp int64
	crc          uint32

	old           bool // a message of format 0 or 1
	compressed    bool
	transactional bool
	empty         bool // a control batch, or a batch that compaction has emptied
	oneTimestamp  bool // all its records have maxTimestamp
}

func (b *batch) endPos() int { return b.pos + b.size }

// offsets returns the number of offsets, with or without a record.
func (b *batch) offsets() int64 { return b.last - b.first + 1 }

// mayHaveGaps reports whether some offsets of the batch may lack a record. Only decoding the batch shows which.
func (b *batch) mayHaveGaps() bool { return b.records != b.offsets() }

// minMessage is the size of the smallest message of format 0.
const minMessage = 26

// parseBatch reads a batch's header. ok is false if the header is damaged. offset is the offset that the caller has searched
// for. It serves as the first offset of a compressed old message, whose header has only the last one.
func parseBatch(head record.Batch, offset int64) (b batch, ok bool) {
	switch {
	case len(head) < minMessage: // too short for any format
		return batch{}, false
	case head.Magic() < 2:
		return parseMessage(head, offset)
	case len(head) < record.HeaderSize: // too short for format 2
		return batch{}, false
	}
	b = batch{
		first:         head.BaseOffset(),
		last:          head.LastOffset(),
		records:       int64(head.Count()),
		size:          head.Size(),
		producerID:    head.ProducerID(),
		maxTimestamp:  head.MaxTimestamp(),
		crc:           head.CRC(),
		compressed:    head.Codec() != record.None,
		transactional: head.IsTransactional(),
		empty:         head.IsControl() || head.Count() == 0,
		oneTimestamp:  head.Count() == 1 || head.TimestampType() == record.LogAppendTime,
	}
	return b, b.size >= record.HeaderSize && b.last >= b.first
}

// parseMessage is parseBatch for a message of format 0 or 1.
func parseMessage(head record.Batch, offset int64) (b batch, ok bool) {
	m := record.Message(head)
	b = batch{
		last:         m.Offset(),
		size:         head.Size(),
		maxTimestamp: m.Timestamp(),
		old:          true,
		compressed:   m.Codec() != record.None,
	}
	if b.compressed { // a compressed message has only its last offset in the header
		b.first = offset
	} else {
		b.first = b.last
		b.records = 1
		b.oneTimestamp = true
	}
	return b, b.size >= minMessage
}
