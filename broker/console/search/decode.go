package search

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// maxDecompressed returns the size up to which a batch is decompressed: 32 MiB, or twice its own size. All
// readers of the process share that memory, see [record.Batch.Records].
func maxDecompressed(b record.Batch) int { return record.MaxDecompressed(int32(len(b))) }

// raw is a record before it is copied. Its slices are valid only while the visitor runs.
type raw struct {
	Message
	key, value []byte
	record     record.Record // has the headers; empty in the formats before 0.11

	decoder                  Decoder // may be nil
	decodedKey, decodedValue part
}

// message copies what a message needs.
func (r *raw) message(c *Cut) Message {
	m := r.Message
	m.Key, m.Value = c.Key.decodedContent(r.key, &r.decodedKey, r.decoder), c.Value.decodedContent(r.value, &r.decodedValue, r.decoder)
	skip := c.FirstHeader
	for h := range r.record.Headers() {
		if skip > 0 {
			skip--
			continue
		}
		if len(m.Headers) == c.Headers {
			break
		}
		each := Range{Length: c.HeaderBytes}
		m.Headers = append(m.Headers, Header{each.content(h.Key), each.content(h.Value)})
	}
	m.MoreHeaders = int(r.record.HeaderCount) - len(m.Headers)
	return m
}

// walk calls visit for the records of a chunk with offsets from from up to, and without, to. A batch that
// cannot be read is visited like one record, with the reason. walk ends early if visit returns false. It
// returns the offset after the last record that it visited or skipped.
func (c *chunk) walk(from, to int64, visit func(*raw) bool) (next int64, err error) {
	next = from
	removed := int64(0)          // offsets without a record since the last one
	aborting := map[int64]bool{} // producers in transactions that will be aborted
	rest, aborted := c.batches, c.aborted
	for next < to {
		var b record.Batch
		b, rest, err = record.NextEntry(rest)
		if errors.Is(err, record.ErrTruncated) {
			return next, nil
		}
		if err != nil {
			return next, fmt.Errorf("after offset %d: %w", next-1, err)
		}
		end := record.EntryEnd(b)
		c.used += int64(len(b))
		if end <= next {
			continue
		}
		r := raw{decoder: c.decoder}
		r.Codec, r.ProducerID = b.Codec(), record.NoProducerID
		stopped := false
		// each visits a record and keeps count of offsets that have none.
		each := func(offset int64) bool {
			if offset < next {
				return true
			}
			if offset >= to {
				return false
			}
			r.Offset, r.Removed = offset, removed+offset-next
			r.decodedKey, r.decodedValue = part{isKey: true}, part{}
			next, removed = offset+1, 0
			stopped = !visit(&r)
			return !stopped
		}
		if b.Magic() < 2 {
			m := record.Message(b)
			r.Codec, r.TimeType = m.Codec(), m.TimestampType()
			for one, failed := range c.messageRecords(m) {
				if err = failed; err != nil {
					break
				}
				r.Time, r.key, r.value = one.Timestamp, one.Key, one.Value
				if !each(one.Offset) {
					break
				}
			}
		} else {
			for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() {
				aborting[aborted[0].ProducerID] = true
				aborted = aborted[1:]
			}
			if b.IsControl() {
				if m, ok, _ := record.ParseMarker(b); ok && m.Type == record.ControlAbort {
					delete(aborting, b.ProducerID())
				}
				removed += max(b.BaseOffset()-next, 0)
				next = end
				continue
			}
			r.TimeType, r.ProducerID, r.Transaction = b.TimestampType(), b.ProducerID(), NoTransaction
			switch {
			case !b.IsTransactional():
			case !c.decided:
				r.Transaction = Undecided
			case aborting[b.ProducerID()]:
				r.Transaction = Aborted
			default:
				r.Transaction = Committed
			}
			for one, failed := range c.records(b) {
				if err = failed; err != nil {
					break
				}
				r.record, r.key, r.value, r.Time = one, one.Key, one.Value, b.Timestamp(one)
				if !each(b.Offset(one)) {
					break
				}
			}
		}
		if err != nil {
			if !errors.Is(err, record.ErrTooLarge) && !errors.Is(err, kerr.CorruptMessage) && !errors.Is(err, kerr.InvalidRecord) {
				return next, err
			}
			if errors.Is(err, record.ErrTooLarge) {
				err = fmt.Errorf("it decompresses to more than %d MiB, which is the console's limit; read it with gracchus consume", maxDecompressed(b)>>20)
			}
			if next < end {
				r = raw{Message: Message{Codec: r.Codec, Time: -1, ProducerID: r.ProducerID, Unreadable: err}}
				each(max(next, b.BaseOffset()))
				next = min(end, to) // skip the rest of the batch
			}
			err = nil
		}
		if stopped {
			return next, nil
		}
		if end = min(end, to); end > next { // compaction removed the last records of the batch
			removed += end - next
			next = end
		}
	}
	return next, nil
}
