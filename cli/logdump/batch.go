package logdump

import (
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file examines the content of one batch. On the way, it notes in s.chain what the checks of the whole log need: the open
// transactions, and the signs of compaction.

// examineBatch shows a batch, and shows and checks its records. The records of a damaged batch are shown as far as they can be read.
func (s *segment) examineBatch(h header, intact bool) {
	s.Totals.Batches++
	if s.Detail >= Batches && s.isSelected(h.base, h.last) {
		s.showBatch(h, intact)
	}
	err := s.examineContent(h)
	switch {
	case err == nil:
	case !intact: // the caller has reported the damage already
	case errors.Is(err, record.ErrTooLarge):
		s.reportUnexamined(h.position, "the batch at offset %d has the right checksum, but its records take more than %d bytes; "+
			"raise --max-batch-bytes", h.base, s.MaxBatch)
	default:
		s.reportDamage(s.reader, h.position, h.size, "the checksum is right, but the records are not: %v", err)
	}
}

// isSelected reports whether the offsets from first to last overlap those that the user wants to see.
func (s *segment) isSelected(first, last int64) bool { return last >= s.From && first <= s.To }

func (s *segment) showBatch(h header, intact bool) {
	b := record.Batch(s.reader.read(h.position, record.HeaderSize))
	if b == nil {
		return
	}
	fields := []Field{
		{"offset", h.base},
		{"lastOffset", h.last},
		{"position", h.position},
		{"bytes", h.size},
		{"intact", intact},
		{"maxTimestamp", timeText(h.maxTimestamp)},
	}
	if h.magic < 2 {
		s.show(Batches, "batch", append(fields, Field{"format", h.magic}, Field{"compression", record.Message(b).Codec().String()})...)
		return
	}
	fields = append(fields, Field{"records", b.Count()}, Field{"compression", b.Codec().String()}, Field{"leaderEpoch", b.LeaderEpoch()})
	if b.TimestampType() == record.LogAppendTime {
		fields = append(fields, Field{"logAppendTime", true})
	}
	if ms, ok := b.DeleteHorizon(); ok {
		fields = append(fields, Field{"deleteHorizon", timeText(ms)})
	}
	if b.HasProducerID() {
		fields = append(fields, Field{"producerId", b.ProducerID()}, Field{"producerEpoch", b.ProducerEpoch()},
			Field{"sequence", b.BaseSequence()}, Field{"transactional", b.IsTransactional()})
	}
	if b.IsGap() {
		fields = append(fields, Field{"lostOffsets", true})
	}
	if b.IsControl() {
		fields = append(fields, Field{"control", true})
	}
	s.show(Batches, "batch", fields...)
}

// examineContent reads a batch, and examines its records.
func (s *segment) examineContent(h header) error {
	if h.size > int64(s.MaxBatch) {
		return record.ErrTooLarge
	}
	b := s.reader.read(h.position, h.size)
	switch {
	case b == nil:
		return nil // s.reader keeps the error of the disk, which is reported at the end of the file
	case h.magic == 2:
		return s.examineRecords(b, h.position)
	default:
		return s.examineMessages(b)
	}
}

// examineRecords shows and checks the records of a batch of format 2. It returns the first thing that is wrong with them.
func (s *segment) examineRecords(b record.Batch, position int64) (firstErr error) {
	if b.IsControl() {
		m, isMarker, err := record.ParseMarker(b)
		if isMarker {
			s.examineMarker(b, m, position)
			return nil
		}
		firstErr = err // nil for a valid control batch of another kind; its records are shown below
	}
	if b.Count() <= b.LastOffsetDelta() && !b.IsGap() { // the batch has fewer records than offsets, so compaction has removed some
		s.chain.compactedUpTo = b.NextOffset()
	}
	if b.IsTransactional() && !b.IsControl() && b.Count() > 0 {
		s.addToTransaction(b)
	}
	previous := int32(-1)
	for r, err := range b.Records(s.MaxBatch) {
		if err != nil {
			return err
		}
		if firstErr == nil && (r.OffsetDelta <= previous || r.OffsetDelta > b.LastOffsetDelta()) {
			firstErr = fmt.Errorf("a record has offset %d, which is out of order", b.Offset(r))
		}
		previous = r.OffsetDelta
		var headers Headers
		if r.HeaderCount > 0 {
			headers = Headers(r.Headers())
		}
		recordErr := s.examineRecord(b.Offset(r), b.Timestamp(r), r.Key, r.Value, headers, !b.IsControl())
		if firstErr == nil {
			firstErr = recordErr
		}
	}
	return firstErr
}

// examineMessages is like examineRecords, for the formats 0 and 1.
func (s *segment) examineMessages(m record.Message) (firstErr error) {
	for r, err := range m.Records(s.MaxBatch) {
		if err != nil {
			return err
		}
		// These formats have no headers and no control records.
		var noHeaders Headers
		const isData = true
		recordErr := s.examineRecord(r.Offset, r.Timestamp, r.Key, r.Value, noHeaders, isData)
		if firstErr == nil {
			firstErr = recordErr
		}
	}
	return firstErr
}

// Headers are the headers of a record.
type Headers iter.Seq[record.Header]

// maxDecodedBytes is the largest value of an internal topic's record that is decoded, because decoding takes many times as much memory.
const maxDecodedBytes = 4 << 20

// examineRecord shows a record. If a record of an internal topic cannot be decoded, it shows the bytes and returns the error.
// isData is false for a control record.
func (s *segment) examineRecord(offset, timestamp int64, key, value []byte, headers Headers, isData bool) (err error) {
	s.Totals.Records++
	s.chain.sawKeylessRecord = s.chain.sawKeylessRecord || key == nil
	var describedKey, describedValue map[string]any
	if s.decode != nil && isData && len(value) <= maxDecodedBytes {
		if describedKey, describedValue, err = s.decode(key, value); err != nil {
			err = fmt.Errorf("offset %d: %w", offset, err)
		}
	}
	if s.Detail < Records || !s.isSelected(offset, offset) {
		return err
	}
	var shownKey, shownValue any = Content(key), Content(value)
	if err == nil && describedKey != nil {
		shownKey = describedKey
		shownValue = describedValue
	}
	fields := []Field{{"offset", offset}, {"timestamp", timeText(timestamp)}, {"key", shownKey}, {"value", shownValue}}
	if headers != nil {
		fields = append(fields, Field{"headers", headers})
	}
	s.show(Records, "record", fields...)
	return err
}

// addToTransaction adds a batch to the open transaction of its producer, or begins one.
func (s *segment) addToTransaction(b record.Batch) {
	if s.chain.openTransactions == nil {
		s.chain.openTransactions = map[int64]transaction{}
	}
	t, isOpen := s.chain.openTransactions[b.ProducerID()]
	if !isOpen {
		t = transaction{producer: b.ProducerID(), first: b.BaseOffset()}
	}
	t.last = b.LastOffset()
	t.lastSegment = s.identity
	s.chain.openTransactions[t.producer] = t
}

// examineMarker ends the open transaction of a producer, and shows the marker in b.
func (s *segment) examineMarker(b record.Batch, m record.Marker, position int64) {
	isCommit := m.Type == record.ControlCommit
	if t, isOpen := s.chain.openTransactions[b.ProducerID()]; isOpen && !isCommit {
		t.markerOffset = b.BaseOffset()
		t.markerPosition = position
		s.lookUpAborted(t)
	}
	delete(s.chain.openTransactions, b.ProducerID())
	if !s.isSelected(b.BaseOffset(), b.BaseOffset()) {
		return
	}
	result := "abort"
	if isCommit {
		result = "commit"
	}
	s.show(Records, "marker", Field{"offset", b.BaseOffset()}, Field{"result", result},
		Field{"producerId", b.ProducerID()}, Field{"coordinatorEpoch", m.CoordinatorEpoch})
}

// timeText returns a timestamp as text, or nil if there is none.
func timeText(ms int64) any {
	if ms < 0 {
		return nil
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
